import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { getDeployedVrrpSettings } from "../../core/tiers/balancer/diff/adverts.ts";
import { until } from "../../clients/process/poll.ts";
import { Traffic } from "../../commands/drill/traffic/traffic.ts";
import { SlowAppServer } from "./harness/app.ts";
import { forgeVrrpAdvert, forgeRouterAdvertisement, sendFrames, forgeTcpSyn } from "./harness/forged-packets.ts";
import {
  ExternalClient,
  assertDone,
  assertRefused,
  countMasterTransitions,
  ensureInitialMaster,
  generateCertificate,
  balancerSecretsBundle,
  untilDrained,
  untilElected,
  untilMaster,
  listHeldVips,
} from "./harness/load-balancers.ts";
import type { Machine } from "./harness/machine.ts";
import { RENDERED_APP_ADDRESS, RENDERED_VIPS as VIPS, renderBalancerBundles } from "./harness/rendered.ts";
import { runSyncOrThrow, run } from "./harness/shell.ts";
import { Site } from "./harness/site.ts";
import { ServerConfig } from "../../core/state/ServerFiles.ts";

const GATEWAY = "2001:db8:40::94";

let site: Site;
let lb1: Machine, lb2: Machine;
let client: ExternalClient;
let app: SlowAppServer;
let metadata: ChildProcess;
const [files1, files2] = renderBalancerBundles();

/** Removes the protections against forged packets, to reproduce the configuration of an earlier release. */
function withoutHardening(files: string): string {
  return files
    .replaceAll(/^ +unicast_ttl 255\n/gm, "")
    .replaceAll(" min_ttl 255", "")
    .replaceAll(/^.*(nd-redirect|type redirect|ttl != 255|hoplimit != 255|169\.254|a9fe).*\n/gm, "")
    .replace("nd-neighbor-advert }", "nd-neighbor-advert, nd-router-advert }")
    .replaceAll(/^net\.ipv[46]\.conf\..*\n/gm, "");
}

before(async () => {
  site = Site.open();
  client = ExternalClient.create(site);
  runSyncOrThrow("ip", "-n", `${site.name}-client`, "address", "add", `${GATEWAY}/48`, "dev", "eth0", "nodad");
  // Use all three servers. With one, requests would queue.
  app = await SlowAppServer.start(site, RENDERED_APP_ADDRESS, "198.51.100.224", "198.51.100.225");
  runSyncOrThrow("ip", "-n", `${site.name}-app`, "route", "add", "default", "via", VIPS[2]!);
  metadata = await serveMetadata();
  [lb1, lb2] = await Promise.all([
    site.boot("lb1", ["external", "internal"]),
    site.boot("lb2", ["external", "internal"]),
  ]);
  const secrets = balancerSecretsBundle(await generateCertificate(lb1, "www"));
  for (const [machine, files] of [
    [lb1, files1],
    [lb2, files2],
  ] as const) {
    assertDone(await machine.push("load-balancer", "secrets", secrets));
    assertDone(await machine.push("load-balancer", "files", withoutHardening(files)));
    await untilMaster(lb1, VIPS);
  }
});
after(() => {
  app.stop();
  metadata.stdin!.end();
  site.close();
});

/** Starts a mock metadata service behind the load balancers' gateway. It exits when its standard input closes. */
async function serveMetadata(): Promise<ChildProcess> {
  for (const address of ["203.0.113.62/27", "169.254.169.254/32"])
    runSyncOrThrow("ip", "-n", `${site.name}-client`, "address", "add", address, "dev", "eth0");
  const server = `require("node:http").createServer((_, answer) => answer.end("user data")).listen(80, "169.254.169.254", () => console.log());
    process.stdin.resume().on("end", () => process.exit());`;
  const child = spawn(...client.wrapCommand(process.execPath, "-e", server), { stdio: ["pipe", "pipe", "inherit"] });
  await once(child.stdout, "data");
  return child;
}

/** Builds VRRP adverts for each load balancer that claim that the other one is master. */
async function forgeVrrpAdverts(hops: number): Promise<Buffer[]> {
  const macs = await Promise.all([lb1, lb2].map((machine) => machine.output("cat /sys/class/net/eth0/address")));
  const source = (files: string, name: string): string =>
    new RegExp(`vrrp_instance ${name} [^]*?unicast_src_ip (\\S+)`).exec(files)![1]!;
  return ["EXTERN", "EXTERN6"].flatMap((name) => {
    const said = getDeployedVrrpSettings(new ServerConfig(files1))[name]!;
    const [one, two] = [source(files1, name), source(files2, name)];
    return [
      forgeVrrpAdvert(said, { to: macs[0]!, hops, source: two, destination: one }),
      forgeVrrpAdvert(said, { to: macs[1]!, hops, source: one, destination: two }),
    ];
  });
}

const ROUTER = { to: "33:33:00:00:00:01", hops: 255, source: "fe80::bad", destination: "ff02::1" };

/** Returns the machine's IPv6 default gateways, followed by its own IPv6 addresses. */
function readIpv6Routing(machine: Machine): Promise<string> {
  return machine.output(
    "ip -6 route show default | awk '{ print $3 }'; ip -6 -o address show dev eth0 scope global | awk '!/\\/128/ { print $4 }'",
  );
}

/**
 * Returns the requests that fail while `during` runs, over both IP families with a new connection each. Earlier
 * failures are ignored, because the kernel drops some connections shortly after a test deletes the firewall table.
 */
async function collectFailedRequests(during: () => Promise<void>): Promise<string[]> {
  const running = Traffic.start(
    [`http://${VIPS[0]!}/`, `http://[${VIPS[1]!}]/`].map((url) => ({ url, contains: "served" })),
    { perSecond: 50, timeout: 30_000, via: (...command) => client.wrapCommand(...command) },
  );
  const steady = (): Promise<boolean> =>
    until("steady traffic", () => Promise.resolve(running.hasConsecutiveSuccesses(50)), Boolean, { seconds: 60 });
  let before = 0;
  try {
    await steady();
    before = running.attempts.length;
    await during();
    await steady();
  } finally {
    await running.stop();
  }
  return running.attempts.slice(before).flatMap(({ url, ok, error }) => (ok ? [] : [`${url}: ${error ?? ""}`]));
}

test("without hardening, forged VRRP adverts remove all VIPs and a forged router becomes a default gateway", async () => {
  const sent = sendFrames(client, await forgeVrrpAdverts(254), 10);
  await until(
    "no load balancer to have a VIP",
    () => Promise.all([lb1, lb2].map((machine) => listHeldVips(machine, VIPS))),
    (held) => held.flat().length === 0,
    { seconds: 9 },
  );
  assert.equal((await sent).code, 0);
  await untilElected([lb1, lb2], VIPS);
  await ensureInitialMaster(lb1, [lb2], VIPS);
  assert.equal((await sendFrames(client, [forgeRouterAdvertisement(ROUTER)], 1)).code, 0);
  for (const machine of [lb1, lb2]) assert.match(await readIpv6Routing(machine), /^fe80::bad$/m);
});

test("without hardening, any internal server can read a load balancer's user data, which contains its keys", async () => {
  assert.deepEqual(await fetchUserData(), { root: "user data", daemon: "user data", behind: "user data" });
});

test("a push is rolled back if traffic depends on an advertised router and the configured gateway is unreachable", async () => {
  const silent = "2001:db8:40::95";
  const wrong = files2.replaceAll(GATEWAY, silent);
  assert.notEqual(wrong, files2);
  const gateway = (old: string, now: string) =>
    lb2.output(
      `sed -i 's/ ${old}$/ ${now}/' /etc/ha-cluster/addresses && ip route replace default via ${now} dev eth0`,
    );
  // Make the wrong gateway look unchanged, because a changed gateway is always probed.
  await gateway(GATEWAY, silent);
  assertRefused(
    await lb2.push("load-balancer", "files", wrong),
    /gateway 2001:db8:40::95 does not answer on eth0.*\n.*fe80::bad(.*\n)+The previous files were restored/,
  );
  await gateway(silent, GATEWAY);
  assert.equal(await lb2.output("cat /proc/sys/net/ipv6/conf/eth0/accept_ra"), "1");
});

test("hardening one load balancer at a time loses no request", async () => {
  const before = await countMasterTransitions(lb2);
  // Debian 13's systemd-networkd installs an advertised route in this form. The push must delete it too.
  await lb1.output(
    "ip nexthop add id 1 via fe80::bad dev eth0 proto ra && ip -6 route add default nhid 1 proto ra metric 2000",
  );
  const lost = await collectFailedRequests(async () => {
    assertDone(await lb2.push("load-balancer", "files", files2));
    const pushed = Date.now();
    // lb2 now accepts only lb1's IPv4 adverts, because its IPv6 adverts still have a hop limit of 64.
    await until(
      "the VRRP master-down interval to pass",
      () => Promise.resolve(Date.now() - pushed),
      (since) => since > 4000,
    );
    assert.deepEqual([await countMasterTransitions(lb2), await listHeldVips(lb2, VIPS)], [before, []]);
    assertDone(await lb1.push("load-balancer", "files", files1));
    await untilMaster(lb2, VIPS);
    assert.deepEqual(await listHeldVips(lb1, VIPS), []);
    await untilDrained(lb1);
  });
  assert.deepEqual(lost, []);
});

test("with hardening, only root can reach the metadata service, and load balancers do not forward to it", async () => {
  assert.deepEqual(await fetchUserData(), { root: "user data", daemon: "", behind: "" });
});

test("with hardening, forged VRRP and router adverts have no effect, even after a reboot", async () => {
  // Addresses from the earlier router advertisement would otherwise stay until they expire.
  for (const machine of [lb1, lb2]) await machine.output("ip -6 address flush dev eth0 dynamic");
  const own = await Promise.all([lb1, lb2].map(readIpv6Routing));
  for (const text of own) assert.match(text, new RegExp(`^${GATEWAY}\n2001:db8:40:.::1/48$`));
  const attack = async (): Promise<void> => {
    const frames = [
      ...(await forgeVrrpAdverts(254)),
      ...(await forgeVrrpAdverts(57)),
      forgeRouterAdvertisement(ROUTER),
    ];
    assert.equal((await sendFrames(client, frames, 8)).code, 0);
  };
  const before = await Promise.all([lb1, lb2].map(countMasterTransitions));
  assert.deepEqual(await collectFailedRequests(attack), []);
  assert.deepEqual(await Promise.all([lb1, lb2].map(countMasterTransitions)), before);
  assert.deepEqual(await Promise.all([lb1, lb2].map(readIpv6Routing)), own);
  for (const machine of [lb1, lb2])
    assert.match(await machine.output("nft list chain inet ha_cluster input"), /hoplimit != 255 counter packets [1-9]/);

  // Restore the kernel's defaults, as a real reboot would.
  await lb1.output("for each in /proc/sys/net/ipv6/conf/*/accept_ra; do echo 1 >$each; done");
  lb1.powerOff();
  await lb1.powerOn();
  await until(
    "lb1 to have its addresses",
    () => readIpv6Routing(lb1),
    (text) => text === own[0],
    { seconds: 30 },
  );
  await until(
    "lb1 to finish booting as a backup",
    () => lb1.run("cat /run/ha-cluster/group-VG_1; systemctl is-active multi-user.target"),
    ({ stdout }) => stdout === "BACKUP\nactive\n",
    { seconds: 30 },
  );
  // Existing hosts have no ha-cluster firewall, so the keepalived and kernel settings must be enough.
  for (const machine of [lb1, lb2]) await machine.output("nft delete table inet ha_cluster");
  assert.deepEqual(await collectFailedRequests(attack), []);
  assert.equal(await readIpv6Routing(lb1), own[0]);
});

test("conntrack entries of spoofed SYNs expire quickly, and VRRP adverts are not tracked", async () => {
  const master = (await listHeldVips(lb1, VIPS)).length > 0 ? lb1 : lb2;
  // Restore the firewall, which the previous test deleted.
  await master.output("nft -f /etc/nftables.conf");
  const to = await master.output("cat /sys/class/net/eth0/address");
  const begun = [
    { source: "192.0.2.66", destination: VIPS[0]! },
    { source: "2001:db8:bad::1", destination: VIPS[1]! },
  ].map((ends) => forgeTcpSyn(80, { to, hops: 60, ...ends }));
  assert.equal((await sendFrames(client, begun, 1)).code, 0);
  const tracked = (await master.output("cat /proc/net/nf_conntrack")).split("\n");
  const left = tracked
    .filter((line) => /src=(192\.0\.2\.66|2001:0?db8:0?bad:)/.test(line))
    .map((line) => line.split(/ +/));
  assert.deepEqual(
    left.map(([family, , , , , state]) => [family, state]).sort(),
    [
      ["ipv4", "SYN_RECV"],
      ["ipv6", "SYN_RECV"],
    ],
    tracked.join("\n"),
  );
  for (const line of left) assert.ok(Number(line[4]) <= 10, line.join(" "));
  // Entries of closed connections expire quickly too.
  const port = "40999";
  runSyncOrThrow(
    ...client.wrapCommand("curl", "-gs", "-o", "/dev/null", "--local-port", port, `http://${VIPS[0]!}/`).flat(),
  );
  const over = await until(
    "both sides to close the connection",
    () => master.output(`grep 'TIME_WAIT .*dport=80 .*dport=${port} ' /proc/net/nf_conntrack`),
    Boolean,
    { seconds: 5 },
  );
  assert.ok(Number(over.split(/ +/)[4]) <= 10, over);
  // A tracked advert would reset the timeout of its entry to 600 s.
  await until(
    "VRRP adverts to stop refreshing conntrack entries",
    () => master.output("cat /proc/net/nf_conntrack"),
    (text) => !/unknown +112 (600|599) /.test(text),
    { seconds: 5 },
  );
});

/** Requests the user data as root and as www-data on the master, and from an internal server routed through it. */
async function fetchUserData(): Promise<Record<"root" | "daemon" | "behind", string>> {
  const master = (await listHeldVips(lb1, VIPS)).length > 0 ? lb1 : lb2;
  const ask = "curl -gs --max-time 3 http://169.254.169.254/openstack/latest/user_data";
  const [root, daemon] = await Promise.all(
    [ask, `setpriv --reuid=www-data --clear-groups ${ask}`].map((command) => master.run(command)),
  );
  const behind = await run(["ip", "netns", "exec", `${site.name}-app`, ...ask.split(" ")]);
  return { root: root!.stdout, daemon: daemon!.stdout, behind: behind.stdout };
}
