import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { exec, execOrThrow } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { SlowAppServer } from "../harness/app.ts";
import { withSlowBackend, waitForConnection, startKeepAliveClient } from "../harness/handovers.ts";
import { ExternalClient, VIPS, bootPair, untilDrained, untilMaster, listHeldVips } from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";

/*
 * Tests the connections of a crashed load balancer, on two machines without the cloud. It is not part of `npm test`,
 * because under that load the TCP reset sometimes takes over a minute. The cause is unknown, so failures print the
 * network state.
 */

/** curl's exit code for a connection reset. */
const RECEIVING_FAILED = 56;

let site: Site;
let lb1: Machine, lb2: Machine;
let client: ExternalClient;
let app: SlowAppServer;

before(async () => {
  site = Site.open();
  client = ExternalClient.create(site);
  app = await SlowAppServer.start(site);
  ({ lb1, lb2 } = await bootPair(site, withSlowBackend));
});
after(() => {
  app.stop();
  site.close();
});

/** Collects the neighbor table, relay rules, addresses, VRRP state and journal for a failure message. */
async function describeNetworkState(master: Machine): Promise<string> {
  const [file, args] = client.wrapCommand("ip", "-s", "neigh");
  return `${await execOrThrow(file, args)}${await master.output("nft list table inet ha_cluster_relay; ip -4 -o addr; ip -4 rule; cat /run/ha-cluster/group-*; journalctl -n 40 --no-pager -o short-precise")}`;
}

test("connections to a draining load balancer are reset when it loses power", async () => {
  await lb1.output("touch /run/ha-cluster/maintenance");
  await untilMaster(lb2);
  await untilDrained(lb1);
  await lb1.output("rm -f /run/ha-cluster/maintenance");
  const [file, args] = client.wrapCommand("curl", "-gs", "--max-time", "90", "http://203.0.113.48/held");
  const held = exec(file, args);
  await until(
    "lb2 to serve the download",
    () => lb2.output("ss -Htn state established src 203.0.113.48"),
    (shown) => shown !== "",
  );
  await lb2.output("touch /run/ha-cluster/maintenance");
  await untilMaster(lb1);
  lb2.powerOff();
  const { code } = await held;
  const seen = await describeNetworkState(lb1);
  await lb2.powerOn();
  assert.equal(code, RECEIVING_FAILED, seen);
});

test("after a crash, the new master resets the old master's connections", async () => {
  await until(
    "lb2 to enter the BACKUP state",
    () => lb2.run("cat /run/ha-cluster/group-VG_1"),
    ({ stdout }) => stdout === "BACKUP\n",
  );
  const { port, outcome } = startKeepAliveClient(client);
  await waitForConnection(lb1, port);
  lb1.powerOff();
  const met = await outcome;
  assert.equal(met, "ECONNRESET", await describeNetworkState(lb2));
  assert.deepEqual(await listHeldVips(lb2), VIPS);
});
