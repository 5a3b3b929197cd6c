import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { computeClusterChange } from "../../../../../core/diff/change.ts";
import { describeTlsChange, checkTlsChange } from "../../../../../core/tiers/database/diff/tls.ts";
import { renderConfigTextByServer } from "../../../../../core/diff/files.ts";
import { summarizeDiff } from "../../../../../core/diff/summarizeDiff.ts";
import { createPlan } from "../../../../../core/plan/plan.ts";
import { ROLES } from "../../../../../core/plan/servers.ts";
import { renderDatabaseTlsFiles } from "../../../../../core/tiers/database/render/tls.ts";
import { DerivedSecrets } from "../../../../../core/secrets/derive.ts";
import { galera } from "../../../../../core/tiers/database/galera/galera.ts";
import { DATABASE_TLS_LEVELS, PEER_TLS_FILE } from "../../../../../core/tiers/database/tls.ts";
import { findChangeProblems, testRefusedChange } from "../../../../support/changes.ts";
import { scaledRunCount, fc } from "../../../../support/randomCases.ts";
import { temporaryFolder } from "../../../../support/folder.ts";
import { SAMPLES } from "../../../../support/samples.ts";
import { dualStack, type RawStack, specOf } from "../../../../support/specs.ts";
import { stateOf } from "../../../../support/state.ts";
import type { StateResource } from "../../../../../core/state/resources.ts";
import { changedFiles } from "../../../../../core/push/render/bundle.ts";
import { parseDeployedState } from "../../../../../core/state/parseState.ts";

const stackWithTls = (tls: string, rest: RawStack = {}): RawStack => dualStack({ database: { tls }, ...rest });
const PLANS = DATABASE_TLS_LEVELS.map((step) => createPlan(specOf(stackWithTls(step))));
const DERIVED = new DerivedSecrets("of the tests");

describe("database.tls", () => {
  test("may change by only one step per run, and the error names the next step", () => {
    for (const [from, before] of DATABASE_TLS_LEVELS.entries())
      for (const [to, now] of DATABASE_TLS_LEVELS.entries()) {
        const next = findChangeProblems({ before: stackWithTls(before), now: stackWithTls(now) }).map(
          ({ hint }) => /`tls: (\w+)`/.exec(hint)?.[1],
        );
        assert.deepEqual(next, Math.abs(to - from) > 1 ? [DATABASE_TLS_LEVELS[to > from ? from + 1 : from - 1]] : []);
        assert.equal(
          describeTlsChange(PLANS[to]!, parseDeployedState(stateOf(PLANS[from]!))).length,
          from === to ? 0 : 1,
        );
      }
    assert.deepEqual(findChangeProblems({ now: stackWithTls("required"), state: () => [] }), []);
  });

  test("after an interrupted run, allows only finishing or reverting that step", async () => {
    const servers = ["db-dc1", "db-dc2", "db-dc3", "app-dc1-1", "app-dc2-1", "app-dc3-1"];
    const pushed = new Map(stateOf(PLANS[2]!).map((each) => [each.urn, each]));
    await fc.assert(
      fc.property(fc.subarray(servers, { minLength: 1, maxLength: 5 }), (done) => {
        const state = (all: StateResource[]) =>
          all.map((each) => (done.some((id) => each.urn.endsWith(`::${id}-config`)) ? pushed.get(each.urn)! : each));
        const allowed = DATABASE_TLS_LEVELS.filter(
          (step) =>
            findChangeProblems({ before: stackWithTls("offered"), now: stackWithTls(step), state }).length === 0,
        );
        assert.deepEqual(allowed, ["offered", "used"]);
      }),
      { numRuns: scaledRunCount(10), examples: [[servers.slice(0, 3)], [servers.slice(3)]] },
    );
  });

  const password = { secretVersions: { databasePassword: 2 } };
  const vip = { internal: { ...(dualStack().internal as object), vip: "198.51.100.2" } };
  const recreation = { ...password, image: "debian-12-next", mayReplace: ["db-dc1"] };
  testRefusedChange(
    "cannot change together with the database password",
    { now: stackWithTls("offered", password) },
    "database.tls",
    /password/,
    /two runs/,
  );
  testRefusedChange(
    "cannot change together with the internal VIP",
    { now: stackWithTls("offered", vip) },
    "database.tls",
    /before secrets/,
    /two runs/,
  );
  testRefusedChange(
    "the internal VIP cannot change while TLS is in use",
    { before: stackWithTls("used"), now: stackWithTls("used", vip) },
    "internal.vip",
    /certificate/,
    /offered/,
  );
  testRefusedChange(
    "a database server cannot be recreated during a password rotation while TLS is in use",
    { before: stackWithTls("used"), now: stackWithTls("used", recreation) },
    "secretVersions.databasePassword",
    /db-dc1.*trust/,
    /two runs/,
  );

  test("on PostgreSQL, the witness doesn't hold up the next step, and a rotation restarts no database", () => {
    const datacenters = { dc1: {}, dc2: {}, dc3: { witness: true } };
    const stackAt = (tls: string, rest: RawStack = {}) =>
      dualStack({ database: { engine: "postgresql", tls }, datacenters, ...rest });
    assert.deepEqual(findChangeProblems({ before: stackAt("used"), now: stackAt("required") }), []);
    assert.equal(findChangeProblems({ before: stackAt("offered"), now: stackAt("required") }).length, 1);
    const plan = createPlan(specOf(stackAt("used")));
    const [standing, planned] = [parseDeployedState(stateOf(plan)), createPlan(specOf(stackAt("used", password)))];
    const bundles = renderConfigTextByServer(planned, SAMPLES);
    const summary = summarizeDiff(computeClusterChange(planned, standing), standing, bundles).join();
    assert.match(summary, /accept password versions/);
    assert.doesNotMatch(summary, /database restarts/);
  });

  test("the preview reports that a password rotation restarts Galera's nodes", () => {
    for (const [index, step] of DATABASE_TLS_LEVELS.entries()) {
      const [standing, planned] = [
        parseDeployedState(stateOf(PLANS[index]!)),
        createPlan(specOf(stackWithTls(step, password))),
      ];
      const told = summarizeDiff(
        computeClusterChange(planned, standing),
        standing,
        renderConfigTextByServer(planned, SAMPLES),
      );
      assert.equal(told.filter((line) => /new TLS certificates.*restarts/.test(line)).length, 3);
    }
  });

  test("certificates cannot be rotated while a database server is down or not yet created", () => {
    const [standing, planned] = [
      parseDeployedState(stateOf(PLANS[2]!)),
      createPlan(specOf(stackWithTls("used", password))),
    ];
    const change = computeClusterChange(planned, standing);
    for (const how of [
      { unreachable: ["db-dc2"] },
      { kept: change.kept.filter(({ planned }) => planned.id !== "db-dc2") },
    ])
      assert.match(
        checkTlsChange(planned, standing, { ...change, ...how })[0]!.cause,
        /and `db-dc2` would start with the new ones/,
      );
  });

  test("a database server may be recreated during an interrupted rotation, which could not finish otherwise", () => {
    const [standing, planned] = [
      parseDeployedState(stateOf(PLANS[2]!)),
      createPlan(specOf(stackWithTls("used", recreation))),
    ];
    standing.rollout.versions = { sshKey: [1], hostKeys: [1], vrrpPassword: [1], databasePassword: [1, 2] };
    const change = computeClusterChange(planned, standing, { mayDelete: [], mayReplace: ["db-dc1"], mayRepair: [] });
    assert.deepEqual([change.replaced.length, checkTlsChange(planned, standing, change)], [1, []]);
  });

  test("an operator can override an outdated state by declaring that the servers already have the configured step", () => {
    const [standing, planned] = [parseDeployedState(stateOf(PLANS[0]!)), PLANS[3]!];
    const refused = (stands: string) =>
      checkTlsChange(planned, standing, computeClusterChange(planned, standing), stands).length;
    assert.deepEqual(DATABASE_TLS_LEVELS.map(refused), [1, 1, 1, 0]);
  });

  test("allows a VIP change at `offered`, and a password rotation at `required`", () => {
    assert.deepEqual(findChangeProblems({ before: stackWithTls("offered"), now: stackWithTls("offered", vip) }), []);
    assert.deepEqual(
      findChangeProblems({ before: stackWithTls("required"), now: stackWithTls("required", password) }),
      [],
    );
  });

  test("each step renders the documented settings", () => {
    const all = PLANS.map((each) => renderConfigTextByServer(each, SAMPLES));
    const having = (id: string, line: RegExp): string =>
      DATABASE_TLS_LEVELS.filter((_, step) => line.test(all[step]![id]!)).join();
    assert.deepEqual(all[0], renderConfigTextByServer(createPlan(specOf(dualStack())), SAMPLES));
    const always = DATABASE_TLS_LEVELS.join();
    assert.equal(having("db-dc1", /= mariabackup[^]*socket.ssl=yes[^]*^encrypt = 4/m), always);
    assert.equal(having("db-dc1", /^ssl-cert/m), "offered,used,required");
    // The node's peers are the two other addresses.
    const withoutOwn = /gcomm:\/\/([\d.]+),([\d.]+)\nwsrep_node_address = (?!\1$|\2$)/m;
    assert.equal(having("db-dc1", withoutOwn), always);
    assert.equal(having("app-dc1-1", /^DATABASE_CA_FILE=/m), "used,required");
    assert.equal(having("db-dc1", /secure_transport = 0/), "used");
    assert.equal(having("db-dc1", /secure_transport = 1/), "required");
    assert.deepEqual(changedFiles(all[2]!["db-dc1"]!, all[3]!["db-dc1"]!).filter(galera.needsRestartForFile), []);
  });

  test("only database servers and the witness receive a private key", () => {
    const given = (step: number) =>
      ROLES.flatMap((role) =>
        renderDatabaseTlsFiles(PLANS[step]!, role, DERIVED).map(
          ({ mode, text }) => `${role} ${mode} ${text.split("BEGIN PRIVATE").length - 1}`,
        ),
      );
    const members = ["database 0600 1", "witness 0600 1"];
    assert.deepEqual([given(0), given(1)], [members, [...members, "app-server 0644 0"]]);
  });

  /** Makes the state that of a release whose databases had no certificates by default. */
  const withoutPeerTls = (all: StateResource[]) =>
    JSON.parse(
      JSON.stringify(all).replaceAll(PEER_TLS_FILE.path, "/etc/ha-cluster/other").replaceAll("socket.ssl", "other"),
    ) as StateResource[];

  test("a rotation during that upgrade sends the old certificates to no server that never had them", () => {
    const planned = createPlan(specOf(dualStack(password)));
    const listServers = (state: string) =>
      computeClusterChange(planned, parseDeployedState(JSON.parse(state) as StateResource[])).password!
        .serversWithCertificates;
    const state = JSON.stringify(stateOf(PLANS[0]!));
    assert.deepEqual(listServers(state).toSorted(), ["db-dc1", "db-dc2", "db-dc3"]);
    assert.deepEqual(listServers(state.replaceAll("CERTIFICATES=", "OTHER=")), []);
  });

  test("the preview of an upgrade from that release reports no restart, and names `patch`", () => {
    const standing = parseDeployedState(withoutPeerTls(stateOf(PLANS[0]!)));
    const bundles = renderConfigTextByServer(PLANS[0]!, SAMPLES);
    const summary = summarizeDiff(computeClusterChange(PLANS[0]!, standing), standing, bundles).join();
    assert.match(summary, /60-ha-cluster\.cnf.*nothing stops.*ha-cluster patch/);
    assert.doesNotMatch(summary, /database restarts/);
  });
});

describe("the databases' certificates", () => {
  const VIP = "198.51.100.1";
  const own = (text: string): string => text.slice(text.indexOf("-----BEGIN PRIVATE"));

  test("are deterministic, and do not use the CA's private key", () => {
    const text = DERIVED.databaseCertificates(VIP);
    assert.equal(new DerivedSecrets("of the tests").databaseCertificates(VIP), text);
    const key = createPrivateKey(own(text));
    assert.deepEqual(
      [own(text), text].map((each) => new X509Certificate(each).checkPrivateKey(key)),
      [true, false],
    );
  });

  test("pass OpenSSL verification for their address with the CA of any included version, even of a previous root secret", async (t) => {
    const folder = temporaryFolder();
    t.after(() => folder.remove());
    const now = { sshKey: "1.a", hostKeys: "1.a", vrrpPassword: "1.a", databasePassword: "1.a" } as const;
    const secrets = new DerivedSecrets("another one", now, "", "of the tests");
    const isGood = (text: string, authority: string, address = VIP): boolean => {
      writeFileSync(join(folder.path, "ca"), authority);
      writeFileSync(join(folder.path, "chain"), own(text));
      const words = `verify -x509_strict -purpose sslserver -verify_ip ${address} -CAfile ca -untrusted chain chain`;
      return spawnSync("openssl", words.split(" "), { cwd: folder.path }).status === 0;
    };
    const version = fc.constantFrom(1, 2, "1.a" as const);
    await fc.assert(
      fc.property(fc.uniqueArray(version, { minLength: 1, maxLength: 2 }), version, (versions, trusted) => {
        for (const kind of ["ed25519", "ecdsa"] as const) {
          const [text, authority] = [
            secrets.databaseCertificates(VIP, versions, kind),
            secrets.databaseCaCertificate(trusted, kind),
          ];
          assert.equal(isGood(text, authority), versions.includes(trusted));
          assert.equal(text.includes(authority), versions.includes(trusted));
        }
      }),
      { numRuns: scaledRunCount(20) },
    );
    assert.ok(!isGood(secrets.databaseCertificates(VIP), secrets.databaseCaCertificate(), "198.51.100.2"));
  });
});
