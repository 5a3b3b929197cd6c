import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../support/folder.ts";
import { recordImpactResult, type ImpactResult } from "../../support/impactTable.ts";
import { type MonitorSummary, MonitorTally } from "../../support/monitors/lines.ts";

function createSummary(witness: string, also: Partial<MonitorSummary> = {}): MonitorSummary {
  return { witness, beats: 10, renewed: 0, breaks: [], refused: [], silence: 20, ...also };
}

const result: ImpactResult = {
  ...{
    row: "another flavor",
    rate: 200,
    seconds: 12.4,
    sent: 4000,
    failed: 0,
    slowest: 70,
    retransmitted: 1,
    late: 30,
  },
  ...{ handovers: 2, failures: [] },
  seen: [
    createSummary("download ipv4"),
    createSummary("socket ipv6"),
    createSummary("kept ipv4"),
    createSummary("session"),
  ],
};

test("a tally records when a connection broke, its age, and the time to reconnect", () => {
  const tally = new MonitorTally("w");
  tally.addEvent({ witness: "w", at: 1000, what: "opened" });
  tally.addEvent({ witness: "w", at: 1500, what: "beats", count: 4, silence: 110 });
  tally.addEvent({ witness: "w", at: 2000, what: "broke", error: "read ECONNRESET" });
  tally.addEvent({ witness: "w", at: 2100, what: "refused", error: "status 503" });
  tally.addEvent({ witness: "w", at: 2300, what: "opened" });
  tally.addEvent({ witness: "w", at: 2400, what: "renewed" });
  assert.deepEqual(tally.summary, {
    ...{ witness: "w", beats: 4, renewed: 1, silence: 110 },
    breaks: [{ at: 2000, error: "read ECONNRESET", age: 1000, away: 300 }],
    refused: [{ at: 2100, error: "status 503" }],
  });
});

test("the latest result of each change is saved as JSON and as a Markdown table", () => {
  const folder = temporaryFolder();
  try {
    recordImpactResult({ ...result, failed: 7 }, folder.path);
    recordImpactResult({ ...result, row: "a third" }, folder.path);
    const breaks = [{ at: 2000, error: "read ECONNRESET", age: 1000, away: 300 }];
    const cut = createSummary("download ipv6 TLS", { breaks, refused: [{ at: 2100, error: "status 503" }] });
    const said = recordImpactResult({ ...result, seen: [...result.seen, cut] }, folder.path);
    const read = (name: string): string => readFileSync(join(folder.path, name), "utf8");
    assert.deepEqual(
      (JSON.parse(read("table.json")) as ImpactResult[]).map(({ row, failed }) => [row, failed]),
      [
        ["a third", 0],
        ["another flavor", 0],
      ],
    );
    assert.match(
      read("table.md"),
      /^\| another flavor \| 12 \| 0 of 4000 \| 70 \| 1 \| 30 \| cut 1×, refused 1× \| held \| held \| held \|$/m,
    );
    assert.match(read("table.md"), /New connections a second and family: 200\./);
    assert.match(
      said.at(-1)!,
      /^download ipv6 TLS: 10 answers, .*; broke at 00:00:02.000 after 1.0 s: read ECONNRESET \(away 300 ms\); refused/,
    );
  } finally {
    folder.remove();
  }
});
