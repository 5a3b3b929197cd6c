import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import {
  type InterruptibleCommand,
  assertStateMatchesCloud,
  waitForLanguageHostsToExit,
  serverExists,
  waitForStateWrite,
} from "../harness/interruptRun.ts";
import { RandomInterruptions, type InterruptionPoint } from "../harness/randomInterruptions.ts";
import { StackFile } from "../../../dev/harness/stackFile.ts";
import { Tenant, tenantStackFile } from "../harness/tenant.ts";
import { readStateResources } from "../harness/deployedResources.ts";
import { FAULT_ROUNDS } from "../../support/faultRounds.ts";
import { temporaryFolder } from "../../support/folder.ts";

const NAME = "interrupted";

const interruptions = new RandomInterruptions(Date.now() % 1_000_000);

/** Uses only two datacenters to save time, because each interruption repeats part of a run. */
const STACK_FILE = tenantStackFile()
  .set("datacenters", { dc1: {}, dc2: {} })
  .set("quorumRisk", { acceptedBy: "the tests", on: "2026-12-18" });

/** The commands to run to completion, and the points at which each is interrupted first. */
const PHASES: { what: string; command: InterruptibleCommand; points: InterruptionPoint[] }[] = [
  {
    ...{ what: "build", command: "up" },
    points: [
      { at: /SecGroupRule \S+ creating/ },
      { at: /Port \S+ creating/ },
      { at: /Instance lb-dc1 creating/, once: (stack) => serverExists(stack, `${NAME}-lb-dc1`) },
      { at: /Command \S+-scripts creating/, lines: 1 },
      { at: /Command lb-\S+-config creating.* haproxy: (started|reloaded)/, lines: 1 },
      { at: /Command \S+ created/, once: waitForStateWrite },
    ],
  },
  {
    ...{ what: "replace", command: { replace: "app-dc1-1" } },
    points: [{ at: /Instance app-dc1-1 deleted/, lines: 1 }],
  },
  {
    ...{ what: "destroy", command: "destroy" },
    points: [
      { at: /Command \S+ deleted/, once: waitForStateWrite },
      { at: /Instance \S+ deleting/ },
      { at: /Port \S+ deleting/ },
      { at: /(SecGroupRule|Network|Subnet) \S+ deleting/ },
    ],
  },
];

/** How often to interrupt at each point. A run may not print a point's line; extra rounds retry only those points. */
const INTERRUPTIONS_PER_POINT = Math.min(2, FAULT_ROUNDS);
const MAX_ROUNDS = 4;

describe("randomly interrupted runs", () => {
  const folder = temporaryFolder();
  const guest = new Tenant(NAME);

  before(() => guest.create());
  after(async () => {
    await guest.remove();
    folder.remove();
  });

  const due = new Map(PHASES.flatMap(({ points }) => points).map((point) => [point, INTERRUPTIONS_PER_POINT]));

  test(`\`recover run\` recovers from ${INTERRUPTIONS_PER_POINT * due.size} interruptions and leaks no resource (seed ${interruptions.seed})`, async (t) => {
    const missed = (): InterruptionPoint[] => [...due].flatMap(([point, times]) => (times > 0 ? point : []));
    for (let round = 0; round < MAX_ROUNDS && missed().length > 0; round++)
      for (const { what, command, points } of PHASES) {
        t.diagnostic(what);
        const stack = await guest.open(STACK_FILE, folder.path);
        if (command === "destroy") {
          StackFile.read(stack.options.configFile!).set("mayDestroy", NAME).write(stack.options.configFile!);
          await stack.up();
        }
        for (const point of missed().filter((each) => points.includes(each))) {
          const came = await interruptions.interrupt(
            t,
            stack,
            command,
            round < INTERRUPTIONS_PER_POINT ? point : { ...point, lines: 1 },
          );
          if (came) due.set(point, due.get(point)! - 1);
        }
        if (command === "destroy") await stack.destroy();
        else await stack.up();
        await assertStateMatchesCloud(stack);
      }
    const stack = await guest.open(STACK_FILE, folder.path);
    assert.deepEqual([...(await readStateResources(stack)).keys()], []);
    assert.deepEqual(missed(), [], "these interruption points were not reached often enough");
    await waitForLanguageHostsToExit();
  });
});
