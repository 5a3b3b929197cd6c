import assert from "node:assert/strict";
import { test } from "node:test";
import { type SampleAppResponse } from "../../../dev/harness/http.ts";
import { assertNoProgramIsMissing } from "../harness/bareImage.ts";
import { parseServerAddresses, snapshotServers } from "../harness/deployedResources.ts";
import { describeStep, openJourneyStack } from "../harness/journey.ts";
import { INTERNAL_VIP, VIPS, cluster, lab } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { WRITE_TRAFFIC, galeraJourney } from "./galeraJourney.ts";
const NEW_VIP = "198.51.100.130";

/** One of the three servers whose addresses are in the added half of the network. */
const NEW_SERVER = { name: "test-more-dc1-1", address: "198.51.100.25" };

/** Lists both endpoints of each Galera connection. A reconnect shows up as a different source port. */
async function listGaleraConnections(): Promise<string[]> {
  const all = await Promise.all(
    cluster.databases.map((name) =>
      lab.sshOrThrow(name, "ss -Htn state established '( sport = :4567 or dport = :4567 )'"),
    ),
  );
  return all.flatMap((each) => [...each.matchAll(/(\S+:\d+) +(\S+:\d+)/g)].map(([, a, b]) => `${a} ${b}`)).sort();
}

describeStep(import.meta.filename, "changing the internal network", galeraJourney, () => {
  test("one run enlarges it and adds PHP servers, with no server recreated and no failed request", async (t) => {
    const [servers, connections] = [await snapshotServers(), await listGaleraConnections()];
    const stack = await openJourneyStack((file) =>
      file
        .set("internal.cidr", "198.51.100.0/24")
        .set("appServers.more", { runtime: "php", perDatacenter: 1, slots: [5], database: "app" }),
    );
    await withoutFailedRequests(t, () => stack.up(), WRITE_TRAFFIC);
    const now = await snapshotServers();
    assert.deepEqual(new Map([...now].filter(([name]) => servers.has(name))), servers);
    assert.deepEqual(parseServerAddresses(now.get(NEW_SERVER.name)!), [NEW_SERVER.address]);
    assert.deepEqual(await listGaleraConnections(), connections);

    const request = '. /etc/ha-cluster/app.env && /opt/ha-cluster/ask.sh http "$LISTEN_ADDRESS" "$LISTEN_PORT" /';
    const { database } = JSON.parse(await lab.sshOrThrow(NEW_SERVER.name, request)) as SampleAppResponse;
    assert.equal(database.read, database.written);
    await assertNoProgramIsMissing(stack);
  });

  test("one run changes the internal VIP, the router IDs and the primary VIP, and fails no request", async (t) => {
    const servers = await snapshotServers();
    const stack = await openJourneyStack((file) =>
      file
        .set("internal.vip", NEW_VIP)
        .set("vrrp.routerIds", { ipv4: 61, ipv6: 62, internal: 63 })
        .set("vips", { www: VIPS.www, api: { ...VIPS.api, primary: true } }),
    );
    await withoutFailedRequests(t, () => stack.up(), WRITE_TRAFFIC);
    assert.deepEqual(await snapshotServers(), servers);
    for (const name of [...cluster.appServers, ...cluster.databases])
      assert.match(await lab.sshOrThrow(name, "ip route show default"), new RegExp(`via ${NEW_VIP} `), name);
    const [holders, formerHolders] = await cluster.findVipHolders([NEW_VIP, INTERNAL_VIP]);
    assert.deepEqual([holders!.length, formerHolders], [1, []]);
    await stack.up(["--expect-no-changes"]);
  });
});
