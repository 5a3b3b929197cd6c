import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { EMPTY_HOST_CHECK, STORAGE_HOST_CHECKS } from "../../../../../program/hosts/dedicated/newHostChecks.ts";
import { planDedicatedHosts, stackOnDedicatedHosts } from "../../../../support/dedicatedHosts.ts";

const plan = planDedicatedHosts();
const node = plan.loadBalancers.find(({ id }) => id === "lb-dc1")!;
const EMPTY = `release debian-13
hostname ${node.hostname}
interface lo
interface eth0
interface eth1
address eth0 203.0.113.11/24
address eth1 198.51.100.11/24
gateway 203.0.113.1
`;
const judge = (output: string): string[] => EMPTY_HOST_CHECK.judge(output, node, plan).map(({ cause }) => cause);

test("an empty host passes, although it lacks its planned IPv6 address", () => {
  assert.deepEqual(judge(EMPTY), []);
});

const CASES: Record<string, [output: string, cause: RegExp]> = {
  "another distribution": [EMPTY.replace("debian-13", "ubuntu-24.04"), /runs ubuntu-24\.04/],
  "another name": [EMPTY.replace(node.hostname, "mail"), /is called mail/],
  "no SFTP": [`${EMPTY}missing sftp\n`, /lacks `sftp`/],
  "other interface names": [EMPTY.replaceAll("eth1", "ens19"), /has no interface eth1, only .*ens19/],
  "another prefix length": [EMPTY.replace("100.11/24", "100.11/25"), /has the addresses .*100\.11\/25/],
  "a management address": [
    `${EMPTY}interface eth2\naddress eth2 192.0.2.7/24\n`,
    /has the addresses .*eth2 192\.0\.2\.7/,
  ],
  "a bond": [`${EMPTY}stacked eth0 bond\n`, /bond device eth0/],
  "another gateway": [EMPTY.replace("gateway 203.0.113.1", "gateway 203.0.113.254"), /via `203\.0\.113\.254`/],
  "no gateway": [EMPTY.replace(/gateway.*/, ""), /no default route/],
  "a stopped database": [`${EMPTY}data /var/lib/postgresql\n`, /holds data in `\/var\/lib\/postgresql`/],
  "a running service": [`${EMPTY}listener 0.0.0.0:25 master\n`, /listens on `0\.0\.0\.0:25 \(master\)`/],
  "another cluster": [`${EMPTY}cluster /etc/ha-cluster\n`, /belongs to a cluster/],
};

for (const [name, [output, cause]] of Object.entries(CASES))
  test(`a host with ${name} is refused`, () => {
    const causes = judge(output);
    assert.equal(causes.length, 1, causes.join("\n"));
    assert.match(causes[0]!, cause);
  });

test("all problems of a host are reported at once", () => {
  assert.equal(judge(`${EMPTY.replace("debian-13", "debian-11")}stacked br0 bridge\ndata /srv\n`).length, 3);
});

const disk = { dc1: "/dev/disk/by-id/ha-cluster-test-1", dc3: "/dev/disk/by-id/ha-cluster-test-3" };
const storagePlan = planDedicatedHosts(stackOnDedicatedHosts({ storage: { size: 10, disk } }));

/** Runs the checks of a host on this machine, whose kernel appears to have only these modules. */
function listCauses(id: string, modules: string): string {
  const node = [...storagePlan.storage!.servers, ...storagePlan.databases].find((each) => each.id === id)!;
  const problems = STORAGE_HOST_CHECKS.flatMap(({ buildScript, judge }) => {
    const input = `modprobe() { echo ${modules} | grep -qw "$3"; }\n${buildScript(node, storagePlan) ?? ""}`;
    return judge(execFileSync("sh", ["-s"], { input, encoding: "utf8" }), node, storagePlan);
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
