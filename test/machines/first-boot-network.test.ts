import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import type { Machine } from "./harness/machine.ts";
import { Site } from "./harness/site.ts";

/* Tests the first boot of an internal server. Containers have no udev, so test/cloud/stock-image/ covers the later boots. */

const SCRIPT = readFileSync(join(import.meta.dirname, "../../core/push/on-demand/first-boot-network.sh"), "utf8");

let site: Site;
let server: Machine;

before(async () => {
  site = Site.open();
  server = await site.boot("app1", ["internal"]);
});
after(() => site.close());

/** @param cloudInitSetup shell commands that configure the interface ens3 */
async function runFirstBoot(cloudInitSetup: string): Promise<void> {
  await server.output(`set -e
mac=$(cat /sys/class/net/eth0/address)
ip addr flush eth0; ip link set eth0 down; ip link set eth0 name ens3 mtu 1500
${cloudInitSetup}
set -- 198.51.100.25/25 198.51.100.25/24 198.51.100.129 "$mac" eth0 1400
${SCRIPT}`);
}

async function assertNetworkConfigured(): Promise<void> {
  await until(
    "the default route",
    () => server.output("ip route show default"),
    (routes) => routes.includes("via 198.51.100.129 dev eth0"),
  );
  assert.deepEqual((await server.output("ip -o -4 addr show eth0")).match(/inet \S+/g), ["inet 198.51.100.25/24"]);
  assert.equal(await server.output("cat /sys/class/net/eth0/mtu"), "1400");
}

test("with ifupdown, the interface is renamed even if its MAC address has changed, and ifup restores its MTU", async () => {
  await runFirstBoot(`printf 'auto ens3\\niface ens3 inet static\\n address 198.51.100.25/25\\n' >/etc/network/interfaces.d/50-cloud-init
echo 'source /etc/network/interfaces.d/*' >/etc/network/interfaces
ifup ens3
mac=02:00:00:00:00:99`);
  await assertNetworkConfigured();
  await server.output("ifdown eth0 && ip link set eth0 mtu 1500 && ifup eth0");
  assert.equal(await server.output("cat /sys/class/net/eth0/mtu"), "1400");
});

test("with netplan, systemd-networkd restores the default route, prefix length and MTU when it restarts", async () => {
  await runFirstBoot(`cat >/etc/netplan/50-cloud-init.yaml <<END
network:
  version: 2
  ethernets:
    ens3: { addresses: [198.51.100.25/25] }
END
netplan generate
systemctl restart systemd-networkd`);
  await assertNetworkConfigured();
  await server.output(
    "systemctl stop systemd-networkd.socket systemd-networkd; ip addr flush eth0; ip link set eth0 mtu 1500; systemctl start systemd-networkd",
  );
  await assertNetworkConfigured();
});
