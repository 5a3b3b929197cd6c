import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { describe, test } from "node:test";
import { computeClusterChange } from "../../../../../../core/diff/change.ts";
import { renderConfigTextByServer } from "../../../../../../core/diff/files.ts";
import { summarizeDiff } from "../../../../../../core/diff/summarizeDiff.ts";
import { ROOT } from "../../../../../../dev/harness/lab/paths.ts";
import { validateAndPlan } from "../../../../../../core/plan/load.ts";
import { createPlan } from "../../../../../../core/plan/plan.ts";
import { renderRoleSecretFiles } from "../../../../../../core/push/render/serverFiles.ts";
import { databaseCredentialsOf } from "../../../../../../core/tiers/database/engines.ts";
import { postgresql } from "../../../../../../core/tiers/database/postgresql/postgresql.ts";
import { findChangeProblems, ACCEPTED_QUORUM_RISK } from "../../../../../support/changes.ts";
import { scaledRunCount, fc } from "../../../../../support/randomCases.ts";
import { SAMPLES } from "../../../../../support/samples.ts";
import { dualStack, type RawStack, specOf } from "../../../../../support/specs.ts";
import { stateOf } from "../../../../../support/state.ts";
import { changedFiles, fileInBundle } from "../../../../../../core/push/render/bundle.ts";
import { parseDeployedState } from "../../../../../../core/state/parseState.ts";

const stack = (keys: object = {}, rest: RawStack = {}): RawStack =>
  dualStack({ database: { engine: "postgresql", ...keys }, ...rest });
const TWO_DATACENTERS = { datacenters: { dc1: {}, dc2: {} }, quorumRisk: ACCEPTED_QUORUM_RISK, mayDelete: ["db-dc3"] };
const renderBundleFor = (raw: RawStack, id: string): string =>
  renderConfigTextByServer(createPlan(specOf(raw)), SAMPLES)[id]!;
const keys = fc.record({ strict: fc.boolean(), leaderTtl: fc.integer({ min: 7, max: 120 }) }, { requiredKeys: [] });

describe("PostgreSQL", () => {
  test("a PostgreSQL stack is valid, and uses port 5432 unless another port is set", () => {
    assert.deepEqual(validateAndPlan(stack(), "dev", new Date()).problems, []);
    assert.match(
      renderBundleFor(stack(), "app-dc1-1"),
      /^DATABASE_PORT=5432\nDATABASE_NAME=app\nDATABASE_ENGINE=postgresql$/m,
    );
    const haproxy = renderBundleFor(stack({ port: 6000 }), "lb-dc1");
    assert.match(haproxy, /:6000 transparent\n[^]*default_backend database\.writer/);
    assert.match(haproxy, /httpchk GET \/primary\n[^]*:5432 check port 8008 inter 500ms .*shutdown-sessions/);
  });

  test("changing the database engine of a deployed cluster is refused", () => {
    for (const [before, now, runs] of [
      [dualStack(), stack({ port: 3306 }), "galera"],
      [stack(), dualStack({ database: { port: 5432 } }), "postgresql"],
    ] as const) {
      const [problem, ...others] = findChangeProblems({ before, now });
      assert.deepEqual([problem?.path, others], ["database.engine", []]);
      assert.match(problem!.hint, new RegExp(`^set it back to ${runs}\\.`));
    }
  });

  test("the watchdog is off by default, and enabling it restarts the nodes", () => {
    assert.match(renderBundleFor(stack(), "db-dc1"), /^watchdog:\n {2}mode: "off"\n/m);
    assert.equal(renderBundleFor(stack({ watchdog: false }), "db-dc1"), renderBundleFor(stack(), "db-dc1"));
    const now = renderBundleFor(stack({ watchdog: true }), "db-dc1");
    assert.match(now, /^watchdog:\n {2}mode: automatic\n/m);
    assert.deepEqual(changedFiles(renderBundleFor(stack(), "db-dc1"), now).filter(postgresql.needsRestartForFile), [
      "/etc/systemd/system/patroni.service.d/watchdog.conf",
    ]);
  });

  test("changing `strict`, `leaderTtl` or the datacenters restarts no node, and yields valid Patroni timeouts", async () => {
    await fc.assert(
      fc.property(keys, fc.boolean(), (written, two) => {
        const hasTwo = two && written.strict !== true;
        const now = renderBundleFor(stack(written, hasTwo ? TWO_DATACENTERS : {}), "db-dc1");
        assert.deepEqual(
          changedFiles(renderBundleFor(stack(), "db-dc1"), now).filter(postgresql.needsRestartForFile),
          [],
        );
        const [, strict, ttl, retry] =
          /strict=(\w+) ttl=(\d+) loop_wait=1 retry_timeout=(\d+) \S+wal_sender_timeout=(?:\2)000"/.exec(now)!;
        assert.deepEqual([strict, ttl], [String(written.strict ?? !hasTwo), String(written.leaderTtl ?? 20)]);
        assert.equal(now.includes("synchronous_mode=quorum"), strict === "true");
        assert.ok(Number(retry) >= 3 && 1 + 2 * Number(retry) <= Number(ttl));
      }),
      { numRuns: scaledRunCount(20) },
    );
    assert.deepEqual(findChangeProblems({ before: stack(), now: stack({ strict: false }, TWO_DATACENTERS) }), []);
    const { problems } = validateAndPlan(stack({ strict: true }, TWO_DATACENTERS), "dev", new Date());
    assert.deepEqual(
      problems.map(({ path }) => path),
      ["database.strict"],
    );
    const [standing, planned] = [
      parseDeployedState(stateOf(createPlan(specOf(stack())))),
      createPlan(specOf(stack({ strict: false }))),
    ];
    const told = summarizeDiff(
      computeClusterChange(planned, standing),
      standing,
      renderConfigTextByServer(planned, SAMPLES),
    ).join("\n");
    assert.match(told, /db-dc1: postgresql changed; nothing stops/);
  });

  test("applications receive the same login name that the database servers derive from the password", () => {
    const planned = createPlan(specOf(stack()));
    const ofMachine = `pg_fact() { echo app; }; . core/tiers/database/postgresql/server/postgresql-account.sh; pg_login "$1"`;
    const logins = ["One1", "Other2"].map((database) => {
      const { user } = databaseCredentialsOf(planned.database!, database);
      assert.equal(
        execFileSync("sh", ["-c", ofMachine, "sh", database], { cwd: ROOT, encoding: "utf8" }),
        `${user!}\n`,
      );
      const passwords = { database, vrrp: "", certificateKeys: {}, storePassword: () => "" };
      const [secret] = renderRoleSecretFiles(planned, planned.appServers[0]!, passwords);
      assert.equal(secret!.text, `DATABASE_USER=${user!}\nDATABASE_PASSWORD=${database}\n`);
      return user;
    });
    assert.notEqual(logins[0], logins[1]);
  });

  test("servers get the update exclusions, firewall rules and driver of their own engine only", () => {
    const held = (raw: RawStack, id: string): string =>
      fileInBundle(renderBundleFor(raw, id), "/etc/apt/apt.conf.d/52ha-cluster");
    assert.match(held(stack(), "db-dc1"), /"\^postgresql";[^]*"\^etcd-";/);
    assert.match(held(dualStack(), "db-dc1"), /"\^mariadb-";/);
    assert.doesNotMatch(held(stack(), "db-dc1") + held(dualStack(), "lb-dc1"), /mariadb/);
    assert.match(
      renderBundleFor(stack(), "db-dc1"),
      /dport \{ 8008, 5432, 2379, 2380 \} meta skuid != \{ "root", "postgres", "etcd" \} reject/,
    );
    assert.match(
      renderBundleFor(stack({}, { appServers: { app: { runtime: "java" } } }), "app-dc1-1"),
      /:\/usr\/share\/java\/postgresql\.jar /,
    );
  });

  test("the status output of a node is parsed into health problems and drift", () => {
    const read = (said: Record<string, string>) => postgresql.parseStatus(new Map(Object.entries(said)));
    assert.equal(read({}), undefined);
    for (const PostgreSQL of ["primary", "standby"])
      assert.deepEqual(read({ PostgreSQL, etcd: "votes", cluster: "7", size: "2", lacking: "" }), {
        problems: [],
        drift: [],
        cluster: "7",
        dataNodeCount: 2,
      });
    assert.equal(read({ PostgreSQL: "primary", etcd: "votes", lacking: "ttl=8" })?.drift[0]?.expected, "ttl=8");
    assert.equal(read({ account: "its login is gone" })?.drift[0]?.found, "its login is gone");
    assert.equal(read({ watchdog: "none" })?.warning?.what, "watchdog");
    assert.deepEqual(read({ PostgreSQL: "follows nobody", etcd: "has no majority", cluster: "" }), {
      drift: [],
      problems: [
        { what: "PostgreSQL", expected: "primary or standby", found: "follows nobody" },
        { what: "etcd", expected: "votes", found: "has no majority" },
      ],
      dataNodeCount: 0,
    });
  });
});
