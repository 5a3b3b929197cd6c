import assert from "node:assert/strict";
import { test } from "node:test";
import { skipHostRelease } from "../../../../../core/hosts/state/skipHostRelease.ts";
import { listServers } from "../../../../../core/plan/plan.ts";
import { parseDeployedState } from "../../../../../core/state/parseState.ts";
import {
  checkDepartingHosts,
  checkPeerReleases,
  listHostsWithNewPeers,
} from "../../../../../program/hosts/dedicated/inspectHosts.ts";
import { planDedicatedHosts, stateOfDedicatedHosts } from "../../../../support/dedicatedHosts.ts";

const listHosts = (...added: string[]) =>
  listServers(planDedicatedHosts()).map((node) => ({ name: node.id, node, isUntouched: added.includes(node.id) }));

test("only the peers of a new host that holds data are asked for their release", () => {
  const asked = listHostsWithNewPeers(listHosts("db-dc3", "lb-dc3", "app-dc3-1"));
  assert.deepEqual(asked.map(({ name }) => name).sort(), ["db-dc1", "db-dc2", "db-dc3"]);
});

test("a new database host must run the release of those in service", () => {
  const check = (release: string) =>
    checkPeerReleases(
      listHosts("db-dc3"),
      new Map([
        ["db-dc1", "12\n"],
        ["db-dc3", release],
      ]),
    ).map(({ cause }) => cause);
  assert.deepEqual(check("12\n"), []);
  assert.deepEqual(check("13\n"), ["db-dc3 runs Debian 13, but db-dc1, with which it shares its data, runs 12"]);
});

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
