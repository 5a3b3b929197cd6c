import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/poll";
import { theirHaproxy, theirKeepalived } from "../../support/handwrittenConfigs";
import { Hosts, hostsPlan, INTERNAL_VIP, PASSWORD, VIP } from "../harness/hosts";
import { Client } from "../harness/load-balancers";
import type { Machine } from "../harness/machine";
import { must } from "../harness/shell";
import { Site } from "../harness/site";

const HAND_MADE = { vip: VIP.ipv4, internalVip: INTERNAL_VIP, password: PASSWORD, backends: ["198.51.100.193:8080"] };

/**
 * Makes both backups become master, while neighbors receive only the gratuitous ARPs of lb1, which then yields.
 * Without these rules, that happens in about one of twelve handovers.
 */
const TIE = `table bridge tie {
  chain adverts { type filter hook forward priority 0
    iifname "lb1-*" oifname "lb2-*" ip protocol vrrp drop
    iifname "lb2-0" oifname "lb1-0" ip protocol vrrp numgen inc mod 1000 < 1 drop
    iifname "lb2-1" oifname "lb1-1" ip protocol vrrp numgen inc mod 1000 < 1 drop; }
  chain announcements { type filter hook prerouting priority 0
    iifname "lb2-0" arp saddr ip ${VIP.ipv4} numgen inc mod 1000 < 5 drop; }
}`;

let site: Site;
let client: Client;
let hosts: Hosts;

async function start(machine: Machine): Promise<void> {
  // Disable the second set of gratuitous ARPs, which would end the outage after 5 s.
  const keepalived = `global_defs {\n vrrp_garp_master_delay 0\n}\n${theirKeepalived(HAND_MADE)}`;
  await machine.run("cat >/etc/keepalived/keepalived.conf", keepalived);
  await machine.run("cat >/etc/haproxy/haproxy.cfg", theirHaproxy(HAND_MADE));
  await machine.output("systemctl -q enable --now haproxy keepalived");
}

before(async () => {
  site = Site.open();
  client = Client.on(site);
  hosts = await Hosts.boot(site);
  const [lb1, lb2, lb3] = hosts.all as [Machine, Machine, Machine];
  await start(lb3);
  await hosts.oneHolder(VIP.ipv4, INTERNAL_VIP);
  await Promise.all([lb1, lb2].map(start));
});
after(() => site.close());

test("when two manually configured load balancers take over at once, clients are directed to the winner", async () => {
  await until(
    "the VIP to answer",
    () => client.get(`http://${VIP.ipv4}/`),
    (said) => said === "app1\n",
  );
  must("ip", "netns", "exec", site.switch, "nft", TIE);
  const planned = hostsPlan(false);
  const said = await hosts.push(
    planned,
    planned.loadBalancers.find(({ hostname }) => hostname === "lb3")!,
  );
  assert.equal(await hosts.oneHolder(VIP.ipv4, INTERNAL_VIP), "lb2");
  assert.equal(
    must(...client.inside("ip", "-brief", "neighbour", "show", VIP.ipv4).flat()).match(/(..:){5}../)?.[0],
    await hosts.all[1]!.output("cat /sys/class/net/eth0/address"),
  );
  assert.match(said, /handover: 203\.0\.113\.33 and 203\.0\.113\.34 took over at once/);
});
