import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { renderHandwrittenHaproxy, renderHandwrittenKeepalived } from "../../support/handwrittenConfigs.ts";
import { ExistingHosts, planExistingHosts, INTERNAL_VIP, PASSWORD, VIP } from "../harness/hosts.ts";
import { ExternalClient } from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { runSyncOrThrow } from "../harness/shell.ts";
import { HOST_RELEASE } from "../harness/image.ts";
import { Site } from "../harness/site.ts";

const ORIGINAL_SETTINGS = {
  vip: VIP.ipv4,
  internalVip: INTERNAL_VIP,
  password: PASSWORD,
  backends: ["198.51.100.193:8080"],
};

/**
 * Makes both backups become master, while neighbors receive only the gratuitous ARPs of lb1, which then yields.
 * Without these rules, that happens in about one of twelve handovers.
 */
const FORCE_TIE_RULES = `table bridge tie {
  chain adverts { type filter hook forward priority 0
    iifname "lb1-*" oifname "lb2-*" ip protocol vrrp drop
    iifname "lb2-0" oifname "lb1-0" ip protocol vrrp numgen inc mod 1000 < 1 drop
    iifname "lb2-1" oifname "lb1-1" ip protocol vrrp numgen inc mod 1000 < 1 drop; }
  chain announcements { type filter hook prerouting priority 0
    iifname "lb2-0" arp saddr ip ${VIP.ipv4} numgen inc mod 1000 < 5 drop; }
}`;

let site: Site;
let client: ExternalClient;
let hosts: ExistingHosts;

async function startOriginalDaemons(machine: Machine): Promise<void> {
  // Disable the second set of gratuitous ARPs, which would end the outage after 5 s.
  const keepalived = `global_defs {\n vrrp_garp_master_delay 0\n}\n${renderHandwrittenKeepalived(ORIGINAL_SETTINGS)}`;
  await machine.run("cat >/etc/keepalived/keepalived.conf", keepalived);
  await machine.run("cat >/etc/haproxy/haproxy.cfg", renderHandwrittenHaproxy(ORIGINAL_SETTINGS));
  await machine.output("systemctl -q enable --now haproxy keepalived");
}

before(async () => {
  site = Site.open({ image: HOST_RELEASE });
  client = ExternalClient.create(site);
  hosts = await ExistingHosts.boot(site);
  const [lb1, lb2, lb3] = hosts.all as [Machine, Machine, Machine];
  await startOriginalDaemons(lb3);
  await hosts.waitForSingleHolder(VIP.ipv4, INTERNAL_VIP);
  await Promise.all([lb1, lb2].map(startOriginalDaemons));
});
after(() => site.close());

test("when two manually configured load balancers take over at once, clients are directed to the winner", async () => {
  await until(
    "the VIP to answer",
    () => client.get(`http://${VIP.ipv4}/`),
    (said) => said === "app1\n",
  );
  runSyncOrThrow("ip", "netns", "exec", site.switch, "nft", FORCE_TIE_RULES);
  const planned = planExistingHosts(false);
  const said = await hosts.push(
    planned,
    planned.loadBalancers.find(({ hostname }) => hostname === "lb3")!,
  );
  assert.equal(await hosts.waitForSingleHolder(VIP.ipv4, INTERNAL_VIP), "lb2");
  assert.equal(
    runSyncOrThrow(...client.wrapCommand("ip", "-brief", "neighbour", "show", VIP.ipv4).flat()).match(
      /(..:){5}../,
    )?.[0],
    await hosts.all[1]!.output("cat /sys/class/net/eth0/address"),
  );
  assert.match(said, /handover: 203\.0\.113\.33 and 203\.0\.113\.34 took over at once/);
});
