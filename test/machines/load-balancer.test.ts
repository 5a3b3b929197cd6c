import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { replaceOrThrow, readScripts } from "./harness/bundles.ts";
import {
  ExternalClient,
  VIPS,
  assertDone,
  assertRefused,
  generateCertificate,
  BALANCER_BUNDLES,
  snapshotBalancer,
  balancerSecretsBundle,
  untilMaster,
  listHeldVips,
} from "./harness/load-balancers.ts";
import type { Machine } from "./harness/machine.ts";
import { until } from "../../clients/process/poll.ts";
import { type Scripts, renderScriptInstaller, computeScriptsVersion } from "../../core/push/render/scripts.ts";
import type { ShellResult } from "./harness/shell.ts";
import { Site } from "./harness/site.ts";

let site: Site;
let lb1: Machine, lb2: Machine;
let client: ExternalClient;
let secrets: string;

before(async () => {
  site = Site.open();
  client = ExternalClient.create(site);
  // On lb1, HAProxy already runs with Debian's stock configuration, as after a manual installation.
  [lb1, lb2] = await Promise.all([
    site.boot("lb1", ["external", "internal"], ["haproxy"]),
    site.boot("lb2", ["external", "internal"]),
  ]);
  secrets = balancerSecretsBundle(await generateCertificate(lb1, "www"));
});
after(() => site.close());

test("pushing secrets to a new server installs them without starting any daemon", async () => {
  const results = await Promise.all([lb1, lb2].map((each) => each.push("load-balancer", "secrets", secrets)));
  results.forEach(assertDone);
  assert.equal(
    await lb1.output("stat -c '%a %U' /etc/haproxy/certs /etc/haproxy/certs/www.pem /etc/keepalived/password.conf"),
    "700 root\n600 root\n600 root",
  );
  assert.equal(await lb2.output("systemctl is-active haproxy keepalived || :"), "inactive\ninactive");
});

test("a failed first push leaves the server unchanged and reachable", async () => {
  // Configure the network as cloud-init would.
  await lb2.output("ip addr add 203.0.113.34/27 dev eth0; ip route add default via 203.0.113.62");
  await lb2.output("systemd-run -q --unit=squatter python3 -m http.server -b 0.0.0.0 443");
  await until(
    "another process to occupy port 443",
    async () => (await lb2.output("ss -Hltn")).includes(":443"),
    Boolean,
    {
      seconds: 10,
    },
  );
  const result = await lb2.push("load-balancer", "files", BALANCER_BUNDLES.lb2);
  await lb2.output("systemctl stop squatter");
  assertRefused(result, /Address already in use(.*\n)*The previous files were restored/);
  assert.match(await lb2.output("ip -o addr show eth0"), /203\.0\.113\.34\/27/);
  assert.doesNotMatch(await lb2.output("ip -o addr show"), /2001:db8|198\.51/);
  assert.match(await lb2.output("ip route"), /^default via 203\.0\.113\.62 dev eth0/);
  assert.equal(await lb2.output("systemctl is-active haproxy keepalived || :; nft list tables"), "inactive\ninactive");
  assert.equal(
    await lb2.output("ls /etc/ha-cluster /etc/keepalived/keepalived.conf 2>/dev/null || :"),
    "/etc/ha-cluster:",
  );
});

test("a fresh machine serves after its first push", async () => {
  // To check-network.sh, a peer that answers on only one network is a local fault, which would later cost lb1 the VIPs.
  await lb2.output("ip -4 addr flush dev eth0");
  await lb1.output("echo 'auto eth0' >/etc/network/interfaces.d/50-cloud-init");
  assertDone(await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1));
  await untilMaster(lb1);
  assertDone(await lb2.push("load-balancer", "files", BALANCER_BUNDLES.lb2));
  assert.deepEqual(await listHeldVips(lb2), []);
  assert.equal(await client.get("http://203.0.113.48/"), "lb1: first");
  assert.equal(await client.get("http://[2001:db8:40::80]/"), "lb1: first");
  assert.equal(await client.get("https://203.0.113.48/"), "lb1: first, encrypted");
  // The standby binds the VIP too, without ip_nonlocal_bind.
  assert.match(await lb2.output("ss -Hltn"), /203\.0\.113\.48:80 /);
  assert.equal(await lb2.output("cat /proc/sys/net/ipv4/ip_nonlocal_bind"), "0");
  assert.equal(
    await lb1.output("cat /proc/sys/net/ipv4/ip_forward; ip route show default"),
    "1\ndefault via 203.0.113.62 dev eth0",
  );
  assert.equal(await lb1.output("systemctl is-enabled haproxy keepalived nftables"), "enabled\nenabled\nenabled");
  assert.match(await lb1.output("nft list tables"), /table inet ha_cluster/);
  assert.equal(
    await lb1.output("ls /etc/network/interfaces.d; grep -c disabled /etc/cloud/cloud.cfg.d/99-ha-cluster-network.cfg"),
    "1",
  );
});

test("the same push again changes nothing", async () => {
  const before = await snapshotBalancer(lb1);
  for (const [bundle, text] of [
    ["files", BALANCER_BUNDLES.lb1],
    ["secrets", secrets],
  ] as const) {
    const result = await lb1.push("load-balancer", bundle, text);
    assertDone(result);
    assert.match(result.stdout, /nothing to change/);
  }
  assert.equal(await snapshotBalancer(lb1), before);
});

test("new scripts are installed without disturbing keepalived, and failing scripts are rejected", async () => {
  const scripts = readScripts("load-balancer");
  const bring = (what: Scripts): Promise<ShellResult> =>
    lb1.run(
      `sh -s load-balancer ${computeScriptsVersion(what)}`,
      renderScriptInstaller(what, "/opt/ha-cluster", "/var/lib/ha-cluster"),
    );
  const before = await snapshotBalancer(lb1);
  const next = await bring({ ...scripts, "ask.sh": `${scripts["ask.sh"]!}# new\n` });
  assertDone(next);
  assert.match(
    next.stdout,
    /checks passed: check-haproxy\.sh check-maintenance\.sh check-master\.sh check-network\.sh notify\.sh drop-vips\.sh patch\.sh$/m,
  );
  const { code, stderr } = await bring({ ...scripts, "drop-vips.sh": "#!/bin/sh\nexit 1\n" });
  assert.equal(code, 1);
  assert.match(stderr, /refused, nothing was touched: the new drop-vips\.sh fails on this server/);
  assertDone(await bring(scripts));
  assert.deepEqual(await listHeldVips(lb1), VIPS);
  assert.equal(await snapshotBalancer(lb1), before);
});

test("a new master responds to an unknown IPv6 neighbor before the kernel has a local route for the VIP", async () => {
  const route = "local 2001:db8:40::80 dev eth0 table local proto kernel metric 0";
  await lb1.output(`ip -6 route del ${route}; ip -6 neigh flush to 2001:db8:40::90 dev eth0`);
  try {
    // The timeout is shorter than the one second after which a neighbor solicitation is repeated.
    assert.equal(await client.get("http://[2001:db8:40::80]/", 0.8), "lb1: first");
  } finally {
    await lb1.output(`ip -6 route add ${route}`);
  }
});

test("the relay survives a restart of nftables, and a push restores its deleted rules", async () => {
  const loaded = "nft list table inet ha_cluster_relay";
  await lb1.output("systemctl restart nftables");
  await until(
    "the relay's rules",
    () => lb1.run(loaded),
    ({ code }) => code === 0,
  );
  await lb1.output("nft delete table inet ha_cluster_relay");
  const result = await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1);
  assertDone(result);
  assert.match(result.stdout, /not in effect.*\n.*\/etc\/ha-cluster\/relay\n(.*\n)*.*configuration reapplied/);
  await lb1.output(loaded);
});

test("the master hands over before it changes, and every request is answered", async () => {
  assert.deepEqual(await listHeldVips(lb1), VIPS);
  let stop = false;
  const answers: string[] = [];
  const requests = (async () => {
    while (!stop) answers.push(await client.get("http://203.0.113.48/"));
  })();
  const result = await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1.replaceAll("first", "second"));
  stop = true;
  await requests;
  assertDone(result);
  assert.match(result.stdout, /another load balancer took the VIPs/);
  assert.deepEqual([await listHeldVips(lb1), await listHeldVips(lb2)], [[], VIPS]);
  assert.equal(await lb1.output("ls /run/ha-cluster/maintenance 2>/dev/null || echo gone"), "gone");
  assert.deepEqual(
    answers.filter((answer) => !/^lb[12]: (first|second)$/.test(answer)),
    [],
  );
  assert.ok(answers.includes("lb1: first") && answers.includes("lb2: first"), answers.join());
});

test("the VIPs do not fail back to the load balancer with the higher priority", async () => {
  assert.equal(
    await lb2.output("cat /run/ha-cluster/group-VG_1; ls /run/ha-cluster/master"),
    "MASTER\n/run/ha-cluster/master",
  );
  const result = await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1);
  assertDone(result);
  assert.doesNotMatch(result.stdout, /handover/);
  assert.deepEqual(await listHeldVips(lb2), VIPS);
});

test("a push is rolled back if HAProxy cannot bind a port, even if its time limit ends during the rollback", async () => {
  await lb1.output("systemd-run -q --unit=squatter python3 -m http.server -b 203.0.113.33 8080");
  await until(
    "another process to occupy port 8080",
    async () => (await lb1.output("ss -Hltn")).includes(":8080"),
    Boolean,
    {
      seconds: 10,
    },
  );
  const bad = replaceOrThrow(
    BALANCER_BUNDLES.lb1,
    "    bind 203.0.113.48:80 transparent\n",
    "    bind 203.0.113.48:80 transparent\n    bind 203.0.113.33:8080\n",
  ).replaceAll("first", "never");
  const isInstalled = "grep -qs never /etc/haproxy/haproxy.cfg";
  const timeLimit = `until ${isInstalled}; do :; done; while ${isInstalled}; do :; done; pkill -TERM -f 'bin/[s]h /opt/ha-cluster/push.sh'`;
  const [result] = await Promise.all([lb1.push("load-balancer", "files", bad), lb1.output(timeLimit)]);
  assertRefused(result, /cannot bind socket \(Address already in use\) for \[203\.0\.113\.33:8080\]/);
  assert.match(result.stderr, /previous files were restored and applied/);
  assert.equal(await lb1.output("grep -c never /etc/haproxy/haproxy.cfg || :"), "0");
  assert.match((await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1)).stdout, /nothing to change/);
  await lb1.output("systemctl stop squatter");
});

test("a frozen HAProxy fails its check, and the VIPs move", async () => {
  assert.deepEqual(await listHeldVips(lb2), VIPS);
  const haproxy = await lb2.output("pgrep -x haproxy | tr '\\n' ' '");
  await lb2.output(`/opt/ha-cluster/check-haproxy.sh && kill -STOP ${haproxy}`);
  assert.equal((await lb2.run("timeout 2 /opt/ha-cluster/check-haproxy.sh")).code, 1);
  await untilMaster(lb1);
  assert.equal(await client.get("http://203.0.113.48/"), "lb1: first");
  await lb2.output(`kill -CONT ${haproxy} && /opt/ha-cluster/check-haproxy.sh`);
});

test("a killed keepalived leaves no VIP behind", async () => {
  assert.deepEqual(await listHeldVips(lb1), VIPS);
  // Hold up the restart, which removes the VIPs too.
  const folder = "/run/systemd/system/keepalived.service.d";
  const hold = `[Service]\nExecStartPre=/bin/sh -c "while [ -e ${folder} ]; do sleep 0.1; done"\n`;
  await lb1.output(`mkdir ${folder}; printf '${hold}' >${folder}/00.conf; systemctl daemon-reload`);
  // Kill all processes at once, because the parent would otherwise clean up after its child.
  await lb1.output("systemctl kill -s KILL keepalived");
  await until("lb1 has let go of the VIPs", async () => (await listHeldVips(lb1)).length === 0, Boolean, {
    seconds: 5,
  });
  await untilMaster(lb2);
  await lb1.output(`rm -r ${folder}; systemctl daemon-reload`);
  await until(
    "keepalived is back on lb1",
    async () => (await lb1.run("cat /run/ha-cluster/group-VG_1")).stdout === "BACKUP\n",
    Boolean,
    { seconds: 10 },
  );
  assert.deepEqual(await listHeldVips(lb2), VIPS);
});

test("adding or removing an IP address takes effect immediately", async () => {
  const more = replaceOrThrow(
    BALANCER_BUNDLES.lb1,
    "eth1 198",
    "eth0 203.0.113.35/27 -\neth0 2001:db8:40::67/64 -\neth1 198",
  );
  assertDone(await lb1.push("load-balancer", "files", more));
  assert.match(await lb1.output("ip -o addr show dev eth0"), /203\.0\.113\.35\/27(.*\n)*.*2001:db8:40::67\/64/);
  assertDone(await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1));
  assert.doesNotMatch(await lb1.output("ip -o addr show dev eth0"), /67\//);
  assert.match(
    await lb1.output("ip route; ip -6 route"),
    /default via 203\.0\.113\.62 (.*\n)*default via 2001:db8:40::94 /,
  );
});

test("two concurrent pushes run one after the other", async () => {
  const [one, other] = await Promise.all(
    ["one", "other"].map((text) => lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1.replaceAll("first", text))),
  );
  assertDone(one!);
  assertDone(other!);
  assert.match(
    await lb1.output("grep -o ': one.*\\|: other.*' /etc/haproxy/haproxy.cfg"),
    /^(: (one|other))".*\n\1, encrypted"$/,
  );
});

test("a push completes even if its SSH connection drops", async () => {
  const text = BALANCER_BUNDLES.lb1.replaceAll("first", "alone");
  // The pipe has no reader, so every write of the push fails.
  await lb1.run("/opt/ha-cluster/push.sh load-balancer files 2>&1 | :", text);
  await until(
    "the push has ended",
    async () => (await lb1.run("flock -n /var/lib/ha-cluster/lock true")).code === 0,
    Boolean,
    { seconds: 30 },
  );
  assert.match((await lb1.push("load-balancer", "files", text)).stdout, /nothing to change/);
});

/** Pushes `text` to lb1, and sends `signal` to the push as soon as haproxy.cfg has changed. */
async function interruptedPush(text: string, signal: string): Promise<ShellResult> {
  const mark = /"lb1: (\w+)"/.exec(text)![1]!;
  const killer = `while ! grep -qs ${mark} /etc/haproxy/haproxy.cfg; do :; done; kill -${signal} $(pgrep -o -f 'bin/[s]h /opt/ha-cluster/push.sh')`;
  const [result] = await Promise.all([lb1.push("load-balancer", "files", text), lb1.output(killer)]);
  assert.notEqual(result.code, 0);
  return result;
}

test("a push rolls back on SIGTERM", async () => {
  const before = await lb1.output("cat /etc/haproxy/haproxy.cfg");
  const result = await interruptedPush(BALANCER_BUNDLES.lb1.replaceAll("first", "stopped"), "TERM");
  assert.match(
    result.stderr,
    /interrupted by its time limit or a signal(.*\n)*The previous files were restored and applied/,
  );
  assert.equal(await lb1.output("cat /etc/haproxy/haproxy.cfg"), before);
});

test("a killed push is rolled back by the next push, which then succeeds", async () => {
  await interruptedPush(
    replaceOrThrow(BALANCER_BUNDLES.lb1.replaceAll("first", "killed"), "eth1 198", "eth0 203.0.113.35/27 -\neth1 198"),
    "KILL",
  );
  await lb1.output("test -s /var/lib/ha-cluster/journal");

  assertDone(await lb1.push("load-balancer", "secrets", secrets));
  assert.equal(await lb1.output("ls -d /var/lib/ha-cluster/journal 2>/dev/null || :"), "");
  // The next push has different content. Neither the text nor the address of the killed push may remain.
  const result = await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1.replaceAll("first", "fourth"));
  assertDone(result);
  assert.match(result.stdout, /earlier push was interrupted/);
  assert.doesNotMatch(await lb1.output("ip -o addr show; cat /etc/haproxy/haproxy.cfg"), /203\.0\.113\.35|killed/);
  assert.equal(
    await lb1.output("ls -d /var/lib/ha-cluster/journal /var/lib/ha-cluster/interrupted 2>/dev/null || :"),
    "",
  );
});
