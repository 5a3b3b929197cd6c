import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../clients/process/poll.ts";
import { renderGatewayLossScripts, renderIpv6RouteLossScripts } from "../../commands/drill/faults/filters.ts";
import { type FaultScripts, renderSystemctlKill } from "../../commands/drill/faults/unit.ts";
import { BalancerTrio, untilCheckFails, withFault } from "./harness/balancerTrio.ts";
import type { Machine } from "./harness/machine.ts";
import { Site } from "./harness/site.ts";

/* The faults that the checker detects within a second. The slower ones are in load-balancers/. */

let site: Site;
let trio: BalancerTrio;

before(async () => {
  site = Site.open();
  trio = await BalancerTrio.boot(site);
});
after(() => {
  trio.stop();
  site.close();
});

const readGatewayMetrics = (machine: Machine): Promise<string> =>
  machine.output(`HERE=/opt/ha-cluster METRICS=/run; print_metric() { echo "$*"; }
    . $HERE/metrics-balancer.sh; print_balancer_health_metrics | grep gateway_reachable`);

const FAULTS: Record<string, FaultScripts> = {
  "loses its IPv4 gateway": renderGatewayLossScripts(),
  "loses its IPv6 default route": renderIpv6RouteLossScripts(),
  "has a hanging HAProxy": {
    injectScript: renderSystemctlKill("STOP", "haproxy"),
    revertScript: renderSystemctlKill("CONT", "haproxy"),
  },
};

for (const [name, fault] of Object.entries(FAULTS))
  test(`service returns after one move if the active load balancer ${name}`, async (t) => {
    const active = await trio.untilSettled();
    await trio.assertTakeoversDuring(1, () =>
      withFault([active], fault, async (startedAt) => {
        await trio.untilServedWithout(active);
        t.diagnostic(`moved after ${Math.round((await trio.listTakeovers()).at(-1)! - startedAt)} ms`);
      }),
    );
  });

test("the VIPs stay if all load balancers lose the gateway and regain it, which the metric shows", async () => {
  const active = await trio.untilSettled();
  await trio.assertTakeoversDuring(0, async () => {
    trio.runOnGateway("sysctl", "-qw", "net.ipv4.icmp_echo_ignore_all=1");
    for (const each of trio.balancers) await untilCheckFails(each, "gateway:external-ipv4");
    await until(
      "the metric to show the loss",
      () => readGatewayMetrics(active),
      (metrics) => metrics === 'gateway_reachable 0 family="ipv4"\ngateway_reachable 1 family="ipv6"',
    );
    await sleep(2000);
    trio.runOnGateway("sysctl", "-qw", "net.ipv4.icmp_echo_ignore_all=0");
    await until(
      "the metric to recover",
      () => readGatewayMetrics(active),
      (metrics) => !metrics.includes(" 0 "),
    );
    await sleep(2000);
  });
  await trio.untilServing();
});
