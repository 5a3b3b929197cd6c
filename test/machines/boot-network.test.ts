import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { replaceOrThrow } from "./harness/bundles.ts";
import {
  assertDone,
  assertRefused,
  generateCertificate,
  BALANCER_BUNDLES,
  balancerSecretsBundle,
  untilMaster,
} from "./harness/load-balancers.ts";
import type { Machine } from "./harness/machine.ts";
import { repackAndPurgeScript } from "./harness/repository.ts";
import { Site } from "./harness/site.ts";

/* Tests a server like Debian's cloud image: netplan and systemd-networkd use DHCP, and ifupdown is not installed. */

const ADDRESS = "203.0.113.33";
const PROVIDER = "203.0.113.62";

let site: Site;
let lb1: Machine;

/** Sets up a DHCP server for lb1, and writes a stub DNS server. */
const DHCP_AND_DNS_SETUP = `cat >/etc/systemd/network/eth0.network <<END
[Match]
Name=eth0
[Network]
Address=${PROVIDER}/27
DHCPServer=yes
[DHCPServer]
EmitDNS=yes
DNS=${PROVIDER}
PoolOffset=1
PoolSize=1
END
systemctl restart systemd-networkd
cat >/run/names.py <<END
import socket
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("${PROVIDER}", 53))
while True:
    question, client = server.recvfrom(512)
    server.sendto(question[:2] + bytes([0x81, 0x80]) + question[4:], client)
END
`;

const DEBIAN_CLOUD_NETWORK_SETUP = `cat >/etc/netplan/50-cloud-init.yaml <<END
network:
  version: 2
  ethernets:
    eth0: { dhcp4: true }
    eth1: { addresses: [198.51.100.193/26] }
END
chmod 600 /etc/netplan/50-cloud-init.yaml
ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
netplan generate
systemctl -q unmask systemd-resolved
systemctl -q enable --now systemd-resolved systemd-networkd
`;

const readEth0Addresses = (): Promise<string> => lb1.output("ip -o -4 addr show dev eth0 scope global");
const readNetworkdStatus = async (): Promise<string> =>
  (await lb1.run("systemctl is-active systemd-networkd; systemctl is-enabled systemd-networkd")).stdout;

/** Waits for the address and the name server. The other output explains a timeout. */
const waitForDhcpLease = () =>
  until(
    "an address and a name server by DHCP",
    () => lb1.run("ip -o -4 addr show eth0; tail -n 2 /run/systemd/resolve/resolv.conf; networkctl status -n 12 eth0"),
    ({ stdout }) => stdout.includes(`${ADDRESS}/27`) && stdout.includes(`nameserver ${PROVIDER}`),
  );

before(async () => {
  site = Site.open();
  const [provider, machine] = await Promise.all([
    site.boot("provider", ["external"]),
    site.boot("lb1", ["external", "internal"]),
  ]);
  lb1 = machine;
  await lb1.output(repackAndPurgeScript("ifupdown"));
  await provider.output(DHCP_AND_DNS_SETUP);
  await until(
    "the provider's address",
    () =>
      provider.run(`ip -o addr show to ${PROVIDER} | grep -q . && systemd-run -q --unit=names python3 /run/names.py`),
    ({ code }) => code === 0,
  );
  await lb1.output(DEBIAN_CLOUD_NETWORK_SETUP);
  await waitForDhcpLease();
  assertDone(await lb1.push("load-balancer", "secrets", balancerSecretsBundle(await generateCertificate(lb1, "www"))));
});
after(() => site.close());

test("a failed first push hands the network back to systemd-networkd", async () => {
  // Add an address that networkd does not manage, as a server in a second subnet has.
  const wide = "198.51.100.222/25";
  await lb1.output(`systemd-run -q --unit=squatter python3 -m http.server 80; ip addr add ${wide} dev eth1`);
  assertRefused(
    await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1),
    /previous files were restored and applied/,
  );
  await lb1.output("systemctl stop squatter");
  assert.equal(await readNetworkdStatus(), "active\nenabled\n");
  assert.equal(await lb1.output("readlink /etc/resolv.conf"), "../run/systemd/resolve/stub-resolv.conf");
  await waitForDhcpLease();
  await lb1.output(`ip addr del ${wide} dev eth1`);
});

test("a push switches from systemd-networkd to ifupdown without ever dropping an address", async () => {
  await lb1.output("systemd-run -q --unit=watch sh -c 'exec ip monitor address >/run/watched'");
  const pushed = await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1);
  assertDone(pushed);
  assert.match(pushed.stdout, /no longer by systemd-networkd/);
  await untilMaster(lb1);
  assert.doesNotMatch(await lb1.output("systemctl stop watch; cat /run/watched"), /^Deleted.* (203|198)/m);
  assert.match(await readEth0Addresses(), /valid_lft forever/);
  assert.match(await readNetworkdStatus(), /^inactive\nmasked/);
  assert.match(await lb1.output("cat /etc/resolv.conf"), new RegExp(`^nameserver ${PROVIDER}$`));
  assert.match((await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1)).stdout, /nothing to change/);
});

test("addresses, name servers and VIPs survive a reboot", async () => {
  lb1.powerOff();
  await lb1.powerOn();
  await untilMaster(lb1);
  assert.match(await readEth0Addresses(), new RegExp(`${ADDRESS}/27`));
  assert.match(await lb1.output("ip route show default"), new RegExp(`via ${PROVIDER}`));
  assert.match(await lb1.output("cat /etc/resolv.conf"), new RegExp(`^nameserver ${PROVIDER}$`));
  assert.match(await readNetworkdStatus(), /^inactive\nmasked/);
});

test("the next push disables a re-enabled systemd-networkd, and the server is still VRRP master", async () => {
  await lb1.output("systemctl unmask systemd-networkd; systemctl enable systemd-networkd");
  assertDone(await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1));
  await untilMaster(lb1);
  assert.match(await readNetworkdStatus(), /^inactive\nmasked/);
});

test("a push restores the name servers after a rolled-back upgrade and a reboot", async () => {
  // Recreate the previous release's state: ifupdown manages the network, but DNS still uses systemd-resolved.
  await lb1.output(
    "sed -i '\\|^/etc/resolv.conf$|d' /var/lib/ha-cluster/owned/files; ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf; systemctl restart systemd-resolved",
  );
  assert.doesNotMatch(await lb1.output("cat /run/systemd/resolve/resolv.conf"), /^nameserver/m);
  assertDone(await lb1.push("load-balancer", "files", BALANCER_BUNDLES.lb1));
  assert.match(await lb1.output("cat /etc/resolv.conf"), new RegExp(`^nameserver ${PROVIDER}$`));
});

test("unresponsive name servers are refused, and working ones take effect immediately", async () => {
  const asking = (server: string): string =>
    replaceOrThrow(
      BALANCER_BUNDLES.lb1,
      "==> end\n",
      `==> /etc/resolv.conf 0644 root:root\nnameserver ${server}\n==> end\n`,
    );
  const refused = await lb1.push("load-balancer", "files", asking("203.0.113.50"));
  assertRefused(refused, /none of the name servers in the stack file responds[^]*203\.0\.113\.50/);
  assertDone(await lb1.push("load-balancer", "files", asking(`${PROVIDER}\nnameserver 203.0.113.50`)));
  assert.match(await lb1.output("cat /etc/resolv.conf"), /203\.0\.113\.50$/);
});
