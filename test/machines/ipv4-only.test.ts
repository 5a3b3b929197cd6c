import assert from "node:assert/strict";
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
  untilMaster,
  listHeldVips,
} from "./harness/load-balancers.ts";
import type { Machine } from "./harness/machine.ts";
import { IPV4_ONLY, RENDERED_APP_ADDRESS, renderBalancerBundles, renderTransitionBundles } from "./harness/rendered.ts";
import { Site } from "./harness/site.ts";

const URL = "http://203.0.113.48";
const VIPS = ["203.0.113.48", "198.51.100.200"];

let site: Site;
let lb1: Machine, lb2: Machine;
let client: ExternalClient;
let app: SlowAppServer;
const [files1, files2] = renderBalancerBundles(IPV4_ONLY);

before(async () => {
  site = Site.open();
  client = ExternalClient.create(site);
  app = await SlowAppServer.start(site, RENDERED_APP_ADDRESS);
  [lb1, lb2] = await Promise.all([
    site.boot("lb1", ["external", "internal"]),
    site.boot("lb2", ["external", "internal"]),
  ]);
});
after(() => {
  app.stop();
  site.close();
});

async function untilServed(): Promise<void> {
  await until(
    `${URL} is served`,
    () => client.get(`${URL}/`),
    (body) => body === "served",
    { seconds: 60 },
  );
}

test("an IPv4-only cluster serves after its first push", async () => {
  const secrets = balancerSecretsBundle(await generateCertificate(lb1, "www"));
  for (const [machine, files] of [
    [lb1, files1],
    [lb2, files2],
  ] as const) {
    assertDone(await machine.push("load-balancer", "secrets", secrets));
    assertDone(await machine.push("load-balancer", "files", files));
    await untilMaster(lb1, VIPS);
  }
  await untilServed();
  assert.equal(
    await lb1.output("ip -6 -o addr show scope global; ip -6 rule show pref 6801; ip -6 rule show pref 6802"),
    "",
  );
  assert.doesNotMatch(await lb1.output("nft list tables"), /ip6/);
});

test("a push hands over the VIPs of an IPv4-only cluster without breaking a download", async () => {
  const body = client.get(`${URL}/held`, 300);
  await until(
    "lb1 serves the download",
    () => lb1.output("ss -Htn state established src 203.0.113.48"),
    (shown) => shown !== "",
  );
  const result = await lb1.push("load-balancer", "files", replaceOrThrow(files1, "retries 3", "retries 2"));
  assertDone(result);
  assert.match(result.stdout, /another load balancer took the VIPs/);
  assert.deepEqual(await listHeldVips(lb1, VIPS), []);
  await untilMaster(lb2, VIPS);
  assert.equal(await client.get(`${URL}/release`), "released");
  const lines = (await body).trimEnd().split("\n");
  assert.deepEqual(lines, [...lines.slice(0, -1).map((_, index) => `${index + 1}`), "end"]);
  await untilDrained(lb1);
  assert.ok(Number(await lb2.output("cat /sys/class/net/ha-relay/statistics/tx_packets")) > 0);
  await untilServed();
});

test("switching VRRP from unicast to multicast never produces two masters", async () => {
  const multicast = { ...IPV4_ONLY, vrrp: { transport: "multicast" } };
  const becameMaster = (machine: Machine): Promise<string> =>
    machine.output("journalctl -q -b -o cat -u keepalived | grep -c '(EXTERN) Entering MASTER STATE' || :");
  let [active, backup] = [lb2, lb1];
  for (const bundles of [renderTransitionBundles(IPV4_ONLY, multicast), renderBalancerBundles(multicast)]) {
    const own = (machine: Machine): string => bundles[machine === lb1 ? 0 : 1];
    const counted = await becameMaster(backup);
    assertDone(await backup.push("load-balancer", "files", own(backup)));
    const pushed = Date.now();
    await until(
      `the master-down interval of ${backup.name} to pass`,
      () => Promise.resolve(Date.now() - pushed),
      (since) => since > 3000,
    );
    assert.equal(await becameMaster(backup), counted, `${backup.name} must still accept the adverts of ${active.name}`);
    assertDone(await active.push("load-balancer", "files", own(active)));
    [active, backup] = [backup, active];
    await untilMaster(active, VIPS);
    await untilDrained(backup);
  }
  await untilServed();
});

test("rotating the VRRP password never produces two masters", async () => {
  const version2 = renderBalancerBundles({ ...IPV4_ONLY, vrrp: { advertInterval: 1 } });
  const becameMaster = (machine: Machine): Promise<string> =>
    machine.output("journalctl -q -b -o cat -u keepalived | grep -c '(EXTERN) Entering MASTER STATE' || :");
  const [active, backup] = (await listHeldVips(lb1, VIPS)).length > 0 ? [lb1, lb2] : [lb2, lb1];
  const pem = await generateCertificate(lb1, "other");
  for (const machine of [backup, active])
    assertDone(await machine.push("load-balancer", "files", version2[machine === lb1 ? 0 : 1]));
  await untilMaster(backup, VIPS);
  await untilDrained(active);
  assert.match(await backup.output("cat /etc/keepalived/keepalived.conf"), /version 2\n[^]*include \S+password.conf/);

  const counted = await becameMaster(active);
  const secrets = replaceOrThrow(balancerSecretsBundle(pem), "s3cr3tPW", "an0therP");
  assertDone(await active.push("load-balancer", "secrets", secrets));
  const pushed = Date.now();
  await until(
    `the master-down interval of ${active.name} to pass`,
    () => Promise.resolve(Date.now() - pushed),
    (since) => since > 5000,
  );
  assert.equal(await becameMaster(active), counted, `${active.name} must still accept the adverts of ${backup.name}`);
  assertDone(await backup.push("load-balancer", "secrets", secrets));
  await untilMaster(active, VIPS);
  assert.deepEqual(await listHeldVips(backup, VIPS), []);
  await untilServed();
});
