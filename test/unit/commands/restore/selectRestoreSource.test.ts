import assert from "node:assert/strict";
import { test } from "node:test";
import {
  parseRecoveryTime,
  type RestoreSelection,
  selectRestoreSource,
} from "../../../../commands/restore/selectRestoreSource.ts";

function createSnapshot(id: string, second: number, tags: object, path = "/physical") {
  const all = Object.entries({ engine: "galera", data: "lost", why: "schedule", ...tags });
  return {
    id,
    time: new Date(second * 1000).toISOString(),
    hostname: "acme",
    paths: [path],
    tags: all.map((tag) => tag.join("=")),
  };
}

const createChain = (base: string, from: number, until: number, data = "lost") => [
  createSnapshot(base, from, { data }),
  createSnapshot(`${base}1`, until, { data, why: "logs", base, part: 1, from, until }, "/logs.tar"),
];

/** @returns the selected backup, its time, the steps that ran on the server, and the output */
async function select(snapshots: object[], selection: RestoreSelection, databases = "app\napp"): Promise<string> {
  const said: string[] = [];
  const run = (args: string) => {
    if (args.includes("moment")) said.push(args);
    const stdout =
      args === "list"
        ? JSON.stringify([...snapshots, createSnapshot("0123abcd", 1, { why: "moment" }, "/dump.sql")])
        : args === "physical databases all"
          ? databases
          : "0123abcd: taken";
    return Promise.resolve({ code: 0, stdout, stderr: "" });
  };
  const nodes = { reachable: [{ name: "db", flags: ["writer"], run }], errors: [] };
  const { id, time, replay } = await selectRestoreSource(nodes, "galera", selection, (line) => said.push(line));
  return [`${id} at ${time.getTime() / 1000}${replay ? ` replayed to ${replay.time}` : ""}`, ...said].join("\n");
}

test("--at latest uses the log that reaches furthest, even if another starts later", async () => {
  const snapshots = [...createChain("a", 10, 40), ...createChain("b", 20, 30)];
  assert.equal(await select(snapshots, { time: "latest" }), "a at 40 replayed to latest");
});

test("--at latest uses a backup that is newer than the log, but not a safety backup", async () => {
  const backups = [createSnapshot("new", 50, {}), createSnapshot("safety", 60, { why: "restore" })];
  assert.equal(await select([...createChain("a", 10, 40), ...backups], { time: "latest" }), "new at 50");
});

test("--at latest needs --from if several clusters have database backups", async () => {
  const redis = [1, 2].map((n) => createSnapshot(`redis${n}`, 70 + n, { engine: "redis", data: "keys" }, "/redis.rdb"));
  const lost = [...createChain("a", 10, 40), ...redis];
  const both = [...lost, ...createChain("empty", 50, 60, "rebuilt")];
  assert.match(await select(lost, { time: "latest" }), /^a at 40/);
  await assert.rejects(select(both, { time: "latest" }), /several clusters.*\n +--from a .*:40 UTC\n +--from empty /);
  assert.match(await select(both, { time: "latest", from: "a" }), /^a at 40/);
  assert.equal(await select(both, { time: "latest", from: "redis1" }), "redis2 at 72");
});

test("with --at, a dump's ID selects the cluster, and --database another database", async () => {
  const snapshots = [createSnapshot("dump", 5, {}, "/dump.sql"), ...createChain("a", 10, 40)];
  const output = await select(snapshots, { time: "latest", from: "dump", database: "blog" });
  assert.match(output, /^--database blog moment acme lost 40\+ a a1$/m);
});

test("a restore by ID says so if the log reaches further", async () => {
  assert.match(await select(createChain("a", 10, 40), { from: "a" }), /^a at 10\n.*00:00:40 UTC.*--at latest$/);
  assert.equal(await select([createSnapshot("a", 10, {})], { from: "a" }), "a at 10");
});

test("with several databases, a physical restore must name one or all of them", async () => {
  const snapshots = [createSnapshot("dump", 5, {}, "/dump.sql"), ...createChain("a", 10, 40)];
  const selectAmongTwo = (selection: RestoreSelection) => select(snapshots, selection, "app\napp\nmanual");
  for (const selection of [{ from: "a" }, { time: "latest" }, { time: 20, from: "a" }] as const) {
    await assert.rejects(selectAmongTwo(selection), /several: app, manual\. .*--database NAME.*--all-databases/);
    assert.match(await selectAmongTwo({ ...selection, allDatabases: true }), /^a at /);
    assert.match(await selectAmongTwo({ ...selection, database: "app" }), /^0123abcd at /);
  }
  assert.match(await selectAmongTwo({ from: "dump" }), /^dump at /);
  await assert.rejects(selectAmongTwo({ from: "dump", allDatabases: true }), /needs a physical backup/);
});

test("the physical base backup of a cluster that takes dumps restores only one database", async () => {
  const [, log] = createChain("a", 10, 40);
  const output = await select([createSnapshot("a", 10, { why: "base" }), log!], { time: "latest" });
  assert.match(output, /^moment acme lost 40\+ a a1$/m);
});

function parse(input: string): string {
  const notes: string[] = [];
  const seconds = parseRecoveryTime(input, (note) => notes.push(note), new Date("2027-01-02T12:00:00Z"));
  return [new Date(seconds * 1000).toISOString(), ...notes].join(" ");
}

test("--at accepts the time zones of psql and journalctl", () => {
  for (const input of [
    "2027-01-02T04:17:08Z",
    "2027-01-02 05:17:08 +01:00",
    "2027-01-01 23:17:08-05",
    "2027-01-02T03:47:08-0030",
    "Sat 2027-01-02 04:17:08 UTC",
  ])
    assert.equal(parse(input), "2027-01-02T04:17:08.000Z", input);
});

test("--at says how it reads a fraction, and a time without a zone or year", () => {
  assert.match(parse("2027-01-02 04:17:08.960557+00"), /^2027-01-02T04:17:08.000Z .*rounded down/);
  for (const input of ["2027-01-02 04:17:08", "2027-01-02  4:17:08", "#270102  4:17:08", "Jan 02 04:17:08"])
    assert.match(parse(input), /^2027-01-02T04:17:08.000Z .*read as 2027-01-02 04:17:08 UTC/);
  assert.match(parse("Dec 31 23:00:00"), /^2026-12-31T23/);
});

test("--at refuses impossible and ambiguous times", () => {
  for (const input of [
    "2026-02-30 14:05:00",
    "2026-12-27 25:05:00",
    "2026-12-27 14:05:00 IST",
    "1/2/27 14:05:00",
    "14:05",
    "",
  ])
    assert.throws(() => parse(input), /expected a date and time/, input);
});
