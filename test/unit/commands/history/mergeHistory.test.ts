import assert from "node:assert/strict";
import { test } from "node:test";
import { mergeHistory } from "../../../../commands/history/mergeHistory.ts";

/** Takes each server's records, with times abbreviated to MM:SS. */
function summarize(
  records: Record<string, string[]>,
  updates: [start: string, end: string, result: string][] = [],
): string[] {
  const newestFirst = updates.toReversed().map(([start, end, result]) => ({
    startTime: `2026-12-01T10:${start}.000Z`,
    endTime: `2026-12-01T10:${end}.000Z`,
    result,
  }));
  const outputs = Object.entries(records).map(
    ([server, lines]) => [server, lines.join("\n").replaceAll(/:(\d\d:\d\d) /g, ":2026-12-01T10:$1Z ")] as const,
  );
  return mergeHistory(new Map(outputs), newestFirst).map(({ who, command, details, result, servers, failedServers }) =>
    [who, command, details, result, ...servers, ...failedServers.map((server) => `!${server}`)]
      .filter(Boolean)
      .join(" "),
  );
}

test("pushes belong to the operation that was running, or else count as an `up` of their author", () => {
  const start = "operations.1:05:00 a1 started bob@b replace lb2";
  assert.deepEqual(
    summarize({
      lb1: [start, "pushes:00:01 secrets changed: key", "pushes:00:02 files changed by ann@a:0123abcd+: vips"],
      lb2: [
        "pushes:00:09 files changed by ann@a:0123abcd+: vips",
        "pushes:06:00 files changed by ann@a:0123abcd+: vips",
        start.replace("05:00", "05:50"),
        "operations:07:00 a1 ok bob@b replace lb2",
        "pushes:09:00 files failed by eve@e: vips",
        "operations:truncated",
      ],
    }),
    ["ann@a up 0123abcd+ ok lb1 lb2", "bob@b replace lb2 ok lb2", "eve@e up failed !lb2"],
  );
});

test("a first deployment is one row, although other servers succeed after one has failed", () => {
  const records = {
    lb1: ["pushes:01:00 files changed by ann@a: vips"],
    app1: ["pushes:02:00 files failed by ann@a: app.env", "pushes:05:00 files changed by ann@a: app.env"],
    db1: ["pushes:02:30 files changed by ann@a: my.cnf"],
  };
  const rows = ["ann@a up failed db1 lb1 !app1", "ann@a up ok app1"];
  assert.deepEqual(summarize(records), rows);
  assert.deepEqual(
    summarize(records, [
      ["00:00", "02:31", "failed"],
      ["04:00", "05:10", "succeeded"],
    ]),
    rows,
  );
});

test("a run that failed elsewhere than in a push is listed as failed", () => {
  const lb1 = [
    "pushes:01:00 files changed by ann@a: vips",
    "operations:03:05 a1 started ann@a up ",
    "operations:03:50 a1 ok ann@a up ",
    "operations:05:05 b2 started ann@a up 0123abcd",
    "operations:05:30 b2 failed ann@a up 0123abcd on=app1,db1",
  ];
  assert.deepEqual(
    summarize({ lb1 }, [
      ["00:00", "02:00", "failed"],
      ["03:00", "03:51", "failed"],
    ]),
    ["ann@a up failed lb1", "ann@a up failed", "ann@a up 0123abcd failed !app1 !db1"],
  );
});

test("an operation without a result is running only if it holds the lock", () => {
  const lb1 = [
    "operations:00:00 a1 started ann@a patch ",
    "operations:01:00 b2 started bob@b up ",
    "operation:812 b2 2026-12-01T10:01:00Z bob@b up",
  ];
  assert.deepEqual(summarize({ lb1 }), ["ann@a patch interrupted", "bob@b up running"]);
});

test("a deployment is listed once, and its retry separately", () => {
  assert.deepEqual(
    summarize({
      app1: ["operations:00:00 - ok ci deploy app-1", "operations:00:02 - started ann exec sh"],
      app2: ["operations:00:05 - failed ci deploy app-1", "operations:03:00 - ok ci deploy app-1"],
      app3: ["operations:03:05 - ok ci deploy app-1"],
    }),
    ["ci deploy app-1 failed app1 !app2", "ann exec sh app1", "ci deploy app-1 ok app2 app3"],
  );
});
