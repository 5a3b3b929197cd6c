import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../support/randomCases.ts";
import { selectLatestBackups, parseBackups, formatBackupTable } from "../../../../commands/backup/list.ts";
import {
  createPointInTimeBackup,
  findLogChainForTime,
  parseLogChains,
  formatLogReplayArguments,
  describeRecoveryGaps,
  describeRecoveryWindows,
} from "../../../../commands/backup/pointInTime.ts";
import { scopeNodesToDatabase, type BackupNodes } from "../../../../commands/backup/nodes.ts";

function createSnapshot(id: string, second: number, tags: Record<string, string | number>, path = "/dump.sql") {
  const written = Object.entries({ engine: "galera", data: "ours", ...tags }).map(([key, value]) => `${key}=${value}`);
  return { id, time: new Date(second * 1000).toISOString(), hostname: "acme", paths: [path], tags: written };
}

/** Builds a base backup and one log segment for each end time. */
function createLogChain(base: string, from: number, ends: number[], tags = {}) {
  const parts = ends.map((until, at) =>
    createSnapshot(`${base}${at + 1}`, until, { why: "logs", base, part: at + 1, from, until, ...tags }),
  );
  return [createSnapshot(base, from, { why: "base", ...tags }), ...parts];
}

const parseChains = (...all: object[][]) => parseLogChains(JSON.stringify(all.flat()));

test("a point in time is recoverable only if the base backup and all log segments up to it exist", async () => {
  const whole = createLogChain("a", 10, [10, 12, 14, 16]);
  await fc.assert(
    fc.property(fc.shuffledSubarray(whole), (there) => {
      for (let second = 9; second <= 17; second++) {
        const needed = whole.slice(0, 2 + Math.ceil((second - 10) / 2));
        const can = second >= 10 && second <= 16 && needed.every((each) => there.includes(each));
        const found = findLogChainForTime(second, parseChains(there));
        assert.equal(
          found && formatLogReplayArguments(found, second),
          can ? [second, ...needed.map(({ id }) => id)].join(" ") : undefined,
        );
      }
    }),
  );
});

test("uses the later of two uploads of a log segment, and the later of two base backups", () => {
  const again = createSnapshot("again", 13, { why: "logs", base: "a", part: 2, from: 10, until: 13 });
  const all = parseChains(createLogChain("b", 15, [20]), [again], createLogChain("a", 10, [10, 12, 16]));
  assert.deepEqual(
    [14, 15].map((second) => formatLogReplayArguments(findLogChainForTime(second, all)!, second)),
    ["14 a a1 again a3", "15 b b1"],
  );
});

test("merges adjacent and overlapping recovery windows of the same data set", () => {
  const all = parseChains(
    createLogChain("a", 10, [20]),
    createLogChain("b", 21, [30]),
    createLogChain("c", 22, [25]),
    createLogChain("d", 32, [40]),
    createLogChain("without a part", 60, []),
    createLogChain("e", 12, [50], { data: "theirs" }),
  );
  assert.deepEqual(
    describeRecoveryWindows(all).map((line) => line.replaceAll(/1970-01-01 00:00:| UTC| of cluster acme/g, "")),
    [
      "any time from 10 to 30 (data ours)",
      "any time from 12 to 50 (data theirs)",
      "any time from 32 to 40 (data ours)",
    ],
  );
});

test("a replay skips the log segments that a later one contains", () => {
  const parts = [1, 1, 1, 4, 4].map((first, at) =>
    createSnapshot(`a${at + 1}`, 11 + at, { why: "logs", base: "a", part: at + 1, first, from: 10, until: 11 + at }),
  );
  const [chain] = parseChains(createLogChain("a", 10, []), parts);
  assert.deepEqual(
    [12, 14, 15].map((second) => formatLogReplayArguments(chain!, second)),
    ["12 a a2", "14 a a3 a4", "15 a a3 a5"],
  );
});

test("lists the gaps between the windows of a data set, and an open gap that a node reports", () => {
  const all = parseChains(
    createLogChain("a", 10, [20]),
    createLogChain("b", 30, [40]),
    createLogChain("c", 15, [35], { data: "theirs" }),
  );
  const nodes = { reachable: [{ name: "db", flags: ["gap-since 40"], run: () => assert.fail() }], errors: [] };
  assert.deepEqual(
    describeRecoveryGaps(all, nodes).map((line) => line.replaceAll(/1970-01-01 00:00:| UTC| of cluster acme/g, "")),
    ["GAP: no log from 20 to 30 (data ours)", "GAP: no log since 40 (data ours)"],
  );
  nodes.reachable[0]!.flags = ["chain-end 20"];
  assert.deepEqual(describeRecoveryGaps(all, nodes), [], "the previous backup node is about to close the gap");
});

test("servers upload their latest logs first, and another cluster's logs are used only on request", async () => {
  const list = [
    createLogChain("a", 10, [20]),
    createLogChain("b", 15, [20], { data: "$(theirs)" }),
    createLogChain("c", 1, [20], { data: "third" }),
  ];
  const asked: string[] = [];
  const reachable = ["writer", "taker"].map((name) => ({
    name,
    flags: [name],
    run: (words: string) => {
      asked.push(`${name} ${words}`);
      return Promise.resolve({
        code: 0,
        stderr: "",
        stdout: words === "list" ? JSON.stringify(list.flat()) : words === "data" ? "ours" : "backup 0123abcd: taken",
      });
    },
  }));
  const at = (second: number, data?: string) =>
    createPointInTimeBackup({ reachable, errors: [] }, second, data, () => undefined);
  assert.equal(await at(12), "0123abcd");
  assert.deepEqual(asked, ["writer send", "taker send", "writer list", "taker data", "taker moment acme ours 12 a a1"]);
  await at(15, "__theirs_");
  assert.equal(asked.at(-1), "taker moment acme __theirs_ 15 b b1");
  await assert.rejects(at(5), /No log covers 1970-01-01 00:00:05 UTC for data set ours.* --from.*\nany time/);
});

test("selects the latest backup of each database, ignoring logs and backups created by a restore", () => {
  const snapshots = parseBackups(
    JSON.stringify([
      createSnapshot("theirs", 1, { why: "schedule", data: "theirs" }, "/dump-shop.sql"),
      createSnapshot("blog", 2, { why: "schedule" }, "/dump-blog.sql"),
      ...["schedule", "operator", "restore", "moment"].map((why, at) => createSnapshot(why, 3 + at, { why })),
      ...createLogChain("a", 10, [20]),
    ]),
  );
  assert.deepEqual(
    selectLatestBackups(snapshots).map(({ id, database }) => `${id} ${database}`),
    ["blog blog", "operator app"],
  );
  assert.match(formatBackupTable(snapshots), /UTC +blog +scheduled\n[^]* app +from the log$/);
});

test("commands and the lockout status apply only to the selected database", async () => {
  const run = (stdout: string) => Promise.resolve({ code: 0, stdout, stderr: "" });
  const nodes: BackupNodes = { reachable: [{ name: "db", flags: ["shut", "shut blog"], run }], errors: [] };
  const of = (name: string) => scopeNodesToDatabase(name, nodes).reachable[0]!;
  assert.deepEqual(
    ["app", "blog", "shop"].map((name) => of(name).flags.includes("shut")),
    [true, true, false],
  );
  assert.deepEqual(
    [(await of("app").run("open")).stdout, (await of("blog").run("open")).stdout],
    ["open", "--database blog open"],
  );
});
