import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { SlowAppServer } from "./harness/app.ts";
import { replaceOrThrow } from "./harness/bundles.ts";
import { countDroppedPackets } from "./harness/cloud-ports.ts";
import { waitForConnection, startKeepAliveClient, type EchoStream, startEchoStream } from "./harness/handovers.ts";
import {
  ExternalClient,
  assertDone,
  ensureInitialMaster,
  generateCertificate,
  balancerSecretsBundle,
  untilDrained,
  untilElected,
  untilMaster,
  listHeldVips,
} from "./harness/load-balancers.ts";
import type { Machine } from "./harness/machine.ts";
import { RENDERED_APP_ADDRESS, RENDERED_VIPS, renderBalancerBundles } from "./harness/rendered.ts";
import { Site } from "./harness/site.ts";

const HOSTS = ["203.0.113.48", "[2001:db8:40:67bb::1]"];
const INTERNAL_VIP = "198.51.100.200";

let site: Site;
let lb1: Machine, lb2: Machine, lb3: Machine;
let client: ExternalClient;
let app: SlowAppServer;

before(async () => {
  site = Site.open({ cloud: true });
  client = ExternalClient.create(site);
  app = await SlowAppServer.start(site, RENDERED_APP_ADDRESS);
  const boot = (name: string) => site.boot(name, ["external", "internal"]);
  [lb1, lb2, lb3] = await Promise.all([boot("lb1"), boot("lb2"), boot("lb3")]);
  const secrets = balancerSecretsBundle(await generateCertificate(lb1, "www"));
  const files = renderBalancerBundles().map(withInternalListener);
  for (const [index, machine] of [lb1, lb2, lb3].entries()) {
    assertDone(await machine.push("load-balancer", "secrets", secrets));
    assertDone(await machine.push("load-balancer", "files", files[index]!));
  }
  await ensureInitialMaster(lb1, [lb2, lb3], RENDERED_VIPS);
});
after(() => {
  app.stop();
  site.close();
});

/** Also serves HTTP on the internal VIP, as a stand-in for a database. */
function withInternalListener(text: string): string {
  return [
    ["/etc/ha-cluster/listeners 0644 root:root\n", `$&${INTERNAL_VIP} 80\n`],
    ['        iifname "lo" accept\n', '$&        iifname "eth1" tcp dport 80 accept\n'],
    ["    bind 203.0.113.48:80 transparent\n", `$&    bind ${INTERNAL_VIP}:80 transparent\n`],
    ["ip saddr . tcp sport { ", `$&${INTERNAL_VIP} . 80, `],
    ["ip daddr . tcp dport { ", `$&${INTERNAL_VIP} . 80, `],
    ["ip daddr { ", `$&${INTERNAL_VIP}, `],
  ].reduce((edited, [old, now]) => replaceOrThrow(edited, old!, now!.replace("$&", old!)), text);
}

const openStreamingConnections = () => [
  ...HOSTS.map((host) => startEchoStream(host, (...command) => client.wrapCommand(...command))),
  startEchoStream(INTERNAL_VIP, (...command) => ["ip", ["netns", "exec", `${site.name}-app`, ...command]]),
];

const startMaintenance = (machine: Machine) => machine.output("touch /run/ha-cluster/maintenance");
const endMaintenance = (machine: Machine) => machine.output("rm /run/ha-cluster/maintenance");
const waitForMoreTraffic = (held: EchoStream[]) => Promise.all(held.map(({ waitForProgress }) => waitForProgress()));

/** Waits for the election between two healthy backups. */
async function electBetween(...backups: [Machine, Machine]): Promise<[winner: Machine, loser: Machine]> {
  return (await untilElected(backups, RENDERED_VIPS)) === backups[0] ? backups : [backups[1], backups[0]];
}

/** The load balancers that hold the VIPs after lb1, in that order. */
let second: Machine, third: Machine;

test("connections survive handovers although port security drops packets of unknown connections", async () => {
  const held = openStreamingConnections();
  const { port, outcome } = startKeepAliveClient(client);
  await waitForConnection(lb1, port);
  const downloads = HOSTS.map((host) => client.get(`http://${host}/download`, 60));
  await waitForMoreTraffic(held);
  await startMaintenance(lb1);
  [second, third] = await electBetween(lb2, lb3);
  for (const body of await Promise.all(downloads)) assert.equal(body.length, 80_000);
  assert.equal(await outcome, "answered over 2");

  await endMaintenance(lb1);
  await waitForMoreTraffic(held);
  await startMaintenance(second);
  // The VIPs must not return to lb1, which is still draining.
  await untilMaster(third, RENDERED_VIPS);
  await waitForMoreTraffic(held);
  for (const { end } of held) end();
  const silences = await Promise.all(held.map(({ outcome }) => outcome));
  assert.ok(
    silences.every((silence) => Number(silence) < 2000),
    silences.join(", "),
  );
  assert.deepEqual(await listHeldVips(lb1, RENDERED_VIPS), []);
  await endMaintenance(second);
  for (const machine of [lb1, second]) await untilDrained(machine);
});

test("relayed connections are reset instead of hanging when the VIPs return to their load balancer", async () => {
  const held = openStreamingConnections();
  await waitForMoreTraffic(held);
  await startMaintenance(third);
  const [winner, loser] = await electBetween(lb1, second);
  await waitForMoreTraffic(held);
  await endMaintenance(third);
  await startMaintenance(loser);
  await startMaintenance(winner);
  await untilMaster(third, RENDERED_VIPS);
  const back = Date.now();
  // End any connection that hangs, so that it reports how long it was stalled.
  setTimeout(() => held.forEach(({ end }) => end()), 20_000).unref();
  const outcomes = await Promise.all(held.map(({ outcome }) => outcome));
  assert.deepEqual(outcomes, ["ECONNRESET", "ECONNRESET", "ECONNRESET"]);
  assert.ok(Date.now() - back < 10_000);
  assert.notEqual(countDroppedPackets(site, `${third.name}-0`), 0);
});
