import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDeployedState } from "../../../../../core/state/parseState.ts";
import { skipHostRelease } from "../../../../../core/hosts/state/skipHostRelease.ts";
import { checkDepartingHosts } from "../../../../../program/hosts/dedicated/inspectDepartingHosts.ts";
import { planDedicatedHosts, stateOfDedicatedHosts } from "../../../../support/dedicatedHosts.ts";

/** Checks the removal of lb-dc3, and returns the hints. */
function check({ forgotten, running }: { forgotten: string[]; running: string[] }): string {
  const { resources } = skipHostRelease({ resources: stateOfDedicatedHosts(planDedicatedHosts()) }, forgotten);
  const leaving = parseDeployedState(resources!).servers.filter(({ id }) => id === "lb-dc3");
  return checkDepartingHosts(
    leaving,
    running.map((id) => ({ id })),
  )
    .map(({ hint }) => hint)
    .join();
}

test("a running host can be removed", () => {
  assert.equal(check({ forgotten: [], running: ["lb-dc3"] }), "");
});

test("a dead host can be removed only after the operator has confirmed that very host", () => {
  assert.match(check({ forgotten: ["db-dc3"], running: [] }), /hosts forget lb-dc3/);
  assert.equal(check({ forgotten: ["lb-dc3"], running: [] }), "");
});

test("a forgotten host that runs again is not left behind", () => {
  assert.match(check({ forgotten: ["lb-dc3"], running: ["lb-dc3"] }), /wipe or disconnect it/);
});
