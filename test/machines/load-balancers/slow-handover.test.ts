import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { ExistingHosts, planExistingHosts, VIP } from "../harness/hosts.ts";
import { ExternalClient, listHeldVips } from "../harness/load-balancers.ts";
import { runSyncOrThrow } from "../harness/shell.ts";
import { HOST_RELEASE } from "../harness/image.ts";
import { Site } from "../harness/site.ts";

const EXTERNAL = [VIP.ipv4, VIP.ipv6];

let site: Site;
let client: ExternalClient;
let hosts: ExistingHosts;

/** Pushes as if the third load balancer, which is not booted, had keepalived before 2.0. */
function push(planned: Plan, hostname: string): Promise<string> {
  const { syncGroup } = planned.loadBalancers[0]!;
  syncGroup.release = { ...syncGroup.release, preemptsImmediately: false };
  return hosts.push(
    planned,
    planned.loadBalancers.find((each) => each.hostname === hostname)!,
  );
}

const requestBothVips = (): Promise<string[]> =>
  Promise.all([VIP.ipv4, `[${VIP.ipv6}]`].map(async (host) => (await client.get(`http://${host}/`, 5)).slice(0, 3)));

before(async () => {
  site = Site.open({ image: HOST_RELEASE });
  client = ExternalClient.create(site);
  hosts = await ExistingHosts.boot(site, [1, 2]);
  runSyncOrThrow(...client.wrapCommand("ip", "address", "add", "2001:db8:40::1/48", "dev", "eth0", "nodad").flat());
  for (const hostname of ["lb1", "lb2"]) await push(planExistingHosts(true), hostname);
});
after(() => site.close());

test("the old master serves until its successor announces the VIPs, then removes its temporary routes", async () => {
  const name = await hosts.waitForSingleHolder(...EXTERNAL);
  const active = hosts.all.find((each) => each.name === name)!;
  const successor = hosts.all.find((each) => each !== active)!;
  await until("the VIPs to answer", requestBothVips, (said) => said.join() === "app,app");
  // Hide the successor's VIPs, to simulate keepalived 1.2 after it wins the election but before it adds them.
  const atSwitch = (rules: string): string => runSyncOrThrow("ip", "netns", "exec", site.switch, "nft", rules);
  const from = `iifname "${successor.name}-0"`;
  atSwitch(`table bridge late { chain ports { type filter hook prerouting priority 0
    ${from} arp saddr ip ${VIP.ipv4} drop
    ${from} ip6 saddr ${VIP.ipv6} drop; }; }`);
  const pushed = push(planExistingHosts(true, { services: { web: { http: 80, healthCheck: "/?again" } } }), name);
  await until(
    "the VIPs to leave",
    () => listHeldVips(active, EXTERNAL),
    (held) => held.length === 0,
    { seconds: 60 },
  );
  const meanwhile = await requestBothVips();
  atSwitch("delete table bridge late");
  assert.match(await pushed, /probe: over the network, 2 of 2 VIPs serve/);
  assert.deepEqual(meanwhile, ["app", "app"]);
  assert.doesNotMatch(
    await active.output("ip rule; ip -6 rule; ip route show table all; ps -eo args"),
    /(lookup|table) 6804/,
  );
  assert.deepEqual(await requestBothVips(), ["app", "app"]);
});
