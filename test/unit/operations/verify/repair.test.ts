import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { NOT_RESPONDING } from "../../../../operations/verify/checks/services";
import {
  describeServerEffects,
  listServerEffects,
  checkRepairSafety,
} from "../../../../operations/verify/consequences";
import { listDatabaseCopies, describeDataRisk } from "../../../../operations/verify/databaseCopies";
import { type Finding, LOST_DATABASE_HINT, DATABASE_OUTAGE_HINT } from "../../../../operations/verify/finding";
import type { DeployedCluster } from "../../../../clients/pulumi/deployed";
import type { PreviewStep } from "../../../../clients/pulumi/previewSteps";
import { planRepairs, buildRepairEnvironment } from "../../../../operations/verify/repair";
import { repairInRounds, type TimedVerification } from "../../../../operations/verify/repairRounds";
import { evaluateObservations, type ClusterObservations } from "../../../../operations/verify/verify";
import { deployed, healthy, NOW } from "./fixtures/cluster";

const ASKED = { replaceServers: true };
const NOT_ASKED = { replaceServers: false };
const ALL = deployed();

/** The steps that `pulumi preview --refresh --json` reports for a server whose port was deleted. */
function replaced(id: string): PreviewStep[] {
  const { server, ports, commands } = ALL.machines.find((machine) => machine.id === id)!;
  return [
    { op: "create", urn: ports[0]!.urn! },
    { op: "replace", urn: server!.urn },
    ...Object.values(commands).map((urn) => ({ op: "replace", urn })),
  ];
}

function pushed(id: string): PreviewStep[] {
  return [{ op: "replace", urn: ALL.machines.find((machine) => machine.id === id)!.commands.config! }];
}

const made = (id: string): PreviewStep[] => replaced(id).map(({ urn }) => ({ op: "create", urn }));

function copies(change: (seen: ClusterObservations) => void = () => undefined): ReturnType<typeof listDatabaseCopies> {
  const seen = healthy(ALL);
  change(seen);
  return listDatabaseCopies(ALL, seen.looks);
}

function galera(seen: ClusterObservations, names: readonly string[], values: Record<string, string>): void {
  for (const { machine, facts } of seen.looks) {
    if (!names.includes(machine.name)) continue;
    for (const [key, value] of Object.entries(values)) facts.database.set(key, value);
  }
}

const DATABASES = ["dev-db-dc1", "dev-db-dc2", "dev-db-dc3"];
const UNSYNCED = { wsrep_local_state_comment: "Initialized", wsrep_cluster_status: "non-Primary" };

describe("before --repair acts", () => {
  test("it describes the effect on each server once", () => {
    const felt = listServerEffects([...replaced("app-dc1-1"), ...pushed("db-dc2"), ...made("lb-dc3")], ALL);
    assert.deepEqual(felt, [
      { name: "dev-app-dc1-1", role: "app-server", does: "replace" },
      { name: "dev-db-dc2", role: "database", does: "push" },
      { name: "dev-lb-dc3", role: "load-balancer", does: "make" },
    ]);
    const stopped = { check: "databases", where: "dev-db-dc2", found: `MariaDB ${NOT_RESPONDING}` } as Finding;
    assert.deepEqual(describeServerEffects(felt, [stopped]), [
      "dev-app-dc1-1 will be deleted, with everything on its disk, and recreated",
      "dev-db-dc2 will be redeployed: the database will be started",
      "dev-lb-dc3 is missing and will be created",
    ]);
    const edited = { check: "files", where: "dev-db-dc2", what: "/etc/mysql/mariadb.conf.d/60-ha-cluster.cnf" };
    assert.match(describeServerEffects(felt, [edited as Finding])[1]!, /will be restarted/);
    assert.match(describeServerEffects(felt, [])[1]!, /keeps running/);
  });

  test("deletion and creation in one run count as a replacement, whatever the steps", () => {
    const { urn } = ALL.machines.find(({ id }) => id === "lb-dc1")!.server!;
    for (const ops of [
      ["delete", "create"],
      ["create", "delete"],
      ["create-replacement", "delete-replaced"],
    ]) {
      const [felt] = listServerEffects(
        ops.map((op) => ({ op, urn })),
        ALL,
      );
      assert.equal(felt!.does, "replace", ops.join());
    }
    assert.deepEqual(listServerEffects([{ op: "update", urn }], ALL), []);
  });

  test("it does not revert a flavor that was changed outside Pulumi", () => {
    const { urn } = ALL.machines.find(({ id }) => id === "db-dc1")!.server!;
    const felt = listServerEffects([{ op: "update", urn, diffReasons: ["flavorName"] }], ALL);
    assert.deepEqual(describeServerEffects(felt, []), ["dev-db-dc1 will be stopped and resized to another flavor"]);
    assert.match(checkRepairSafety(felt, copies(), undefined, ASKED)!, /dev-db-dc1 would be stopped and resized/);
  });

  test("it deletes a server only with --replace-servers, and never a database server", () => {
    const app = listServerEffects(replaced("app-dc1-1"), ALL);
    assert.match(
      checkRepairSafety(app, copies(), undefined, NOT_ASKED)!,
      /dev-app-dc1-1 would be deleted\. .*--replace-servers/,
    );
    assert.equal(checkRepairSafety(app, copies(), undefined, ASKED), undefined);
    const database = listServerEffects([...replaced("app-dc1-1"), ...replaced("db-dc2")], ALL);
    for (const flag of [ASKED, NOT_ASKED]) {
      const why = checkRepairSafety(database, copies(), undefined, flag)!;
      assert.match(why, /nothing was changed: dev-db-dc2 would be deleted, with its data/);
      assert.ok(why.endsWith(LOST_DATABASE_HINT));
    }
    const { urn } = ALL.machines.find(({ id }) => id === "db-dc1")!.server!;
    assert.match(
      checkRepairSafety(listServerEffects([{ op: "delete", urn }], ALL), copies(), undefined, ASKED)!,
      /with its data/,
    );
  });

  test("a missing database is recreated only if another one is synced", () => {
    const anew = listServerEffects(made("db-dc3"), ALL);
    const lost = (seen: ClusterObservations): unknown =>
      (seen.looks = seen.looks.filter(({ machine }) => machine.name !== "dev-db-dc3"));
    assert.equal(checkRepairSafety(anew, copies(lost), describeDataRisk(copies(lost)), NOT_ASKED), undefined);
    const last = copies((seen) => {
      galera(seen, DATABASES.slice(0, 2), UNSYNCED);
      galera(seen, DATABASES.slice(2), { wsrep_cluster_size: "1" });
    });
    assert.equal(describeDataRisk(last), undefined);
    assert.match(
      checkRepairSafety(anew, last, undefined, ASKED)!,
      /dev-db-dc3 would be recreated while no other database/,
    );
  });

  test("while the authoritative data is unclear, it redeploys other servers but no database", () => {
    const none = copies((seen) => galera(seen, DATABASES, UNSYNCED));
    const why = describeDataRisk(none);
    assert.equal(why, "no database is synced");
    assert.match(
      checkRepairSafety(listServerEffects(pushed("db-dc2"), ALL), none, why, ASKED)!,
      /dev-db-dc2 would be redeployed/,
    );
    assert.equal(checkRepairSafety(listServerEffects(pushed("lb-dc1"), ALL), none, why, NOT_ASKED), undefined);
  });
});

describe("unclear authoritative data", () => {
  const CASES: [string, (seen: ClusterObservations) => void, RegExp | undefined][] = [
    ["no data risk if all nodes are synced", () => undefined, undefined],
    ["no data risk if one node is stopped", (seen) => galera(seen, ["dev-db-dc1"], UNSYNCED), undefined],
    ["reports a data risk if no node is synced", (seen) => galera(seen, DATABASES, UNSYNCED), /no database is synced/],
    [
      "reports a data risk if no node is reachable",
      (seen) => (seen.looks = seen.looks.filter(({ machine }) => machine.role !== "database")),
      /no database is reachable/,
    ],
    [
      "reports a data risk if the nodes form two clusters",
      (seen) => galera(seen, ["dev-db-dc3"], { wsrep_cluster_state_uuid: "b-1", wsrep_cluster_size: "1" }),
      /2 clusters: dev-db-dc1, dev-db-dc2 in 6b7a.*; dev-db-dc3 in b-1/,
    ],
    [
      "no data risk from a node that never joined a cluster",
      (seen) =>
        galera(seen, ["dev-db-dc3"], {
          ...UNSYNCED,
          wsrep_cluster_state_uuid: "00000000-0000-0000-0000-000000000000",
        }),
      undefined,
    ],
    [
      "reports a split brain if two partitions both accept writes",
      (seen) => {
        galera(seen, DATABASES, { wsrep_cluster_size: "2" });
        galera(seen, ["dev-db-dc3"], { wsrep_cluster_size: "1" });
      },
      /split brain/,
    ],
    [
      "no data risk while some nodes do not count a joining node yet",
      (seen) => galera(seen, ["dev-db-dc1"], { wsrep_cluster_size: "2" }),
      undefined,
    ],
  ];
  for (const [kind, change, says] of CASES) {
    test(kind, () => {
      const why = describeDataRisk(copies(change));
      if (says === undefined) assert.equal(why, undefined);
      else assert.match(why!, says);
    });
  }

  test("disables redeployment for all database findings, and each refers to the docs", () => {
    const seen = healthy(ALL);
    galera(seen, DATABASES, UNSYNCED);
    const { facts } = seen.looks.find(({ machine }) => machine.name === "dev-lb-dc2")!;
    facts.scripts.push("mine.sh");
    const findings = evaluateObservations(ALL, seen, NOW);
    const own = findings.filter(({ where }) => DATABASES.includes(where));
    assert.equal(own.length, 6);
    assert.ok(own.every(({ repair, mend }) => repair === undefined && mend.includes(DATABASE_OUTAGE_HINT)));
    const { commands, copy } = ALL.machines.find(({ name }) => name === "dev-lb-dc2")!;
    assert.deepEqual(planRepairs(findings, ALL).up, ["--replace", commands.scripts, "--replace", copy]);
  });

  test("a stopped database is redeployed, and the two synced ones are left alone", () => {
    const seen = healthy(ALL);
    galera(seen, DATABASES, { wsrep_cluster_size: "2" });
    seen.looks.find(({ machine }) => machine.name === "dev-db-dc3")!.facts.database.clear();
    const { commands } = ALL.machines.find(({ name }) => name === "dev-db-dc3")!;
    assert.deepEqual(planRepairs(evaluateObservations(ALL, seen, NOW), ALL).up, ["--replace", commands.config]);
  });
});

test("the program is told which servers are down, but not which only run with outdated files", () => {
  const seen = healthy(ALL);
  const factsOf = (name: string) => seen.looks.find(({ machine }) => machine.name === name)!.facts;
  const told = () => buildRepairEnvironment(evaluateObservations(ALL, seen, NOW), { attach: [] });
  factsOf("dev-db-dc3").units.get("mariadb.service")!.needsDaemonReload = true;
  assert.equal(evaluateObservations(ALL, seen, NOW).length, 1);
  assert.deepEqual(told(), {});
  galera(seen, DATABASES, { wsrep_cluster_size: "2" });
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
  const { commands, copy } = ALL.machines.find(({ name }) => name === "dev-db-dc1")!;
  const urns = [commands.config, commands.scripts, commands.secrets, copy];
  assert.deepEqual(
    planRepairs([finding], ALL).up,
    urns.flatMap((urn) => ["--replace", urn]),
  );
});

describe("repair rounds", () => {
  const DRIFT = { check: "files", where: "dev-lb-dc1", severity: "drift", repair: { kind: "refresh" } } as Finding;
  const timed = (findings: Finding[], all: DeployedCluster = ALL, seen = healthy(ALL)): TimedVerification => ({
    verdict: { deployed: all, seen, findings },
    seconds: 0,
  });

  test("a failed repair is a failure even if the cluster looks healthy afterwards", async () => {
    const said: string[] = [];
    const { last, failed } = await repairInRounds(timed([DRIFT]), {
      look: () => Promise.resolve(timed([])),
      repair: () => Promise.reject(new Error("pulumi up ended with 255")),
      say: (text) => said.push(text),
    });
    assert.deepEqual([last.verdict.findings, failed, said], [[], true, ["pulumi up ended with 255"]]);
  });

  test("a refused repair is a failure", async () => {
    const ahead = { check: "stack", severity: "warning", found: "" } as Finding;
    const { failed } = await repairInRounds(timed([DRIFT, ahead]), {
      look: () => Promise.reject(new Error("unexpected verification")),
      repair: () => Promise.reject(new Error("unexpected repair")),
      say: () => undefined,
    });
    assert.ok(failed);
  });

  test("work left for the operator is reported and counts as a failure", async () => {
    const seen = healthy(ALL);
    galera(seen, DATABASES, UNSYNCED);
    const said: string[] = [];
    const { failed } = await repairInRounds(timed([], ALL, seen), {
      look: () => Promise.reject(new Error("unexpected verification")),
      repair: () => Promise.reject(new Error("unexpected repair")),
      say: (text) => said.push(text),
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
    const { last, failed } = await repairInRounds(
      timed([DRIFT]),
      {
        look: () => Promise.resolve(timed(left.shift()!)),
        repair: () => {
          repairs++;
          return Promise.resolve();
        },
        say: () => undefined,
      },
      0,
    );
    assert.deepEqual([last.verdict.findings, failed, repairs], [[], false, 2]);
  });
});

test("the page that database hints refer to exists", () => {
  const named = [...`${LOST_DATABASE_HINT} ${DATABASE_OUTAGE_HINT}`.matchAll(/docs\/\S+\.md/g)].map(([path]) => path);
  assert.ok(named.length >= 2);
  for (const path of named) assert.ok(existsSync(join(__dirname, "..", "..", "..", "..", path)), path);
});
