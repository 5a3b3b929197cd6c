import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { replaceOrThrow } from "../harness/bundles.ts";
import { assertDone, assertRefused, bootPair, BALANCER_BUNDLES, untilMaster } from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let lb1: Machine, lb2: Machine;

before(async () => {
  site = Site.open();
  ({ lb1, lb2 } = await bootPair(site));
});
after(() => site.close());

const push = (seconds: number) =>
  lb1.push(
    "load-balancer",
    "files",
    replaceOrThrow(BALANCER_BUNDLES.lb1, "hard-stop-after 10s", `hard-stop-after ${seconds}s`),
  );

/** Makes lb2 drop matching packets from the network. Its local probes are not affected. */
const drop = (what: string) =>
  lb2.output(
    `nft 'table inet mute; flush table inet mute; table inet mute { chain input { type filter hook input priority -5; iifname eth0 ${what} drop; }; }'`,
  );

test("a push is rolled back and names the VIP if the successor does not respond on it after the handover", async () => {
  // keepalived 1.2 drops these packets unless `accept` is set.
  await drop("icmpv6 type nd-neighbor-solicit accept; iifname eth0 ip6 daddr 2001:db8:40::80");
  assertRefused(
    await push(11),
    /the active load balancer has 2001:db8:40::80, but does not respond[^]*The previous files were restored and applied/,
  );
  await untilMaster(lb2);
});

test("a repeated push only warns about the unresponsive VIP, because the rollout may contain the fix", async () => {
  const result = await push(11);
  assertDone(result);
  assert.match(result.stdout, /probe: the active load balancer has 2001:db8:40::80, but does not respond/);
});

test("a port that the active load balancer does not serve yet does not fail the push", async () => {
  await drop("ip daddr 203.0.113.48 tcp dport 80");
  assert.match((await push(12)).stdout, /probe: over the network, 1 of 2 VIPs serve/);
  await lb2.output("nft delete table inet mute");
  assert.match((await push(13)).stdout, /probe: over the network, 2 of 2 VIPs serve/);
});
