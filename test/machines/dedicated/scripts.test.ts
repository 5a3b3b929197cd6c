import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import {
  assertDone,
  balancerSecretsBundle,
  generateCertificate,
  listHeldVips,
  untilMaster,
} from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { IPV4_ONLY, renderBalancerBundles } from "../harness/rendered.ts";
import { Site } from "../harness/site.ts";

/* The scripts that only dedicated hosts run, on one load balancer. */

const VIPS = ["203.0.113.48", "198.51.100.200"];
const CONFIRM = "/opt/ha-cluster/confirm-network.sh";
const [files] = renderBalancerBundles(IPV4_ONLY);
let site: Site;
let lb1: Machine;

const waitForToken = (): Promise<string> =>
  until("a network change", () => lb1.output(CONFIRM), Boolean, { seconds: 120 });

before(async () => {
  site = Site.open();
  lb1 = await site.boot("lb1", ["external", "internal"]);
  await lb1.output(
    "ip link set eth1 mtu 1400 && ip addr add 198.51.100.203/26 dev eth1 && /opt/ha-cluster/claim-host.sh",
  );
  assertDone(await lb1.push("load-balancer", "secrets", balancerSecretsBundle(await generateCertificate(lb1, "www"))));
});
after(() => site.close());

test("a network change is rolled back unless its own token confirms it", async () => {
  const push = lb1.push("load-balancer", "files", files);
  await lb1.output(`${CONFIRM} 1${await waitForToken()}`);
  assert.match(await lb1.output("nft list tables"), /ha_cluster/);
  const { code, text } = await push;
  assert.equal(code, 1, text);
  assert.match(text, /no new SSH connection reached[^]*The previous files were restored and applied/);
  assert.doesNotMatch(await lb1.output("nft list tables"), /ha_cluster/);
});

test("a confirmed network change stays, and the host keeps its MTU", async () => {
  const push = lb1.push("load-balancer", "files", files);
  await lb1.output(`${CONFIRM} ${await waitForToken()}`);
  assertDone(await push);
  await lb1.output("ip link set eth1 mtu 1500");
  lb1.powerOff();
  await lb1.powerOn();
  await untilMaster(lb1, VIPS);
  assert.match(await lb1.output("ip link show eth1"), /mtu 1400/);
});

test("a released load balancer has no secrets, and does not take the VIPs at its next boot", async () => {
  const findSecrets = async () =>
    (
      await lb1.run(
        "grep -rlE --exclude=*.sample 'PRIVATE KEY|auth_pass [^$]' /etc/haproxy /etc/keepalived /etc/ha-cluster /var/lib/ha-cluster",
      )
    ).stdout;
  assert.notEqual(await findSecrets(), "");
  await lb1.output("/opt/ha-cluster/release-host.sh");
  assert.deepEqual(await listHeldVips(lb1, VIPS), []);
  assert.equal(await findSecrets(), "");

  lb1.powerOff();
  await lb1.powerOn();
  await lb1.output("systemctl is-system-running --wait; systemctl start keepalived");
  assert.equal(
    (await lb1.run("systemctl is-active keepalived haproxy nftables")).stdout,
    "inactive\ninactive\nactive\n",
  );
});
