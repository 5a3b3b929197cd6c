import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { NOT_RESPONDING_SUFFIX } from "../../../../commands/verify/checks/services.ts";
import {
  describePlannedServerActions,
  listPlannedServerActions,
  checkRepairSafety,
} from "../../../../commands/verify/consequences.ts";
import { listDatabaseReplicaStates, describeDataLossRisk } from "../../../../commands/verify/databaseCopies.ts";
import { type Finding, LOST_DATABASE_HINT, DATABASE_OUTAGE_HINT } from "../../../../commands/verify/finding.ts";
import type { DeployedCluster } from "../../../../clients/pulumi/deployed.ts";
import type { PreviewStep } from "../../../../clients/pulumi/previewSteps.ts";
import { planRepairs, buildRepairEnvironment } from "../../../../commands/verify/repair.ts";
import { repairUntilVerified, type TimedVerification } from "../../../../commands/verify/repairRounds.ts";
import { evaluateObservations, type ClusterObservations } from "../../../../commands/verify/verify.ts";
import { createDeployedCluster, createHealthyObservations, NOW } from "./fixtures/cluster.ts";

const REPLACE_ALLOWED = { replaceServers: true };
const REPLACE_FORBIDDEN = { replaceServers: false };
const CLUSTER = createDeployedCluster();

/** The steps that `pulumi preview --refresh --json` reports for a server whose port was deleted. */
function replaceSteps(id: string): PreviewStep[] {
  const { server, ports, commands } = CLUSTER.machines.find((machine) => machine.id === id)!;
  return [
    { op: "create", urn: ports[0]!.urn! },
    { op: "replace", urn: server!.urn },
    ...Object.values(commands).map((urn) => ({ op: "replace", urn })),
  ];
}

function pushSteps(id: string): PreviewStep[] {
  return [{ op: "replace", urn: CLUSTER.machines.find((machine) => machine.id === id)!.commands.config! }];
}

const createSteps = (id: string): PreviewStep[] => replaceSteps(id).map(({ urn }) => ({ op: "create", urn }));

function observeDatabaseCopies(
  change: (seen: ClusterObservations) => void = () => undefined,
): ReturnType<typeof listDatabaseReplicaStates> {
  const seen = createHealthyObservations(CLUSTER);
  change(seen);
  return listDatabaseReplicaStates(CLUSTER, seen.inspections);
}

function setGaleraStatus(seen: ClusterObservations, names: readonly string[], values: Record<string, string>): void {
  for (const { machine, facts } of seen.inspections) {
    if (!names.includes(machine.name)) continue;
    for (const [key, value] of Object.entries(values)) facts.database.set(key, value);
  }
}

const DATABASES = ["dev-db-dc1", "dev-db-dc2", "dev-db-dc3"];
const UNSYNCED = { wsrep_local_state_comment: "Initialized", wsrep_cluster_status: "non-Primary" };

describe("before --repair acts", () => {
  test("it describes the effect on each server once", () => {
    const felt = listPlannedServerActions(
      [...replaceSteps("app-dc1-1"), ...pushSteps("db-dc2"), ...createSteps("lb-dc3")],
      CLUSTER,
    );
    assert.deepEqual(felt, [
      { name: "dev-app-dc1-1", role: "app-server", action: "replace" },
      { name: "dev-db-dc2", role: "database", action: "push" },
      { name: "dev-lb-dc3", role: "load-balancer", action: "make" },
    ]);
    const stopped = { check: "databases", where: "dev-db-dc2", found: `MariaDB ${NOT_RESPONDING_SUFFIX}` } as Finding;
    assert.deepEqual(describePlannedServerActions(felt, [stopped]), [
      "dev-app-dc1-1 will be deleted, with everything on its disk, and recreated",
      "dev-db-dc2 will be redeployed: the database will be started",
      "dev-lb-dc3 is missing and will be created",
    ]);
    const edited = { check: "files", where: "dev-db-dc2", what: "/etc/mysql/mariadb.conf.d/60-ha-cluster.cnf" };
    assert.match(describePlannedServerActions(felt, [edited as Finding])[1]!, /will be restarted/);
    assert.match(describePlannedServerActions(felt, [])[1]!, /keeps running/);
  });

  test("deletion and creation in one run count as a replacement, whatever the steps", () => {
    const { urn } = CLUSTER.machines.find(({ id }) => id === "lb-dc1")!.server!;
    for (const ops of [
      ["delete", "create"],
      ["create", "delete"],
      ["create-replacement", "delete-replaced"],
    ]) {
      const [felt] = listPlannedServerActions(
        ops.map((op) => ({ op, urn })),
        CLUSTER,
      );
      assert.equal(felt!.action, "replace", ops.join());
    }
    assert.deepEqual(listPlannedServerActions([{ op: "update", urn }], CLUSTER), []);
  });

  test("it does not revert a flavor that was changed outside Pulumi", () => {
    const { urn } = CLUSTER.machines.find(({ id }) => id === "db-dc1")!.server!;
    const felt = listPlannedServerActions([{ op: "update", urn, diffReasons: ["flavorName"] }], CLUSTER);
    assert.deepEqual(describePlannedServerActions(felt, []), [
      "dev-db-dc1 will be stopped and resized to another flavor",
    ]);
    assert.match(
      checkRepairSafety(felt, observeDatabaseCopies(), undefined, REPLACE_ALLOWED)!,
      /dev-db-dc1 would be stopped and resized/,
    );
  });

  test("it deletes a server only with --replace-servers, and never a database server", () => {
    const app = listPlannedServerActions(replaceSteps("app-dc1-1"), CLUSTER);
    assert.match(
      checkRepairSafety(app, observeDatabaseCopies(), undefined, REPLACE_FORBIDDEN)!,
      /dev-app-dc1-1 would be deleted\. .*--replace-servers/,
    );
    assert.equal(checkRepairSafety(app, observeDatabaseCopies(), undefined, REPLACE_ALLOWED), undefined);
    const database = listPlannedServerActions([...replaceSteps("app-dc1-1"), ...replaceSteps("db-dc2")], CLUSTER);
    for (const flag of [REPLACE_ALLOWED, REPLACE_FORBIDDEN]) {
      const why = checkRepairSafety(database, observeDatabaseCopies(), undefined, flag)!;
      assert.match(why, /nothing was changed: dev-db-dc2 would be deleted, with its data/);
      assert.ok(why.endsWith(LOST_DATABASE_HINT));
    }
    const { urn } = CLUSTER.machines.find(({ id }) => id === "db-dc1")!.server!;
    assert.match(
      checkRepairSafety(
        listPlannedServerActions([{ op: "delete", urn }], CLUSTER),
        observeDatabaseCopies(),
        undefined,
        REPLACE_ALLOWED,
      )!,
      /with its data/,
    );
  });

  test("a missing database is recreated only if another one is synced", () => {
    const recreation = listPlannedServerActions(createSteps("db-dc3"), CLUSTER);
    const lost = (seen: ClusterObservations): unknown =>
      (seen.inspections = seen.inspections.filter(({ machine }) => machine.name !== "dev-db-dc3"));
    assert.equal(
      checkRepairSafety(
        recreation,
        observeDatabaseCopies(lost),
        describeDataLossRisk(observeDatabaseCopies(lost)),
        REPLACE_FORBIDDEN,
      ),
      undefined,
    );
    const last = observeDatabaseCopies((seen) => {
      setGaleraStatus(seen, DATABASES.slice(0, 2), UNSYNCED);
      setGaleraStatus(seen, DATABASES.slice(2), { wsrep_cluster_size: "1" });
    });
    assert.equal(describeDataLossRisk(last), undefined);
    assert.match(
      checkRepairSafety(recreation, last, undefined, REPLACE_ALLOWED)!,
      /dev-db-dc3 would be recreated while no other database/,
    );
  });

  test("while the authoritative data is unclear, it redeploys other servers but no database", () => {
    const none = observeDatabaseCopies((seen) => setGaleraStatus(seen, DATABASES, UNSYNCED));
    const why = describeDataLossRisk(none);
    assert.equal(why, "no database is synced");
    assert.match(
      checkRepairSafety(listPlannedServerActions(pushSteps("db-dc2"), CLUSTER), none, why, REPLACE_ALLOWED)!,
      /dev-db-dc2 would be redeployed/,
    );
    assert.equal(
      checkRepairSafety(listPlannedServerActions(pushSteps("lb-dc1"), CLUSTER), none, why, REPLACE_FORBIDDEN),
      undefined,
    );
  });
});

describe("unclear authoritative data", () => {
  const CASES: [string, (seen: ClusterObservations) => void, RegExp | undefined][] = [
    ["no data risk if all nodes are synced", () => undefined, undefined],
    ["no data risk if one node is stopped", (seen) => setGaleraStatus(seen, ["dev-db-dc1"], UNSYNCED), undefined],
    [
      "reports a data risk if no node is synced",
      (seen) => setGaleraStatus(seen, DATABASES, UNSYNCED),
      /no database is synced/,
    ],
    [
      "reports a data risk if no node is reachable",
      (seen) => (seen.inspections = seen.inspections.filter(({ machine }) => machine.role !== "database")),
      /no database is reachable/,
    ],
    [
      "reports a data risk if the nodes form two clusters",
      (seen) => setGaleraStatus(seen, ["dev-db-dc3"], { wsrep_cluster_state_uuid: "b-1", wsrep_cluster_size: "1" }),
      /2 clusters: dev-db-dc1, dev-db-dc2 in 6b7a.*; dev-db-dc3 in b-1/,
    ],
    [
      "no data risk from a node that never joined a cluster",
      (seen) =>
        setGaleraStatus(seen, ["dev-db-dc3"], {
          ...UNSYNCED,
          wsrep_cluster_state_uuid: "00000000-0000-0000-0000-000000000000",
        }),
      undefined,
    ],
    [
      "reports a split brain if two partitions both accept writes",
      (seen) => {
        setGaleraStatus(seen, DATABASES, { wsrep_cluster_size: "2" });
        setGaleraStatus(seen, ["dev-db-dc3"], { wsrep_cluster_size: "1" });
      },
      /split brain/,
    ],
    [
      "no data risk while some nodes do not count a joining node yet",
      (seen) => setGaleraStatus(seen, ["dev-db-dc1"], { wsrep_cluster_size: "2" }),
      undefined,
    ],
  ];
  for (const [kind, change, says] of CASES) {
    test(kind, () => {
      const why = describeDataLossRisk(observeDatabaseCopies(change));
      if (says === undefined) assert.equal(why, undefined);
      else assert.match(why!, says);
    });
  }

  test("disables redeployment for all database findings, and each refers to the docs", () => {
    const seen = createHealthyObservations(CLUSTER);
    setGaleraStatus(seen, DATABASES, UNSYNCED);
    const { facts } = seen.inspections.find(({ machine }) => machine.name === "dev-lb-dc2")!;
    facts.scripts.push("mine.sh");
    const findings = evaluateObservations(CLUSTER, seen, NOW);
    const own = findings.filter(({ where }) => DATABASES.includes(where));
    assert.equal(own.length, 6);
    assert.ok(own.every(({ repair, hint }) => repair === undefined && hint.includes(DATABASE_OUTAGE_HINT)));
    const { commands, copy } = CLUSTER.machines.find(({ name }) => name === "dev-lb-dc2")!;
    assert.deepEqual(planRepairs(findings, CLUSTER).up, ["--replace", commands.scripts, "--replace", copy]);
  });

  test("a stopped database is redeployed, and the two synced ones are left alone", () => {
    const seen = createHealthyObservations(CLUSTER);
    setGaleraStatus(seen, DATABASES, { wsrep_cluster_size: "2" });
    seen.inspections.find(({ machine }) => machine.name === "dev-db-dc3")!.facts.database.clear();
    const { commands } = CLUSTER.machines.find(({ name }) => name === "dev-db-dc3")!;
    assert.deepEqual(planRepairs(evaluateObservations(CLUSTER, seen, NOW), CLUSTER).up, ["--replace", commands.config]);
  });
});

test("the program is told which servers are down, but not which only run with outdated files", () => {
  const seen = createHealthyObservations(CLUSTER);
  const factsOf = (name: string) => seen.inspections.find(({ machine }) => machine.name === name)!.facts;
  const told = () => buildRepairEnvironment(evaluateObservations(CLUSTER, seen, NOW), { attach: [] });
  factsOf("dev-db-dc3").units.get("mariadb.service")!.needsDaemonReload = true;
  assert.equal(evaluateObservations(CLUSTER, seen, NOW).length, 1);
  assert.deepEqual(told(), {});
  setGaleraStatus(seen, DATABASES, { wsrep_cluster_size: "2" });
  factsOf("dev-db-dc1").database.clear();
  factsOf("dev-app-dc2-1").units.get("app.service")!.active = "failed";
  assert.deepEqual(told()["HA_CLUSTER_UNWELL"]!.split(",").sort(), ["dev-app-dc2-1", "dev-db-dc1"]);
  const store = { check: "stores", where: "dev-redis-dc1" } as Finding;
  assert.deepEqual(buildRepairEnvironment([store], { attach: [] }), {});
  assert.deepEqual(buildRepairEnvironment([{ ...store, repair: { kind: "push", part: "config" } }], { attach: [] }), {
    HA_CLUSTER_UNWELL: "dev-redis-dc1",
  });
});

test("all parts are deployed to an empty disk", () => {
  const finding = { where: "dev-db-dc1", repair: { kind: "push-all" } } as Finding;
  const { commands, copy } = CLUSTER.machines.find(({ name }) => name === "dev-db-dc1")!;
  const urns = [commands.config, commands.scripts, commands.secrets, copy];
  assert.deepEqual(
    planRepairs([finding], CLUSTER).up,
    urns.flatMap((urn) => ["--replace", urn]),
  );
});

describe("repair rounds", () => {
  const DRIFT = { check: "files", where: "dev-lb-dc1", severity: "drift", repair: { kind: "refresh" } } as Finding;
  const timed = (
    findings: Finding[],
    all: DeployedCluster = CLUSTER,
    observations = createHealthyObservations(CLUSTER),
  ): TimedVerification => ({
    verifyResult: { deployed: all, observations, findings },
    seconds: 0,
  });

  test("a failed repair is a failure even if the cluster looks healthy afterwards", async () => {
    const said: string[] = [];
    const { last, failed } = await repairUntilVerified(timed([DRIFT]), {
      verify: () => Promise.resolve(timed([])),
      repair: () => Promise.reject(new Error("pulumi up ended with 255")),
      log: (text) => said.push(text),
    });
    assert.deepEqual([last.verifyResult.findings, failed, said], [[], true, ["pulumi up ended with 255"]]);
  });

  test("a refused repair is a failure", async () => {
    const ahead = { check: "stack", severity: "warning", found: "" } as Finding;
    const { failed } = await repairUntilVerified(timed([DRIFT, ahead]), {
      verify: () => Promise.reject(new Error("unexpected verification")),
      repair: () => Promise.reject(new Error("unexpected repair")),
      log: () => undefined,
    });
    assert.ok(failed);
  });

  test("work left for the operator is reported and counts as a failure", async () => {
    const seen = createHealthyObservations(CLUSTER);
    setGaleraStatus(seen, DATABASES, UNSYNCED);
    const said: string[] = [];
    const { failed } = await repairUntilVerified(timed([], CLUSTER, seen), {
      verify: () => Promise.reject(new Error("unexpected verification")),
      repair: () => Promise.reject(new Error("unexpected repair")),
      log: (text) => said.push(text),
    });
    assert.ok(failed);
    assert.match(
      said.join(),
      /The databases will not be repaired: no database is synced\. .*`ha-cluster recover database`/,
    );
  });

  test("continues until no findings are left", async () => {
    const left = [[DRIFT], []];
    let repairs = 0;
    const { last, failed } = await repairUntilVerified(
      timed([DRIFT]),
      {
        verify: () => Promise.resolve(timed(left.shift()!)),
        repair: () => {
          repairs++;
          return Promise.resolve();
        },
        log: () => undefined,
      },
      0,
    );
    assert.deepEqual([last.verifyResult.findings, failed, repairs], [[], false, 2]);
  });
});

test("the page that database hints refer to exists", () => {
  const named = [...`${LOST_DATABASE_HINT} ${DATABASE_OUTAGE_HINT}`.matchAll(/docs\/\S+\.md/g)].map(([path]) => path);
  assert.ok(named.length >= 2);
  for (const path of named) assert.ok(existsSync(join(import.meta.dirname, "..", "..", "..", "..", path)), path);
});
