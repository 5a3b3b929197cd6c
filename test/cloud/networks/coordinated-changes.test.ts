import assert from "node:assert/strict";
import { after, before, describe, test, type TestContext } from "node:test";
import { LabCluster } from "../../../dev/harness/cluster.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { cluster, INTERNAL_VIP, lab, openTestStack, stackFile, VIPS } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { assertUpChangesNothing, ensureDeployed } from "../harness/ensureDeployed.ts";

const VIP = "198.51.100.130";

describe("the internal VIP, the VRRP router IDs and the primary VIP, which must change on several servers together", () => {
  const folder = temporaryFolder();

  before(() => ensureDeployed(stackFile(), folder.path));
  after(() => folder.remove());

  /** @param of the cluster before the change */
  async function deploy(t: TestContext, file: StackFile, of: LabCluster): Promise<void> {
    const stack = await openTestStack(file, folder.path);
    const originalServers = await snapshotServers();
    const { vrrpHistory } = await withoutFailedRequests(t, () => stack.up(), { path: "/", of });
    t.diagnostic(`${vrrpHistory.handovers} handovers, two masters for ${Math.round(vrrpHistory.splitBrainMs)} ms`);
    assert.deepEqual(await snapshotServers(), originalServers);
    await assertUpChangesNothing(stack);
  }

  test("changing them takes one run, recreates no server and fails no request", async (t) => {
    const file = stackFile()
      .set("internal.vip", VIP)
      .set("vrrp.routerIds", { ipv4: 61, ipv6: 62, internal: 63 })
      .set("vips", { www: VIPS.www, api: { ...VIPS.api, primary: true } });
    await deploy(t, file, cluster);
    await assertDatabaseEndpoint(`${VIP}:3306`);
    await assertGateway(VIP, INTERNAL_VIP);
    await assertRouterIds("61 62 63");
    await assertAdvertisedVip(VIPS.api.ipv4);
  });

  test("reverting them takes one run, recreates no server and fails no request", async (t) => {
    await deploy(t, stackFile(), new LabCluster({ ...cluster.facts, internalVip: VIP }));
    await assertDatabaseEndpoint(`${INTERNAL_VIP}:3306`);
    await assertGateway(INTERNAL_VIP, VIP);
    await assertRouterIds("51 52 53");
    await assertAdvertisedVip(VIPS.www.ipv4);
  });
});

/** Asserts that the load balancers accept database connections only at this endpoint. */
async function assertDatabaseEndpoint(endpoint: string): Promise<void> {
  for (const name of cluster.loadBalancers) {
    const listening = await lab.sshOrThrow(name, "ss -Hltn");
    const found = [...listening.matchAll(/ (198\.51\.100\.\d+:330\d) /g)].map(([, each]) => each);
    assert.deepEqual([...new Set(found)], [endpoint], name);
  }
}

async function assertGateway(vip: string, old: string): Promise<void> {
  for (const name of [...cluster.appServers, ...cluster.databases]) {
    assert.match(
      await lab.sshOrThrow(name, "ip route show default; cat /etc/network/interfaces"),
      new RegExp(`via ${vip} [^]*gateway ${vip}\n`),
    );
  }
  const holders = await cluster.findVipHolders([vip, old]);
  assert.deepEqual(
    holders.map(({ length }) => length),
    [1, 0],
  );
}

async function assertRouterIds(ids: string): Promise<void> {
  for (const name of cluster.loadBalancers) {
    const found = await lab.sshOrThrow(
      name,
      "awk '$1 == \"virtual_router_id\" { print $2 }' /etc/keepalived/keepalived.conf",
    );
    assert.equal(found.trim().replaceAll("\n", " "), ids, name);
  }
}

async function assertAdvertisedVip(vip: string): Promise<void> {
  for (const name of cluster.loadBalancers) {
    const text = await lab.sshOrThrow(name, "cat /etc/keepalived/keepalived.conf");
    assert.match(text, new RegExp(`vrrp_instance EXTERN \\{[^}]*\\}[^}]*virtual_ipaddress \\{\\s+${vip}/32`), name);
  }
}
