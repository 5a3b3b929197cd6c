import assert from "node:assert/strict";
import { test } from "node:test";
import { listServers } from "../../../../../core/plan/plan.ts";
import { checkPeerReleases, listHostsWithNewPeers } from "../../../../../program/hosts/dedicated/inspectNewHosts.ts";
import { planDedicatedHosts } from "../../../../support/dedicatedHosts.ts";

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
