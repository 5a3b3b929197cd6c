import assert from "node:assert/strict";
import { test } from "node:test";
import { parseServerUpdateStatus } from "../../../../commands/patch/facts.ts";
import { formatPatchPlan } from "../../../../commands/patch/formatPlan.ts";
import { patchInRounds, type RestartActions } from "../../../../commands/patch/restartRounds.ts";

/** Patches two databases, each of which needs `steps` in turn. An empty step means that it needs no restart. */
async function patchDatabases(...steps: string[]) {
  const runs: string[] = [];
  const look = (id: string) => {
    const step = steps[runs.filter((each) => each.startsWith(id)).length];
    return parseServerUpdateStatus(`boot 1\n${step ? `restart ${step}\n` : ""}end`);
  };
  let healthChecks = 0;
  const actions: RestartActions = {
    // The check before the second round meets a passing problem.
    queryClusterHealth: () => Promise.resolve({ problems: ++healthChecks === 4 ? ["a health check was late"] : [] }),
    queryUpdateStatus: ({ id }) => Promise.resolve(look(id)),
    run: ({ id }, reboot) => {
      runs.push(`${id} ${reboot}`);
      return Promise.resolve({ code: 0, stdout: "", stderr: "" });
    },
    readBootIdAndExitCode: () => assert.fail("no server reboots"),
    findHealthProblem: () => Promise.resolve(undefined),
    log: () => undefined,
  };
  const planned = ["db1", "db2"].map((id) => ({ id, name: id, role: "database" as const, facts: look(id) }));
  const plan = formatPatchPlan(planned, undefined, "needed", false);
  return { plan, runs, outcome: await patchInRounds(planned, "needed", actions, new AbortController().signal) };
}

test("one run takes every database through each required restart, and reboots only in the first round", async () => {
  const { plan, runs, outcome } = await patchDatabases("offer TLS", "require TLS");
  assert.match(plan, /will restart to offer TLS/);
  assert.deepEqual(runs, ["db2 needed", "db1 needed", "db2 never", "db1 never"]);
  assert.deepEqual(outcome, { done: ["db2", "db1"], upToDate: [], remaining: [] });
});

test("a round that changes nothing stops the run", async () => {
  const { runs, outcome } = await patchDatabases("offer TLS", "offer TLS", "offer TLS");
  assert.equal(runs.length, 2);
  assert.match(outcome.stopped!.why, /still need to:\ndb1: offer TLS/);
});
