import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { parseAdverts } from "../../core/diff/adverts";
import { until } from "../../clients/poll";
import { Traffic } from "../../operations/traffic/traffic";
import { App } from "./harness/app";
import { advert, routerAdvertisement, send, syn } from "./harness/forged";
import {
  Client,
  assertDone,
  assertRefused,
  certificate,
  secretsWith,
  untilDrained,
  untilMaster,
  vips,
} from "./harness/load-balancers";
import type { Machine } from "./harness/machine";
import { RENDERED_APP, RENDERED_VIPS as VIPS, rendered } from "./harness/rendered";
import { must, run } from "./harness/shell";
import { Site } from "./harness/site";

const GATEWAY = "2001:db8:40::94";

let site: Site;
let lb1: Machine, lb2: Machine;
let client: Client;
let app: App;
let metadata: ChildProcess;
const [files1, files2] = rendered();

/** As the release before had them, which believed whoever spoke. */
function former(files: string): string {
  return files
    .replaceAll(/^ +unicast_ttl 255\n/gm, "")
    .replaceAll(" min_ttl 255", "")
    .replaceAll(/^.*(nd-redirect|type redirect|ttl != 255|hoplimit != 255|169\.254|a9fe).*\n/gm, "")
    .replace("nd-neighbor-advert }", "nd-neighbor-advert, nd-router-advert }")
    .replaceAll(/^net\.ipv[46]\.conf\..*\n/gm, "");
}

before(async () => {
  site = Site.open();
  client = Client.on(site);
  must("ip", "-n", `${site.name}-client`, "address", "add", `${GATEWAY}/48`, "dev", "eth0", "nodad");
  // All three: one alone is sent 11 requests at a time, some 60 a second, and the rest would queue.
  app = await App.on(site, RENDERED_APP, "198.51.100.224", "198.51.100.225");
  must("ip", "-n", `${site.name}-app`, "route", "add", "default", "via", VIPS[2]!);
  metadata = await serveMetadata();
  [lb1, lb2] = await Promise.all([
    site.boot("lb1", ["external", "internal"]),
    site.boot("lb2", ["external", "internal"]),
  ]);
  const secrets = secretsWith(await certificate(lb1, "www"));
  for (const [machine, files] of [
    [lb1, files1],
    [lb2, files2],
  ] as const) {
    assertDone(await machine.push("load-balancer", "secrets", secrets));
    assertDone(await machine.push("load-balancer", "files", former(files)));
    await untilMaster(lb1, VIPS);
  }
});
after(() => {
  app.stop();
  metadata.stdin!.end();
  site.close();
});

/** The cloud's, by way of the load balancers' gateway. It ends with its input, which is ours. */
async function serveMetadata(): Promise<ChildProcess> {
  for (const address of ["203.0.113.62/27", "169.254.169.254/32"])
    must("ip", "-n", `${site.name}-client`, "address", "add", address, "dev", "eth0");
  const server = `require("node:http").createServer((_, answer) => answer.end("user data")).listen(80, "169.254.169.254", () => console.log());
    process.stdin.resume().on("end", () => process.exit());`;
  const child = spawn(...client.inside(process.execPath, "-e", server), { stdio: ["pipe", "pipe", "inherit"] });
  await once(child.stdout, "data");
  return child;
}

/** To each load balancer, as if by the other one, that it has the VIPs. */
async function adverts(hops: number): Promise<Buffer[]> {
  const macs = await Promise.all([lb1, lb2].map((machine) => machine.output("cat /sys/class/net/eth0/address")));
  const source = (files: string, name: string): string =>
    new RegExp(`vrrp_instance ${name} [^]*?unicast_src_ip (\\S+)`).exec(files)![1]!;
  return ["EXTERN", "EXTERN6"].flatMap((name) => {
    const said = parseAdverts(files1)[name]!;
    const [one, two] = [source(files1, name), source(files2, name)];
    return [
      advert(said, { to: macs[0]!, hops, source: two, destination: one }),
      advert(said, { to: macs[1]!, hops, source: one, destination: two }),
    ];
  });
}

const ROUTER = { to: "33:33:00:00:00:01", hops: 255, source: "fe80::bad", destination: "ff02::1" };

/** Gateways, then its own addresses. */
function ways(machine: Machine): Promise<string> {
  return machine.output(
    "ip -6 route show default | awk '{ print $3 }'; ip -6 -o address show dev eth0 scope global | awk '!/\\/128/ { print $4 }'",
  );
}

const mastersIn = (machine: Machine): Promise<string> =>
  machine.output("journalctl -q -b -o cat -u keepalived | grep -c 'Entering MASTER STATE' || :");

/**
 * Failed requests while something is done; both families, a new connection for each. Not those before: without the firewall's table,
 * which the last attack is made without, the kernel forgets some connections a moment later.
 */
async function failed(during: () => Promise<void>): Promise<string[]> {
  const running = Traffic.start(
    [`http://${VIPS[0]!}/`, `http://[${VIPS[1]!}]/`].map((url) => ({ url, contains: "served" })),
    { perSecond: 50, timeout: 30_000, via: (...command) => client.inside(...command) },
  );
  const steady = (): Promise<boolean> =>
    until("steady traffic", () => Promise.resolve(running.isSteady(50)), Boolean, { seconds: 60 });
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

test("what strangers send was believed: no VIP was held while forged adverts came, and one router got all replies", async () => {
  const sent = send(client, await adverts(254), 10);
  await until(
    "no load balancer to have a VIP",
    () => Promise.all([lb1, lb2].map((machine) => vips(machine, VIPS))),
    (held) => held.flat().length === 0,
    { seconds: 9 },
  );
  assert.equal((await sent).code, 0);
  await untilMaster(lb1, VIPS);
  assert.equal((await send(client, [routerAdvertisement(ROUTER)], 1)).code, 0);
  for (const machine of [lb1, lb2]) assert.match(await ways(machine), /^fe80::bad$/m);
});

test("whoever has a server on the internal network got the user data of a load balancer, with its keys", async () => {
  assert.deepEqual(await userData(), { root: "user data", daemon: "user data", behind: "user data" });
});

test("a push ends where replies go by such a router and the gateway of the stack file is silent", async () => {
  const silent = "2001:db8:40::95";
  const wrong = files2.replaceAll(GATEWAY, silent);
  assert.notEqual(wrong, files2);
  const gateway = (old: string, now: string) =>
    lb2.output(
      `sed -i 's/ ${old}$/ ${now}/' /etc/ha-cluster/addresses && ip route replace default via ${now} dev eth0`,
    );
  // As it was from the first day on: another one is asked for anyway.
  await gateway(GATEWAY, silent);
  assertRefused(
    await lb2.push("load-balancer", "files", wrong),
    /gateway 2001:db8:40::95 does not answer on eth0.*\n.*fe80::bad(.*\n)+The previous files are back/,
  );
  await gateway(silent, GATEWAY);
  assert.equal(await lb2.output("cat /proc/sys/net/ipv6/conf/eth0/accept_ra"), "1");
});

test("the load balancers learn better one after the other, and no request fails", async () => {
  const before = await mastersIn(lb2);
  const lost = await failed(async () => {
    assertDone(await lb2.push("load-balancer", "files", files2));
    const pushed = Date.now();
    // It hears lb1 by IPv4 alone now, whose IPv6 adverts have 64 hops left.
    await until(
      "more adverts than a backup may miss",
      () => Promise.resolve(Date.now() - pushed),
      (since) => since > 4000,
    );
    assert.deepEqual([await mastersIn(lb2), await vips(lb2, VIPS)], [before, []]);
    assertDone(await lb1.push("load-balancer", "files", files1));
    await untilMaster(lb2, VIPS);
    assert.deepEqual(await vips(lb1, VIPS), []);
    await untilDrained(lb1);
  });
  assert.deepEqual(lost, []);
});

test("the cloud's metadata service answers root alone, and nobody by way of a load balancer", async () => {
  assert.deepEqual(await userData(), { root: "user data", daemon: "", behind: "" });
});

test("forged adverts and routers change nothing any more, nor after a boot", async () => {
  // What a router has given them stays until its lifetime ends.
  for (const machine of [lb1, lb2]) await machine.output("ip -6 address flush dev eth0 dynamic");
  const own = await Promise.all([lb1, lb2].map(ways));
  for (const text of own) assert.match(text, new RegExp(`^${GATEWAY}\n2001:db8:40:.::1/48$`));
  const attack = async (): Promise<void> => {
    const frames = [...(await adverts(254)), ...(await adverts(57)), routerAdvertisement(ROUTER)];
    assert.equal((await send(client, frames, 8)).code, 0);
  };
  const before = await Promise.all([lb1, lb2].map(mastersIn));
  assert.deepEqual(await failed(attack), []);
  assert.deepEqual(await Promise.all([lb1, lb2].map(mastersIn)), before);
  assert.deepEqual(await Promise.all([lb1, lb2].map(ways)), own);
  for (const machine of [lb1, lb2])
    assert.match(await machine.output("nft list chain inet ha_cluster input"), /hoplimit != 255 counter packets [1-9]/);

  // As a kernel has them that has just started.
  await lb1.output("for each in /proc/sys/net/ipv6/conf/*/accept_ra; do echo 1 >$each; done");
  lb1.powerOff();
  await lb1.powerOn();
  await until(
    "lb1 to have its addresses",
    () => ways(lb1),
    (text) => text === own[0],
    { seconds: 30 },
  );
  await until(
    "lb1 to be a backup that serves",
    () => lb1.run("cat /run/ha-cluster/group-VG_1; systemctl is-active multi-user.target"),
    ({ stdout }) => stdout === "BACKUP\nactive\n",
    { seconds: 30 },
  );
  // As on hosts that somebody else built: keepalived and kernel defend themselves.
  for (const machine of [lb1, lb2]) await machine.output("nft delete table inet ha_cluster");
  assert.deepEqual(await failed(attack), []);
  assert.equal(await ways(lb1), own[0]);
});

test("connections that a forged source has begun are soon forgotten, and adverts take no room beside them", async () => {
  const master = (await vips(lb1, VIPS)).length > 0 ? lb1 : lb2;
  // The firewall of the file, which the test before has taken away.
  await master.output("nft -f /etc/nftables.conf");
  const to = await master.output("cat /sys/class/net/eth0/address");
  const begun = [
    { source: "192.0.2.66", destination: VIPS[0]! },
    { source: "2001:db8:bad::1", destination: VIPS[1]! },
  ].map((ends) => syn(80, { to, hops: 60, ...ends }));
  assert.equal((await send(client, begun, 1)).code, 0);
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
  // So are those that are over.
  const port = "40999";
  must(...client.inside("curl", "-gs", "-o", "/dev/null", "--local-port", port, `http://${VIPS[0]!}/`).flat());
  const over = await master.output(`grep 'TIME_WAIT .*dport=80 .*dport=${port} ' /proc/net/nf_conntrack`);
  assert.ok(Number(over.split(/ +/)[4]) <= 10, over);
  // Each advert that is tracked makes its connection last for 600 s again.
  await until(
    "adverts to count for no connection",
    () => master.output("cat /proc/net/nf_conntrack"),
    (text) => !/unknown +112 (600|599) /.test(text),
    { seconds: 5 },
  );
});

/** What each gets who asks for it; the master passes on what comes from behind. */
async function userData(): Promise<Record<"root" | "daemon" | "behind", string>> {
  const master = (await vips(lb1, VIPS)).length > 0 ? lb1 : lb2;
  const ask = "curl -gs --max-time 3 http://169.254.169.254/openstack/latest/user_data";
  const [root, daemon] = await Promise.all(
    [ask, `setpriv --reuid=www-data --clear-groups ${ask}`].map((command) => master.run(command)),
  );
  const behind = await run(["ip", "netns", "exec", `${site.name}-app`, ...ask.split(" ")]);
  return { root: root!.stdout, daemon: daemon!.stdout, behind: behind.stdout };
}
