import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { renderConfigTextByServer } from "../../../../../core/diff/files.ts";
import { formatProblems } from "../../../../../core/config/problems.ts";
import { validateAndPlan } from "../../../../../core/plan/load.ts";
import { createPlan } from "../../../../../core/plan/plan.ts";
import { planConnectivityMonitors } from "../../../../../core/tiers/balancer/plan/writerWatches.ts";
import { storePasswordVariables } from "../../../../../core/tiers/store/render/storeFiles.ts";
import { mongodb } from "../../../../../core/tiers/store/mongodb/mongodb.ts";
import {
  type ChangeCase,
  findChangeProblems,
  testRefusedChange,
  ACCEPTED_QUORUM_RISK,
} from "../../../../support/changes.ts";
import { scaledRunCount, fc } from "../../../../support/randomCases.ts";
import { SAMPLES } from "../../../../support/samples.ts";
import { WITH_QUORUM_RISK, dualStack, type RawStack, specOf } from "../../../../support/specs.ts";
import { summarizeChange } from "../../../../support/summarizeChange.ts";
import { minimalStoreConfig, PUBLIC_KEY } from "../../../../support/vendors.ts";

const stackWithStore = (name: string, keys: RawStack = {}, beside: RawStack = {}): RawStack =>
  dualStack({ stores: { [name]: { ...minimalStoreConfig(name), ...keys } }, ...beside });

for (const name of ["elasticsearch", "mongodb"])
  describe(name, () => {
    const problems = (raw: RawStack) => validateAndPlan(raw, "dev", new Date()).problems;
    const paths = (raw: RawStack): string[] => problems(raw).map(({ path }) => path.replace(`stores.${name}.`, ""));
    const newer = minimalStoreConfig(name)["version"]!.replace(/\d+$/, "99");

    test("requires a repository key, and a version if there is no default, and the error links to the key", () => {
      const bare = dualStack({ stores: { [name]: {} } });
      assert.deepEqual(paths(bare).sort(), name === "mongodb" ? ["repositoryKey", "version"] : ["repositoryKey"]);
      assert.match(formatProblems(problems(bare), "test"), /signs the repository \(https:/);
    });

    test("refuses injected lines, unsupported versions and embedded secrets without echoing the secret", () => {
      const bad: Record<string, unknown[]> = {
        version: ["8.18.8", "9.0.1", "9.4.2", "10.0.0", `${newer}\n`, `${newer} hunter2`, `1${newer}`, 8],
        repository: ["https://me:hunter2@example.com/apt", "ftp://example.com", "https://example.com\nTrusted: yes"],
        repositoryKey: [
          "hunter2",
          PUBLIC_KEY.replaceAll("PUBLIC", "PRIVATE"),
          PUBLIC_KEY + PUBLIC_KEY.replaceAll("PUBLIC", "PRIVATE") + PUBLIC_KEY,
          `${PUBLIC_KEY}Trusted: yes`,
        ],
      };
      for (const [key, values] of Object.entries(bad))
        for (const value of values) {
          assert.deepEqual(paths(stackWithStore(name, { [key]: value })), [key], String(value));
          assert.doesNotMatch(
            formatProblems(problems(stackWithStore(name, { [key]: value })), "test"),
            /hunter2|PRIVATE/,
          );
        }
    });

    test("renders the repository key as one Signed-By field, even with an armor header and Windows line endings", () => {
      const repositoryKey = PUBLIC_KEY.replace("\n", "\nVersion: GnuPG v2\n").replaceAll("\n", "\r\n");
      const files = renderConfigTextByServer(createPlan(specOf(stackWithStore(name, { repositoryKey }))), SAMPLES)[
        `${name}-dc1`
      ]!;
      assert.match(files, /\nSigned-By:\n -----BEGIN.*\n Version: GnuPG v2\n \.\n( \S+\n)+ -----END.*\n==> /);
    });

    test("restarts when the version changes, but not when the repository changes", () => {
      assert.match(
        summarizeChange(stackWithStore(name), stackWithStore(name, { version: newer })),
        /-dc1: packages changed; \w+ restarts/,
      );
      assert.match(
        summarizeChange(stackWithStore(name), stackWithStore(name, { repository: "http://example.com" })),
        /-dc1: .*sources changed; nothing stops/,
      );
    });

    test("the preview reports a restart as an outage if there are only two datacenters", () => {
      const two = { datacenters: { dc1: {}, dc2: {} }, quorumRisk: ACCEPTED_QUORUM_RISK };
      assert.match(
        summarizeChange(stackWithStore(name, {}, two), stackWithStore(name, { version: newer }, two)),
        /: STOPS while either/,
      );
      const turned = summarizeChange(
        stackWithStore(name, {}, two),
        stackWithStore(name, {}, { ...two, secretVersions: { databasePassword: 2 } }),
      );
      assert.match(turned, /gets new passwords/);
      assert.equal(/: STOPS while either/.test(turned), name === "mongodb", turned);
    });

    test("refuses a password rotation while a server is being added, is being removed or is missing", () => {
      const turned = { secretVersions: { databasePassword: 2 } };
      const two = { datacenters: { dc1: {}, dc2: {} }, quorumRisk: ACCEPTED_QUORUM_RISK };
      const refused = (each: ChangeCase): string =>
        findChangeProblems(each)
          .map(({ path, cause }) => `${path} ${cause}`)
          .join();
      const said = new RegExp(`^stores.${name} can only rotate its passwords while .*not true of \`${name}-dc3\`$`);
      const [before, now] = [stackWithStore(name), stackWithStore(name, {}, turned)];
      assert.equal(refused({ before, now }), "");
      assert.equal(refused({ before: dualStack(), now }), "");
      assert.match(refused({ before: stackWithStore(name, {}, two), now }), said);
      assert.match(refused({ before, now: { ...now, ...two, mayDelete: ["db-dc3"] } }), said);
      assert.match(
        refused({ before, now, state: (all) => all.filter(({ urn }) => !urn.includes(`::${name}-dc3`)) }),
        said,
      );
    });

    test("derives the application's user name from the password, and accepts an override", () => {
      const [user, password] = [`${name.toUpperCase()}_USER`, `${name.toUpperCase()}_PASSWORD`];
      assert.deepEqual(storePasswordVariables([name], { storePassword: () => "abc" }), {
        [user]: "app-ba7816bf",
        [password]: "abc",
      });
      const appServers = { app: { uses: [name], environment: { [user]: "mine" } } };
      assert.deepEqual(paths(stackWithStore(name, {}, { appServers })), []);
    });
  });

test("an application that uses Redis may set REDIS_USER", () => {
  const appServers = { app: { uses: ["redis"], environment: { REDIS_USER: "default" } } };
  assert.deepEqual(validateAndPlan(stackWithStore("redis", {}, { appServers }), "dev", new Date()).problems, []);
});

test("a password rotation restarts MongoDB but not Elasticsearch, and changing downAfter does not restart MongoDB", () => {
  const turned = (name: string): string =>
    summarizeChange(stackWithStore(name), stackWithStore(name, {}, { secretVersions: { databasePassword: 2 } }));
  assert.match(turned("mongodb"), /mongodb-dc1: .*MongoDB restarts twice/);
  assert.match(turned("elasticsearch"), /elasticsearch-dc1: .*nothing stops/);
  assert.match(
    summarizeChange(stackWithStore("mongodb"), stackWithStore("mongodb", { downAfter: 5000 })),
    /mongodb-dc1: store, ha-cluster-elected.service changed; nothing stops/,
  );
});

test("the length fields of the MongoDB health check message match its size", () => {
  const message = Buffer.from(mongodb.healthCheckSteps[0]!.send, "hex");
  assert.deepEqual([message.readInt32LE(0), message.readInt32LE(21)], [message.length, message.length - 21]);
});

testRefusedChange(
  "downgrading Elasticsearch is refused",
  {
    before: stackWithStore("elasticsearch", { version: "8.19.10" }),
    now: stackWithStore("elasticsearch", { version: "8.19.9" }),
  },
  "stores.elasticsearch.version",
  /a server has 8.19.10/,
  /set it to 8.19.10 or higher/,
);

testRefusedChange(
  "downgrading Elasticsearch from 9 to 8.19 is refused",
  { before: stackWithStore("elasticsearch"), now: stackWithStore("elasticsearch", { version: "8.19.21" }) },
  "stores.elasticsearch.version",
  /a server has 9\./,
  /or higher/,
);

const DEFAULT_ELASTICSEARCH = dualStack({ stores: { elasticsearch: { repositoryKey: PUBLIC_KEY } } });

testRefusedChange(
  "the default version does not upgrade a deployed Elasticsearch",
  { before: stackWithStore("elasticsearch", { version: "8.19.21" }), now: DEFAULT_ELASTICSEARCH },
  "stores.elasticsearch.version",
  /is not set/,
  /set it to 8.19.21 to keep/,
);

test("Elasticsearch 9 is accepted as the default of a new store, in later runs, and as an upgrade that the stack file names", () => {
  for (const [before, now] of [
    [dualStack(), DEFAULT_ELASTICSEARCH],
    [DEFAULT_ELASTICSEARCH, DEFAULT_ELASTICSEARCH],
    [stackWithStore("elasticsearch", { version: "8.19.21" }), stackWithStore("elasticsearch", { version: "9.10.0" })],
  ] as const)
    assert.deepEqual(findChangeProblems({ before, now }), []);
});

test("Elasticsearch comes from the vendor's repository for its major version, unless the stack file names a mirror", () => {
  const render = (raw: RawStack) => renderConfigTextByServer(createPlan(specOf(raw)), SAMPLES)["elasticsearch-dc1"]!;
  assert.match(render(DEFAULT_ELASTICSEARCH), /^elasticsearch 9\.\d+\.\d+$/m);
  assert.match(render(DEFAULT_ELASTICSEARCH), /^URIs: https:\/\/artifacts.elastic.co\/packages\/9.x\/apt$/m);
  assert.match(
    render(stackWithStore("elasticsearch", { version: "8.19.21" })),
    /^URIs: https:\/\/artifacts.elastic.co\/packages\/8.x\/apt$/m,
  );
  assert.match(
    render(stackWithStore("elasticsearch", { repository: "http://example.com" })),
    /^URIs: http:\/\/example.com$/m,
  );
});

test("Elasticsearch refuses exactly the downgrades, while MongoDB allows patch version changes in both directions", async () => {
  const refused = (name: string, from: string, to: string): boolean =>
    findChangeProblems({ before: stackWithStore(name, { version: from }), now: stackWithStore(name, { version: to }) })
      .length > 0;
  await fc.assert(
    fc.property(fc.nat(120), fc.nat(120), (from, to) => {
      assert.equal(refused("elasticsearch", `8.19.${from}`, `8.19.${to}`), to < from);
      assert.equal(refused("mongodb", `8.0.${from}`, `8.0.${to}`), false);
    }),
    { numRuns: scaledRunCount(12), examples: [[7, 7]] },
  );
});

test("Elasticsearch servers disconnect from unreachable peers after a third of downAfter (at least 1 s), unless there are only two", () => {
  for (const [downAfter, seconds] of [
    [1000, 1],
    [3000, 1],
    [15_000, 5],
  ]) {
    const planned = createPlan(specOf(stackWithStore("elasticsearch", { downAfter })));
    const [first, ...others] = planned.stores;
    const peers = others.map(({ internal }) => internal);
    assert.deepEqual(planConnectivityMonitors(planned, first!), [{ action: "hang up", port: 9300, peers, seconds }]);
  }
  const two = createPlan(specOf(stackWithStore("elasticsearch", {}, WITH_QUORUM_RISK)));
  assert.deepEqual(planConnectivityMonitors(two, two.stores[0]!), []);
});
