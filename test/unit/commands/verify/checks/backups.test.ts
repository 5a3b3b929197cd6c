import assert from "node:assert/strict";
import { test } from "node:test";
import { evaluateObservations } from "../../../../../commands/verify/verify.ts";
import { getServerFacts } from "../fixtures/editObservations.ts";
import { createDeployedCluster, createHealthyObservations, NOW } from "../fixtures/cluster.ts";
import { checkBackups } from "../../../../../commands/verify/checks/backups.ts";

const HOUR = 3600;

/** Overrides the healthy backup status of the first database server, or of `all`, and returns the findings. */
function found(said: Record<string, string | number>, all = false): string[] {
  const cluster = createDeployedCluster();
  const seen = createHealthyObservations(cluster);
  for (const name of ["dev-db-dc1", "dev-db-dc2", "dev-db-dc3"]) {
    const facts = getServerFacts(seen, name);
    const { age = 0, logAge = 0, ...rest } = all || name === "dev-db-dc1" ? said : {};
    const lines = {
      timer: "enabled",
      hours: 6,
      omits: "",
      newest: facts.clock.now - Number(age),
      log: facts.clock.now - Number(logAge),
      ...rest,
    };
    facts.backup = new Map(Object.entries(lines).map(([key, value]) => [key, String(value)]));
  }
  return evaluateObservations(cluster, seen, NOW).map(({ check, what, severity, found, repair }) =>
    [check, what, severity, found, repair?.kind ?? "by hand"].join(" | "),
  );
}

test("a backup may be two hours older than its schedule allows", () => {
  assert.deepEqual(found({ age: 8 * HOUR }, true), []);
  assert.deepEqual(found({ age: 8 * HOUR + 1 }, true), ["backups | newest backup | drift | 8 h old | by hand"]);
  assert.deepEqual(found({ newest: 0 }, true), [
    "backups | newest backup | warning | this cluster has no backup yet | by hand",
  ]);
});

test("a problem that stops one database's backups is reported once", () => {
  assert.deepEqual(found({ timer: "inactive" }), ["backups | timer | drift | inactive | push"]);
  assert.deepEqual(found({ failed: "full" }), ["backups | last try | warning | full | by hand"]);
  assert.deepEqual(found({ failed: "away", trouble: "away" }), ["backups | repository | drift | away | by hand"]);
});

test("Galera's unreplicated tables are left to the database check", () => {
  assert.deepEqual(found({ omits: "a b" }, true), []);
});

test("a restore that locks out applications is reported once", () => {
  assert.match(
    found({ shut: "yes" }, true).join("\n"),
    /^backups \| restore \| drift \| applications are locked out.*by hand$/,
  );
});

test("the backup age is checked for each database", () => {
  assert.deepEqual(found({ "newest-blog": 0 }, true), [
    "backups | newest backup of blog | warning | this cluster has no backup yet | by hand",
  ]);
});

test("a log upload may be an hour late, and counts as drift after three hours", () => {
  assert.deepEqual(found({ logAge: HOUR }, true), []);
  assert.deepEqual(found({ logAge: 3 * HOUR }, true), ["backups | log | warning | 180 minutes ago | by hand"]);
  assert.deepEqual(found({ logAge: 3 * HOUR + 1 }, true), ["backups | log | drift | 180 minutes ago | by hand"]);
  assert.deepEqual(found({ log: 0 }, true), [
    "backups | log | warning | this cluster has not uploaded a log yet | by hand",
  ]);
});

test("a closed recovery gap is one warning, and an open one is drift even if the repository is unreachable", () => {
  assert.deepEqual(found({ gaps: "60-120" }, true), [
    "backups | recovery gap | warning | no log from 1970-01-01 00:01:00 UTC to 1970-01-01 00:02:00 UTC | by hand",
  ]);
  assert.equal(
    found({ "gap-since": 60, trouble: "away" })[0],
    "backups | recovery gap | drift | no log since 1970-01-01 00:01:00 UTC | by hand",
  );
});

test("a gap is not reported while the previous backup node is about to close it", () => {
  assert.deepEqual(found({ gaps: "60-120", "chain-end": 60 }, true), []);
  assert.equal(found({ gaps: "60-120", "chain-end": 180 }, true).length, 1);
});

test("store backups are checked separately from database backups, and reported once", () => {
  const cluster = createDeployedCluster();
  const machine = cluster.machines.find(({ role }) => role === "database")!;
  const facts = getServerFacts(createHealthyObservations(cluster), machine.name);
  const look = (id: string, role: "database" | "store", age: number, omits = "") => ({
    machine: { ...machine, id, name: id, role },
    facts: {
      ...facts,
      backup: new Map(Object.entries({ timer: "enabled", hours: "6", omits, newest: `${facts.clock.now - age}` })),
    },
  });
  const looks = [
    look("db-dc1", "database", 0),
    look("elasticsearch-dc1", "store", 0, "logs"),
    look("redis-dc1", "store", 9 * HOUR),
    look("redis-dc2", "store", 9 * HOUR),
  ];
  assert.deepEqual(
    checkBackups(looks).map(({ where, found }) => `${where}: ${found}`),
    ["elasticsearch-dc1: backups omit logs", "redis-dc1: 9 h old"],
  );
});

test("a recent database backup does not hide an overdue backup of the storage", () => {
  const server = (role: string, newest: number) => ({
    machine: { name: role, role, files: [] },
    facts: {
      clock: { now: 100 * HOUR },
      backup: new Map(Object.entries({ timer: "enabled", hours: "6", newest: String(newest * HOUR) })),
    },
  });
  const servers = [server("database", 100), server("storage", 80)] as unknown as Parameters<typeof checkBackups>[0];
  assert.deepEqual(
    checkBackups(servers).map(({ where, found }) => `${where}: ${found}`),
    ["storage: 20 h old"],
  );
});

test("the warnings of the latest dump are repeated", () => {
  assert.deepEqual(found({ "warning-my_blog-1": "a dump omits a view => drop it" }), [
    "backups | dump of my_blog | warning | a dump omits a view | by hand",
  ]);
});

test("a damaged repository is reported once", () => {
  assert.deepEqual(found({ damaged: "pack 80d3: does not exist" }, true), [
    "backups | repository check | drift | pack 80d3: does not exist | by hand",
  ]);
});
