import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { RequestLoop, assertPushFails } from "./harness/requestLoop.ts";
import { replaceOrThrow } from "./harness/bundles.ts";
import {
  ExternalClient,
  assertDone,
  bootPair,
  assertRefused,
  generateCertificate,
  BALANCER_BUNDLES,
  balancerSecretsBundle,
  untilDrained,
  untilMaster,
  VIPS,
  listHeldVips,
} from "./harness/load-balancers.ts";
import type { Machine } from "./harness/machine.ts";
import { Site } from "./harness/site.ts";

/* Tests failing pushes while a client sends requests continuously. None of its requests may fail. */
let site: Site;
let lb1: Machine, lb2: Machine;
let client: ExternalClient;

before(async () => {
  site = Site.open();
  client = ExternalClient.create(site);
  ({ lb1, lb2 } = await bootPair(site));
});
after(() => site.close());

const backgroundRequests = new RequestLoop(() => client);

test("a push is rolled back if a listener closes every connection", async () => {
  const mute = replaceOrThrow(
    BALANCER_BUNDLES.lb1,
    "frontend http-in\n",
    "frontend http-in\n    tcp-request connection reject\n",
  );
  await assertPushFails(
    lb1,
    "files",
    mute.replace("first", "second"),
    /203\.0\.113\.48 port 80 \(IPv4, http\): no HTTP answer.*; before the push: 200/,
    /2001:db8:40::80 port 80 \(IPv6, http\)/,
    /previous files were restored and applied/,
  );
});

test("a push is rolled back if it leaves a working service without backend servers", async () => {
  const empty = BALANCER_BUNDLES.lb1.replace(/ {4}http-request return status 200 .*\n/, "    default_backend none\n");
  await assertPushFails(
    lb1,
    "files",
    replaceOrThrow(empty, "frontend http-in\n", "backend none\n\nfrontend http-in\n"),
    /203\.0\.113\.48 port 80 \(IPv4, http\): 503; before the push: 200/,
  );
});

test("a push fails if a listener serves the wrong certificate", async () => {
  const other = replaceOrThrow(
    BALANCER_BUNDLES.lb1,
    "443 transparent ssl crt /etc/haproxy/certs/www.pem",
    "443 transparent ssl crt /etc/ssl/other.pem",
  );
  await lb1.output(`openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 2 -subj /CN=other \
    -keyout /tmp/key -out /tmp/crt 2>/dev/null; cat /tmp/crt /tmp/key >/etc/ssl/other.pem`);
  await assertPushFails(
    lb1,
    "files",
    other,
    /203\.0\.113\.48 port 443 \(IPv4, https\): the certificate served is not the one in \/etc\/haproxy\/certs\/www\.pem/,
  );
});

test("a push fails if an HTTPS listener does not speak TLS", async () => {
  const plain = BALANCER_BUNDLES.lb1.replaceAll(/443 transparent ssl .*/g, "443 transparent");
  await assertPushFails(lb1, "files", plain, /2001:db8:40::80 port 443 \(IPv6, https\): no TLS handshake/);
});

test("a certificate that does not match its key is refused", async () => {
  const [one, other] = await Promise.all([generateCertificate(lb1, "one"), generateCertificate(lb1, "two")]);
  const end = "-----END CERTIFICATE-----\n";
  const mixed = one.slice(0, one.indexOf(end) + end.length) + other.slice(other.indexOf(end) + end.length);
  await assertPushFails(lb1, "secrets", balancerSecretsBundle(mixed), /haproxy rejected.*www\.pem/s);
});

test("a bad haproxy file and a bad keepalived file are refused", async () => {
  await assertPushFails(
    lb1,
    "files",
    replaceOrThrow(BALANCER_BUNDLES.lb1, "mode http", "mode htpp"),
    /haproxy rejected/,
  );
  await assertPushFails(
    lb1,
    "files",
    replaceOrThrow(BALANCER_BUNDLES.lb1, "priority 128", "priorty 128"),
    /Unknown keyword 'priorty'/,
  );
});

/** Mounts a small, nearly full tmpfs over `folder`, with a copy of the folder's content. */
async function fillDisk(folder: string): Promise<void> {
  await lb1.output(`rm -rf /root/kept; cp -a ${folder} /root/kept; mount -t tmpfs -o size=6m,mode=0700 tmpfs ${folder}
    cp -a /root/kept/. ${folder}; dd if=/dev/zero of=${folder}/filler bs=1k count=5000 status=none`);
}

for (const folder of ["/var/lib/ha-cluster", "/etc/haproxy"]) {
  test(`a push is refused with a disk space error if ${folder} is full`, async () => {
    await fillDisk(folder);
    try {
      await assertPushFails(
        lb1,
        "files",
        BALANCER_BUNDLES.lb1.replaceAll("first", "second"),
        /Not enough disk space: .*(.*\n)*.*KiB are left/,
      );
    } finally {
      await lb1.output(`umount -l ${folder}`);
    }
    assertDone(await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1.replaceAll("first", "second")));
    assertDone(await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1));
  });
}

test("a push keeps a maintenance marker that an operator created", async () => {
  await lb1.output("touch /run/ha-cluster/maintenance");
  assertDone(await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1.replaceAll("first", "second")));
  assertDone(await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1));
  assert.equal(await lb1.output("stat -c %s /run/ha-cluster/maintenance"), "0");
  await lb1.output("rm /run/ha-cluster/maintenance");
});

async function bringVipsToLb1(): Promise<void> {
  await lb2.output("touch /run/ha-cluster/maintenance");
  await untilMaster(lb1);
  await lb2.output("rm /run/ha-cluster/maintenance");
}

test("a push keeps a maintenance marker that an operator touched during the push", async () => {
  await bringVipsToLb1();
  const pushing = lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1.replaceAll("first", "second"));
  const mark = "/run/ha-cluster/maintenance";
  await until(
    "the push to create the maintenance marker",
    () => lb1.run(`cat ${mark}`),
    ({ stdout }) => stdout === "set by a push\n",
    { intervalMs: 10 },
  );
  await lb1.output(`touch ${mark}`);
  const result = await pushing;
  assertDone(result);
  assert.match(result.stdout, /keeping .*, because an operator touched it/);
  assertDone(await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1));
  assert.equal(await lb1.output(`stat -c %s ${mark}`), "0");
  await lb1.output(`rm ${mark}`);
});

test("if the rollback also fails, the server stays in maintenance mode until a push succeeds", async () => {
  await bringVipsToLb1();
  const folder = "/run/systemd/system/haproxy.service.d";
  const text = "[Service]\nExecReload=\nExecReload=/bin/false\n";
  await lb1.output(`mkdir ${folder}; printf '${text}' >${folder}/zz.conf; systemctl daemon-reload`);
  try {
    const failed = await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1.replaceAll("first", "second"));
    assertRefused(
      failed,
      /previous files were restored, but this server is still unhealthy(.*\n)*.*keeps the maintenance marker/,
    );
    await untilMaster(lb2);
    assert.equal(await lb1.output("cat /run/ha-cluster/maintenance"), "set by a push");
  } finally {
    await lb1.output(`rm -r ${folder}; systemctl daemon-reload`);
  }
  assertDone(await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1));
  assert.equal(await lb1.output("ls /run/ha-cluster/maintenance /var/lib/ha-cluster/journal 2>/dev/null || :"), "");
});

/** Pushes changed files to lb1 while it holds the VIPs, and powers it off as soon as `ready` returns true. */
async function powerOffDuringPush(ready: () => Promise<boolean>): Promise<void> {
  await bringVipsToLb1();
  // The reload never returns, so the push cannot finish first. The power failure clears /run.
  const folder = "/run/systemd/system/haproxy.service.d";
  const text = "[Service]\nExecReload=/bin/sleep infinity\n";
  await lb1.output(`mkdir ${folder}; printf '${text}' >${folder}/zz.conf; systemctl daemon-reload`);
  const pushing = lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1.replaceAll("first", "half"));
  await until("the push to reach the point for the power failure", ready, Boolean, { seconds: 90, intervalMs: 50 });
  lb1.powerOff();
  assert.notEqual((await pushing).code, 0, "the push finished before the power failure");
}

const hasNewConfig = async (): Promise<boolean> => (await lb1.run("grep -qs half /etc/haproxy/haproxy.cfg")).code === 0;

/** Whether the new files are installed, lb2 holds the VIPs, and lb1 has no client connections left. */
const hasHandedOver = async (): Promise<boolean> => {
  const connections = "ss -Htn state established '( sport = :80 or sport = :443 )'";
  return (
    (await hasNewConfig()) && (await listHeldVips(lb2)).length === VIPS.length && (await lb1.output(connections)) === ""
  );
};

async function assertBootsWithPreviousFiles(): Promise<void> {
  await lb1.powerOn();
  await until(
    "lb1 to be a healthy VRRP backup",
    () => lb1.run("cat /run/ha-cluster/group-VG_1; systemctl is-active ha-cluster-relay nftables haproxy"),
    ({ stdout }) => stdout === "BACKUP\nactive\nactive\nactive\n",
  );
  assert.equal(
    await lb1.output("grep -c half /etc/haproxy/haproxy.cfg || :; ls /var/lib/ha-cluster/journal 2>/dev/null || :"),
    "0",
  );
  assert.match(await lb1.output("journalctl -q -b -o cat -u ha-cluster-recover"), /rolled back an interrupted push/);
  assert.match((await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1)).stdout, /nothing to change/);
  await bringVipsToLb1();
  assert.equal(await client.get("http://203.0.113.48/", 10), "lb1: first");
}

test("after a power failure during a push, following the handover, the server boots with the previous files", async () => {
  await powerOffDuringPush(hasHandedOver);
  await assertBootsWithPreviousFiles();
});

test("a power failure during a push, before the handover, affects clients only until the failover", async () => {
  await powerOffDuringPush(hasNewConfig);
  const cut = Date.now();
  await untilMaster(lb2);
  const taken = Date.now();
  backgroundRequests.allowFailures(({ began, ended }) => ended >= cut && began <= taken);
  await assertBootsWithPreviousFiles();
});

test("a booting load balancer whose networks come up at different times does not disturb the only active one", async () => {
  const hook = "/etc/network/if-pre-up.d/slow";
  await lb2.output(`printf '#!/bin/sh\\n[ $ADDRFAM != inet6 ] || sleep 5\\n' >${hook}; chmod +x ${hook}`);
  const said = (): Promise<string> =>
    lb1.output("journalctl -q -b -o cat -u keepalived | grep -E 'Entering|VRRP_Script.network'");
  const before = await said();
  await untilDrained(lb2);
  await lb1.output("rm -f /run/ha-cluster/last-one");
  lb2.powerOff();
  await until(
    "lb1 to detect that it is the last load balancer",
    () => lb1.run("test -e /run/ha-cluster/last-one"),
    ({ code }) => code === 0,
  );
  await lb2.powerOn();
  await until(
    "lb2's network check to pass",
    () => lb2.run("journalctl -q -b -o cat -u keepalived | grep -F 'VRRP_Script(network) succeeded'"),
    ({ code }) => code === 0,
    { seconds: 60 },
  );
  assert.equal(await said(), before);
  assert.deepEqual(await listHeldVips(lb1), VIPS);
  await lb2.output(`rm ${hook}`);
});
