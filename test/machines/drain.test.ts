import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { after, before, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { SlowAppServer } from "./harness/app.ts";
import { replaceOrThrow } from "./harness/bundles.ts";
import {
  ExternalClient,
  assertDone,
  generateCertificate,
  balancerSecretsBundle,
  untilDrained,
  untilElected,
  untilMaster as untilMasterOf,
  listHeldVips,
} from "./harness/load-balancers.ts";
import { countReconnectsDuring } from "./harness/keepAliveClients.ts";
import type { Machine } from "./harness/machine.ts";
import { RENDERED_APP_ADDRESS, RENDERED_VIPS, renderBalancerBundles } from "./harness/rendered.ts";
import type { ShellResult } from "./harness/shell.ts";
import { Site } from "./harness/site.ts";
import { Upload } from "./harness/upload.ts";

const URLS = ["http://203.0.113.48", "http://[2001:db8:40:67bb::1]"];
const MEGABYTES = 8;

/** Unlike ha-cluster's runtimes, the stub application closes a connection to `/once` when HAProxy reuses it. */
const WITHOUT_REUSE = {
  services: {
    web: { http: 80, https: 443, certificate: "www", servers: "app", healthCheck: "/healthz", httpReuse: "never" },
  },
};

let site: Site;
let lb1: Machine, lb2: Machine, lb3: Machine;
let client: ExternalClient;
let app: SlowAppServer;

before(async () => {
  site = Site.open();
  client = ExternalClient.create(site);
  app = await SlowAppServer.start(site, RENDERED_APP_ADDRESS);
  const names = ["lb1", "lb2", "lb3"];
  [lb1, lb2, lb3] = (await Promise.all(names.map((name) => site.boot(name, ["external", "internal"])))) as [
    Machine,
    Machine,
    Machine,
  ];
  // Use the MTU of a cloud's overlay network, so that relayed packets exceed it.
  for (const machine of [lb1, lb2, lb3]) await machine.output("ip link set eth1 mtu 1450");
  const secrets = balancerSecretsBundle(await generateCertificate(lb1, "www"));
  const bundles = renderBalancerBundles(WITHOUT_REUSE);
  const push = async (machine: Machine, files: string): Promise<void> => {
    assertDone(await machine.push("load-balancer", "secrets", secrets));
    assertDone(await machine.push("load-balancer", "files", files));
  };
  // The first load balancer to start takes the VIPs and keeps them.
  await push(lb1, bundles[0]);
  await untilMaster(lb1);
  await Promise.all([push(lb2, bundles[1]), push(lb3, bundles[2])]);
  await untilServed();
});
after(() => {
  app.stop();
  site.close();
});

function untilMaster(machine: Machine): Promise<void> {
  return untilMasterOf(machine, RENDERED_VIPS);
}

/** Waits until both IP families are served, and asserts that each VIP has exactly one holder. */
async function untilServed(): Promise<void> {
  for (const url of URLS) {
    await until(
      `${url} is served`,
      () => client.get(`${url}/`),
      (body) => body === "served",
      { seconds: 60 },
    );
  }
  const held = await Promise.all([lb1, lb2, lb3].map((machine) => listHeldVips(machine, RENDERED_VIPS)));
  assert.deepEqual(held.flat().sort(), [...RENDERED_VIPS].sort());
}

/** Returns how many packets the load balancer has sent through the relay. */
async function countRelayedPackets(machine: Machine): Promise<number> {
  return Number(await machine.output("cat /sys/class/net/ha-relay/statistics/tx_packets"));
}

async function findVipHolder(): Promise<Machine | undefined> {
  const machines = [lb1, lb2, lb3];
  const held = await Promise.all(machines.map((machine) => listHeldVips(machine, RENDERED_VIPS)));
  return machines.find((_, index) => held[index]!.length === RENDERED_VIPS.length);
}

/** Hands over the VIPs and returns their new holder, which may be either of the other load balancers. */
async function handOver(from: Machine): Promise<Machine> {
  await from.output("touch /run/ha-cluster/maintenance");
  return untilElected(
    [lb1, lb2, lb3].filter((each) => each !== from),
    RENDERED_VIPS,
  );
}

async function untilRelays(machine: Machine, packets: number): Promise<void> {
  const before = await countRelayedPackets(machine);
  await until(
    `${machine.name} relays ${packets} packets`,
    () => countRelayedPackets(machine),
    (count) => count >= before + packets,
    { seconds: 60 },
  );
}

/** Waits for the drain to finish, then removes the maintenance marker. */
async function endMaintenance(machine: Machine): Promise<void> {
  await untilDrained(machine);
  await machine.output("rm /run/ha-cluster/maintenance");
}

/** Asserts that a held download has all its numbered lines and its end marker. */
function assertDownloadComplete(text: string): void {
  const lines = text.trimEnd().split("\n");
  assert.equal(lines.pop(), "end");
  assert.deepEqual(
    lines,
    lines.map((_, index) => `${index + 1}`),
  );
}

/** Starts a download per IP family through `machine`. The returned function asserts that both complete intact. */
async function startHeldDownloads(machine: Machine): Promise<() => Promise<void>> {
  const bodies = URLS.map((url) => client.get(`${url}/held`, 300));
  await until(
    `${machine.name} serves the downloads`,
    () => machine.output("ss -Htn state established 'sport = :80'"),
    (shown) => shown.split("\n").filter((line) => line.includes("203.0.113.48") || line.includes("67bb")).length >= 2,
  );
  return async () => (await Promise.all(bodies)).forEach(assertDownloadComplete);
}

test("a client's keep-alive connection survives when the application closes its own between requests", async () => {
  assert.deepEqual(await countReconnectsDuring(client, URLS, "/once", () => Promise.resolve()), [0, 0]);
});

test("a keep-alive connection closes cleanly and reconnects once, after a manual handover or a push", async () => {
  const operators = await countReconnectsDuring(client, URLS, "/", async () => {
    const drains = (await findVipHolder())!;
    await handOver(drains);
    // If the connections stayed on this load balancer, the drain would last for minutes.
    await untilDrained(drains);
    await endMaintenance(drains);
  });
  assert.deepEqual(operators, [1, 1]);
  const pushed = await countReconnectsDuring(client, URLS, "/", async () => {
    const drains = (await findVipHolder())!;
    const files = renderBalancerBundles(WITHOUT_REUSE)[[lb1, lb2, lb3].indexOf(drains)]!;
    const result = await drains.push("load-balancer", "files", replaceOrThrow(files, "weight 50", "weight 49"));
    assertDone(result);
    assert.match(result.stdout, /another load balancer took the VIPs/);
    await untilDrained(drains);
  });
  assert.deepEqual(pushed, [1, 1]);
  await untilServed();
});

test("the drain does not wait for a finished connection that the client leaves half-open", async () => {
  const drains = (await findVipHolder())!;
  const script = `
    const socket = require("node:net").connect({ host: "203.0.113.48", port: 80, allowHalfOpen: true });
    socket.write("GET / HTTP/1.1\\r\\nHost: x\\r\\nConnection: close\\r\\n\\r\\n");
    socket.resume();
    process.stdin.on("end", () => process.exit()).resume();`;
  const [file, args] = client.wrapCommand(process.execPath, "-e", script);
  const child = spawn(file, args, { stdio: ["pipe", "inherit", "inherit"] });
  try {
    const halves = (): Promise<string> => drains.output("ss -Htn state fin-wait-2 src 203.0.113.48");
    await until("haproxy has closed its end", halves, (shown) => shown !== "");
    await handOver(drains);
    await untilDrained(drains);
    assert.notEqual(await halves(), "", "the half-open connection must outlast the drain");
  } finally {
    child.stdin.end();
  }
  await endMaintenance(drains);
  await untilServed();
});

test("an upload in progress survives a handover intact", async () => {
  const drains = (await findVipHolder())!;
  const uploads = URLS.map((url) => Upload.start(client, `${url}/upload`, MEGABYTES));
  await until(
    `both uploads reach ${drains.name}`,
    () => drains.output("ss -Htn state established 'sport = :80'"),
    (shown) => shown.includes("203.0.113.48") && shown.includes("67bb"),
  );
  await untilRelays(await handOver(drains), 1000);
  for (const upload of uploads) {
    const { sent, received } = await upload.finish();
    assert.equal(received, sent);
    assert.ok(Number(sent.split(" ")[0]) >= MEGABYTES * 1024 * 1024, sent);
  }
  await endMaintenance(drains);
  await untilServed();
});

test("restarting HAProxy during a drain waits for its connections to close", async () => {
  const drains = (await findVipHolder())!;
  const whole = await startHeldDownloads(drains);
  const relays = await handOver(drains);
  // systemd skips ExecStop if it stops a unit that is still reloading.
  await until(
    "HAProxy to reload while its old worker serves the downloads",
    () => drains.output("systemctl is-active haproxy; pgrep -c -P $(systemctl show -p MainPID --value haproxy)"),
    (shown) => shown === "active\n2",
  );
  const pid = await drains.output("systemctl show -p MainPID --value haproxy");
  const restarted = drains.run("systemctl restart haproxy");
  await until(
    "the restart to block in ExecStop",
    () => drains.output("systemctl show -p SubState,ControlPID haproxy"),
    (shown) => /SubState=stop\b/.test(shown) && !shown.includes("ControlPID=0"),
  );
  await untilRelays(relays, 20);
  assert.equal(await client.get(`${URLS[0]}/release`), "released");
  await whole();
  assert.equal((await restarted).code, 0);
  assert.notEqual(await drains.output("systemctl show -p MainPID --value haproxy"), pid);
  await endMaintenance(drains);
  await untilServed();
});

test("two load balancers can drain at once, and each completes its own downloads", async () => {
  const one = (await findVipHolder())!;
  const first = await startHeldDownloads(one);
  const other = await handOver(one);
  const second = await startHeldDownloads(other);
  const last = await handOver(other);
  assert.equal(
    await Promise.all([one, other].map((machine) => machine.output("systemctl is-active ha-cluster-drain"))).then(
      String,
    ),
    "active,active",
  );
  await untilRelays(last, 100);
  assert.equal(await client.get(`${URLS[1]}/release`), "released");
  await first();
  await second();
  await endMaintenance(one);
  await endMaintenance(other);
  await untilServed();
});

test("decommissioning hands over the VIPs, is undone by the next push, and is refused on the last load balancer", async () => {
  const goes = (await findVipHolder())!;
  const others = [lb1, lb2, lb3].filter((machine) => machine !== goes);
  const decommission = (machine: Machine): Promise<ShellResult> =>
    machine.run("/opt/ha-cluster/farewell.sh load-balancer");
  let said: ShellResult;
  const renewed = await countReconnectsDuring(client, URLS, "/", async () => {
    said = await decommission(goes);
  });
  assert.deepEqual(renewed, [1, 1]);
  assert.equal(said!.code, 0, said!.text);
  assert.doesNotMatch(said!.stdout, /connections still open/);
  assert.match(said!.stdout, /another load balancer took the VIPs.*out of service and safe to stop/s);
  assert.equal(await goes.output("systemctl is-active keepalived || :"), "inactive");
  await untilServed();

  const stays = (await findVipHolder())!;
  const third = others.find((machine) => machine !== stays)!;
  await third.output("systemctl stop keepalived");
  const refused = await decommission(stays);
  assert.notEqual(refused.code, 0);
  assert.match(refused.stderr, /no other load balancer took the VIPs, so this one stays/);
  await untilServed();
  assert.equal(await findVipHolder(), stays);

  await third.output("systemctl start keepalived");
  const bundles = renderBalancerBundles(WITHOUT_REUSE);
  const back = await goes.push("load-balancer", "files", bundles[[lb1, lb2, lb3].indexOf(goes)]!);
  assertDone(back);
  assert.match(back.stdout, /configuration reapplied/);
  assert.equal(
    await goes.output("systemctl is-active keepalived; ls /run/ha-cluster/maintenance 2>&1 || :"),
    "active\nls: cannot access '/run/ha-cluster/maintenance': No such file or directory",
  );
  await untilServed();
});
