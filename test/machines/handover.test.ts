import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { execOrThrow } from "../../clients/process/exec.ts";
import { until } from "../../clients/process/poll.ts";
import type { RequestAttempt } from "../../commands/drill/traffic/gap.ts";
import { Traffic } from "../../commands/drill/traffic/traffic.ts";
import { SlowAppServer } from "./harness/app.ts";
import { withSlowBackend, waitForConnection, startKeepAliveClient, startEchoStream } from "./harness/handovers.ts";
import {
  ExternalClient,
  VIPS,
  assertDone,
  bootPair,
  BALANCER_BUNDLES,
  untilDrained,
  untilMaster,
  listHeldVips,
} from "./harness/load-balancers.ts";
import type { Machine } from "./harness/machine.ts";
import { Site } from "./harness/site.ts";

let site: Site;
let lb1: Machine, lb2: Machine;
let client: ExternalClient;
let app: SlowAppServer;
let caFile: string;

before(async () => {
  site = Site.open({ image: "debian-13" }); // its sysctl defaults filter relayed packets
  client = ExternalClient.create(site);
  app = await SlowAppServer.start(site);
  let pem: string;
  ({ lb1, lb2, pem } = await bootPair(site, withSlowBackend));
  for (const machine of [lb1, lb2]) await machine.raiseCpuPriority();
  caFile = join(site.directory, "ca.pem");
  writeFileSync(caFile, pem.slice(0, pem.indexOf("-----BEGIN PRIVATE KEY-----")));
});
after(() => {
  app.stop();
  site.close();
});

const HOSTS = ["203.0.113.48", "[2001:db8:40::80]"];

/** A response takes 50 to 300 ms, so about twenty requests are in flight at any time. */
const PER_SECOND = 100;

/** HTTP requests per HTTPS request. Each HTTPS request costs 14 ms of CPU, so a busy host cannot keep up with 1:1. */
const HTTP_PER_HTTPS_REQUEST = 4;

async function withTraffic(during: (running: Traffic) => Promise<void>): Promise<RequestAttempt[]> {
  const https = { caFile, servername: "www" };
  const targets = HOSTS.flatMap((host) => [
    ...Array.from({ length: HTTP_PER_HTTPS_REQUEST }, () => ({ url: `http://${host}/`, contains: "served" })),
    { url: `https://${host}/`, contains: "served", ...https },
  ]);
  const running = Traffic.start(targets, {
    perSecond: PER_SECOND / targets.length,
    timeout: 30_000,
    via: (...command) => client.wrapCommand(...command),
  });
  try {
    await waitForSteadyTraffic(running);
    await during(running);
    await waitForSteadyTraffic(running);
  } finally {
    await running.stop();
  }
  return running.attempts;
}

async function waitForSteadyTraffic(running: Traffic): Promise<void> {
  await until("steady traffic", () => Promise.resolve(running.hasConsecutiveSuccesses(20)), Boolean, { seconds: 60 });
}

function failures(attempts: readonly RequestAttempt[]): string[] {
  const failed = attempts.filter(({ ok }) => !ok);
  return failed.map(({ url, at, error }) => `${url} ${Math.round(at - attempts[0]!.at)} ms: ${error ?? ""}`);
}

/** Asserts that new connections, downloads and long responses survive a handover, over IPv4, IPv6, HTTP and HTTPS. */
async function assertLosslessHandover(handOver: () => Promise<void>, from: Machine, to: Machine): Promise<void> {
  assert.deepEqual(await listHeldVips(from), VIPS);
  const downloads = ["http://203.0.113.48/download", "http://[2001:db8:40::80]/download"];
  const attempts = await withTraffic(async () => {
    const bodies = downloads.map((url) => client.get(url, 120));
    const held = HOSTS.flatMap((host) =>
      ["http", "https"].map((scheme) => client.get(`${scheme}://${host}/held`, 240)),
    );
    await until(
      "the application to hold all long-running requests",
      () => client.get("http://203.0.113.48/holding"),
      (count) => count === `${held.length}`,
    );
    await handOver();
    await untilMaster(to);
    await until(
      "the application to complete the held responses",
      () => client.get("http://203.0.113.48/release"),
      Boolean,
    );
    for (const body of await Promise.all(held)) assert.match(body, /^1\n[^]*\nend\n$/);
    for (const body of await Promise.all(bodies)) assert.equal(body.length, 80_000);
  });
  assert.deepEqual(failures(attempts), []);
  assert.ok(Number(await to.output("cat /sys/class/net/ha-relay/statistics/tx_packets")) > 0);
  await untilDrained(from);
}

test("a planned handover by a push loses no connection", async () => {
  const changed = withSlowBackend(BALANCER_BUNDLES.lb1).replace(
    "log global\n    mode http",
    "log global\n    option redispatch\n    mode http",
  );
  // As an earlier release left it.
  await lb1.output("rm /run/sysctl.d/*relay.conf && systemctl restart systemd-sysctl");
  assert.equal(await lb1.output("sysctl -n net.ipv4.conf.ha-relay.rp_filter"), "2");
  await assertLosslessHandover(
    async () => {
      const result = await lb1.push("load-balancer", "files", changed);
      assertDone(result);
      assert.match(result.stdout, /another load balancer took the VIPs(.*\n)*probe: 4 of 4 listeners answer/);
    },
    lb1,
    lb2,
  );
});

test("a handover by the maintenance marker loses no connection, also after systemd-sysctl has run", async () => {
  // Hardened images have such a line. udev runs systemd-sysctl too, for each new device.
  await lb2.output("echo 'net.ipv4.conf.all.rp_filter = 1' >/etc/sysctl.d/99-hardening.conf");
  await lb2.output("systemctl restart systemd-sysctl");
  await assertLosslessHandover(
    async () => {
      await lb2.output("touch /run/ha-cluster/maintenance");
    },
    lb2,
    lb1,
  );
  assert.equal(await lb2.output("ls /run/ha-cluster/maintenance"), "/run/ha-cluster/maintenance");
  await lb2.output("rm /run/ha-cluster/maintenance");
});

test("a keep-alive connection closes after a response, and the client reconnects to the new master", async () => {
  const { port, outcome } = startKeepAliveClient(client);
  const held = client.get("http://203.0.113.48/held", 120);
  await waitForConnection(lb1, port);
  await lb1.output("touch /run/ha-cluster/maintenance");
  await untilMaster(lb2);
  await assertSurvivesStaleNeighborEntry(lb1, lb2);
  assert.equal(await outcome, "answered over 2");
  assert.equal(await client.get("http://203.0.113.48/release"), "released");
  assert.match(await held, /\nend\n$/);
  await untilDrained(lb1);
});

test("a connection survives a handover to a master whose older relay rules do not handle replies", async () => {
  const older =
    "sed -i -e '/set 255$/d' -e '/0x68610003/d' /etc/ha-cluster/relay.nft && nft -f /etc/ha-cluster/relay.nft";
  await lb1.output(`${older} && rm /run/ha-cluster/maintenance`);
  const { outcome, waitForProgress, end } = startEchoStream("203.0.113.48", (...command) =>
    client.wrapCommand(...command),
  );
  await until("the client to connect to lb2", () => lb2.output("ss -Htn state established src 203.0.113.48"), Boolean);
  const relayed = async () => Number(await lb1.output("cat /sys/class/net/ha-relay/statistics/tx_packets"));
  const before = await relayed();
  await lb2.output("touch /run/ha-cluster/maintenance");
  await until("three seconds of traffic to be relayed", relayed, (packets) => packets > before + 30);
  await waitForProgress();
  end();
  assert.ok(Number(await outcome) < 2000, await outcome);
});

/** Asserts that the new master's connections survive while the client's neighbor table points to the draining one. */
async function assertSurvivesStaleNeighborEntry(old: Machine, master: Machine): Promise<void> {
  const bodies = ["http://203.0.113.48/download", "http://[2001:db8:40::80]/download"].map((url) =>
    client.get(url, 120),
  );
  await until(
    "both downloads at the new master",
    () => master.output("ss -Htn state established sport = :80"),
    (shown) => shown.trim().split("\n").length === bodies.length,
  );
  const mac = (await old.output("cat /sys/class/net/eth0/address")).trim();
  const neighbour = async (verb: string, ...how: string[]): Promise<void> => {
    for (const address of VIPS.slice(0, 2))
      await execOrThrow(...client.wrapCommand("ip", "neigh", verb, address, "dev", "eth0", ...how));
  };
  await neighbour("replace", "lladdr", mac, "nud", "permanent");
  try {
    for (const body of await Promise.all(bodies)) assert.equal(body.length, 80_000);
  } finally {
    await neighbour("del");
  }
}
