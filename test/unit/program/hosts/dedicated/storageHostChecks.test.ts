import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { STORAGE_HOST_CHECKS } from "../../../../../program/hosts/dedicated/storageHostChecks.ts";
import { planDedicatedHosts, stackOnDedicatedHosts } from "../../../../support/dedicatedHosts.ts";

const disk = { dc1: "/dev/disk/by-id/ha-cluster-test-1", dc3: "/dev/disk/by-id/ha-cluster-test-3" };
const plan = planDedicatedHosts(stackOnDedicatedHosts({ storage: { size: 10, disk } }));

/** Runs the checks of a host on this machine, whose kernel appears to have only these modules. */
function listCauses(id: string, modules: string): string {
  const node = [...plan.storage!.servers, ...plan.databases].find((each) => each.id === id)!;
  const problems = STORAGE_HOST_CHECKS.flatMap(({ buildScript, judge }) => {
    const input = `modprobe() { echo ${modules} | grep -qw "$3"; }\n${buildScript(node, plan) ?? ""}`;
    return judge(execFileSync("sh", ["-s"], { input, encoding: "utf8" }), node, plan);
  });
  return problems.map(({ path, cause }) => `${path}: ${cause}`).join("\n");
}

test("the data nodes are where the disks are, and each is checked for its own disk", () => {
  assert.match(listCauses("storage-dc3", "drbd softdog"), /^storage\.disk: \S+-dc3 has no disk \S+-test-3$/m);
  assert.doesNotMatch(listCauses("storage-dc2", "drbd softdog"), /disk|DRBD/);
});

test("only storage hosts need kernel modules", () => {
  assert.match(listCauses("storage-dc1", "softdog"), /^storage: .* has no DRBD kernel module/);
  assert.equal(listCauses("db-dc1", ""), "");
});
