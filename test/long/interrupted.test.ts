import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { StackFile } from "../../harness/stackFile";
import { type Command, everythingIsKnown, hostsEnd, isBegun, isWriting } from "../lab/interruptRun";
import { DrawnCuts, type Point } from "../lab/randomInterruptions";
import { Guest, guestFile } from "../lab/guest";
import { resources } from "../lab/deployedResources";
import { temporaryFolder } from "../support/folder";

const NAME = "interrupted";

const cuts = new DrawnCuts(Date.now() % 1_000_000);

/** Uses only two datacenters to save time, because each interruption repeats part of a run. */
const small = (): StackFile =>
  guestFile()
    .set("datacenters", { dc1: {}, dc2: {} })
    .set("quorumRisk", { acceptedBy: "the tests", on: "2026-12-18" })
    .set("mayDestroy", NAME);

const SMALL = small();
const GROWN = small().set("appServers.app.perDatacenter", 2).set("services.web.healthCheck", "/healthz?grown");

/** The commands to run to completion, and the points at which each is interrupted first. */
const PHASES: { what: string; file: StackFile; command: Command; points: Point[] }[] = [
  {
    ...{ what: "build", file: SMALL, command: "up" },
    points: [
      { at: /SecGroupRule \S+ creating/ },
      { at: /Port \S+ creating/ },
      { at: /Instance lb-dc1 creating/, once: (stack) => isBegun(stack, `${NAME}-lb-dc1`) },
      { at: /Command \S+-scripts creating/, lines: 1 },
      { at: /Command lb-\S+-config creating.* files differ/, lines: 1 },
      { at: /Command lb-\S+-config creating.* haproxy: (started|reloaded)/, lines: 1 },
      { at: /Command \S+ created/, once: isWriting },
    ],
  },
  {
    ...{ what: "grow", file: GROWN, command: "up" },
    points: [
      { at: /Command lb-\S+-config updating/, lines: 2 },
      { at: /(Port|Instance) app-\S+ creating/, lines: 1 },
    ],
  },
  {
    ...{ what: "replace", file: GROWN, command: { replace: "app-dc1-1" } },
    points: [{ at: /Instance app-dc1-1 deleted/, lines: 1 }],
  },
  {
    ...{ what: "shrink", file: SMALL, command: "up" },
    points: [
      { at: /Instance \S+ deleting/, lines: 2 },
      { at: /Port \S+ deleting/, lines: 2 },
    ],
  },
  {
    ...{ what: "destroy", file: SMALL, command: "destroy" },
    points: [
      { at: /Command \S+ deleted/, once: isWriting },
      { at: /Instance \S+ deleting/ },
      { at: /Port \S+ deleting/ },
      { at: /(SecGroupRule|Network|Subnet) \S+ deleting/ },
    ],
  },
];

/** How often to interrupt at each point. A run may not print a point's line; extra rounds retry only those points. */
const TIMES = 2;
const MOST_ROUNDS = 4;

describe("randomly interrupted runs", () => {
  const folder = temporaryFolder();
  const guest = new Guest(NAME);

  before(() => guest.come());
  after(async () => {
    await guest.leave();
    folder.remove();
  });

  const due = new Map(PHASES.flatMap(({ points }) => points).map((point) => [point, TIMES]));

  test(`\`recover run\` recovers from ${TIMES * due.size} interruptions and leaks no resource (seed ${cuts.seed})`, async (t) => {
    const missed = (): Point[] => [...due].flatMap(([point, times]) => (times > 0 ? point : []));
    for (let round = 0; round < MOST_ROUNDS && missed().length > 0; round++)
      for (const { what, file, command, points } of PHASES) {
        t.diagnostic(what);
        const stack = await guest.open(file, folder.path);
        for (const point of missed().filter((each) => points.includes(each))) {
          const came = await cuts.cut(t, stack, command, round < TIMES ? point : { ...point, lines: 1 });
          if (came) due.set(point, due.get(point)! - 1);
        }
        if (command === "destroy") await stack.destroy();
        else await stack.up();
        await everythingIsKnown(stack);
      }
    const stack = await guest.open(SMALL, folder.path);
    assert.deepEqual([...(await resources(stack)).keys()], []);
    assert.deepEqual(missed(), [], "these interruption points were not reached often enough");
    await hostsEnd();
  });
});
