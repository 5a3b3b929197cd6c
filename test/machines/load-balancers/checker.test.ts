import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../clients/process/poll.ts";
import {
  renderAddressBlockScripts,
  renderLargePacketLossScripts,
  renderMacBlockScripts,
  renderPacketLossScripts,
  renderPortBlockScripts,
} from "../../../commands/drill/faults/filters.ts";
import { type FaultScripts, renderSystemctlKill } from "../../../commands/drill/faults/unit.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderLoadBalancerFiles } from "../../../core/tiers/balancer/render/balancerFiles.ts";
import { specOf, stackOnExistingHosts } from "../../support/specs.ts";
import { assertDone } from "../harness/load-balancers.ts";
import { BalancerTrio, untilCheckFails, withFault } from "../harness/balancerTrio.ts";
import type { Machine } from "../harness/machine.ts";
import { RENDERED_APP_ADDRESS, RENDERED_VIPS, renderBalancerBundles, testNetworkSpec } from "../harness/rendered.ts";
import { runSyncOrThrow } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let trio: BalancerTrio;

before(async () => {
  site = Site.open({ cloud: true });
  trio = await BalancerTrio.boot(site);
});
after(() => {
  trio.stop();
  site.close();
});

const addressOf = (machine: Machine, network: string): Promise<string> =>
  machine.output(`awk '$1 == "${network}" { print $2 }' /etc/ha-cluster/networks`);

describe("one move restores the service", () => {
  const faults: Record<string, (active: Machine) => FaultScripts | Promise<FaultScripts>> = {
    "no application server is reachable": () => renderAddressBlockScripts([RENDERED_APP_ADDRESS]),
    "a firewall drops the service ports": async (active) =>
      renderPortBlockScripts(await addressOf(active, "external-ipv4")),
    "the external interface loses packets": async (active) =>
      renderPacketLossScripts(await addressOf(active, "external-ipv4")),
    "the internal interface loses packets": async (active) =>
      renderPacketLossScripts(await addressOf(active, "internal")),
    "the external interface drops large packets": async (active) =>
      renderLargePacketLossScripts(await addressOf(active, "external-ipv4")),
    "the internal interface drops large packets": async (active) =>
      renderLargePacketLossScripts(await addressOf(active, "internal")),
  };
  for (const [name, renderFault] of Object.entries(faults))
    test(name, async (t) => {
      const active = await trio.untilSettled();
      const fault = await renderFault(active);
      await trio.assertTakeoversDuring(1, () =>
        withFault([active], fault, async (startedAt) => {
          await trio.untilServedWithout(active);
          t.diagnostic(`moved after ${Math.round((await trio.listTakeovers()).at(-1)! - startedAt)} ms`);
          await sleep(5000);
        }),
      );
    });
});

describe("the VIPs stay", () => {
  test("while all backends are down, and when they return", async () => {
    await trio.untilSettled();
    const setLink = (state: string): string =>
      runSyncOrThrow("ip", "-n", `${site.name}-app`, "link", "set", "eth0", state);
    await trio.assertTakeoversDuring(0, async () => {
      setLink("down");
      for (const each of trio.balancers) await untilCheckFails(each, "backend:web");
      setLink("up");
      await trio.untilServing();
      await trio.untilSettled();
    });
  });

  test("through reloads of HAProxy", async () => {
    const active = await trio.untilSettled();
    await trio.assertTakeoversDuring(0, () =>
      active.output("for _ in 1 2 3 4 5; do systemctl reload haproxy; sleep 1; done"),
    );
  });

  test("if the active checker hangs or dies, and systemd replaces it", async () => {
    const active = await trio.untilSettled();
    const readPid = (): Promise<string> => active.output("systemctl show -p MainPID --value ha-cluster-checker");
    await trio.assertTakeoversDuring(0, async () => {
      for (const signal of ["STOP", "KILL"]) {
        const pid = await readPid();
        await active.output(renderSystemctlKill(signal, "ha-cluster-checker"));
        await until("a new checker", readPid, (now) => now !== pid && now !== "0", { seconds: 60, intervalMs: 1000 });
      }
      await sleep(3000);
    });
  });
});

describe("a partition that leaves both sides their gateway", () => {
  const listMacs = async (machines: Machine[]): Promise<string[]> =>
    (await Promise.all(machines.map((each) => each.output("cat /sys/class/net/eth?/address")))).join("\n").split("\n");

  /** Separates the active load balancer from the others and, unless `keepsBackend`, from the application server. */
  async function withPartition(
    keepsBackend: boolean,
    action: (isolated: Machine, others: Machine[]) => Promise<void>,
  ): Promise<void> {
    const active = await trio.untilSettled();
    const others = trio.balancers.filter((each) => each !== active);
    const app = runSyncOrThrow("ip", "netns", "exec", `${site.name}-app`, "cat", "/sys/class/net/eth0/address").trim();
    const [own, theirs] = [await listMacs([active]), await listMacs(others)];
    await withFault([active], renderMacBlockScripts([...theirs, ...(keepsBackend ? [] : [app])]), () =>
      withFault(others, renderMacBlockScripts(own), () => action(active, others)),
    );
  }

  async function assertWithdraws(isolated: Machine): Promise<void> {
    await trio.untilServedWithout(isolated);
    await sleep(2000); // the remaining master announces the VIPs once a second
    await trio.assertTakeoversDuring(0, async () => {
      for (let second = 0; second < 8; second++) {
        assert.ok(await trio.isServing());
        await sleep(1000);
      }
    });
  }

  for (const forwards of [false, true])
    test(`the side without backends withdraws, and returns when the other side is gone (gateway forwards: ${forwards})`, async (t) => {
      trio.setGatewayForwarding(forwards);
      await withPartition(false, async (isolated, others) => {
        const startedAt = Date.now();
        await trio.untilServedWithout(isolated);
        t.diagnostic(`one holder after ${Date.now() - startedAt} ms`);
        await assertWithdraws(isolated);
        const setPorts = (state: string): unknown =>
          others.map(({ name }) => runSyncOrThrow("ip", "-n", site.switch, "link", "set", `${name}-0`, state));
        setPorts("down");
        const goneAt = Date.now();
        await until(
          "the sole survivor to take the VIPs, while clients keep trying",
          () => trio.isServing().then(() => trio.listHolders([isolated])),
          ({ length }) => length === 1,
          { seconds: 120, intervalMs: 500 },
        ).finally(() => setPorts("up"));
        t.diagnostic(`returned after ${Date.now() - goneAt} ms`);
      });
    });

  test("of two sides that can both serve, the smaller one withdraws, and stays a standby after the partition", async () => {
    trio.setGatewayForwarding(true);
    let former: Machine;
    await withPartition(true, (isolated) => assertWithdraws((former = isolated)));
    await trio.assertTakeoversDuring(0, () =>
      until(
        "the former master to be a standby",
        () => former.output("sleep 3; cat /run/ha-cluster/group-VG_1"),
        (state) => state === "BACKUP",
      ),
    );
  });
});

test("a maintenance switch survives a push, and reaches a load balancer that was off or has lost it", async () => {
  const [first, second] = trio.balancers as [Machine, Machine];
  const switchOnFirst = (state: string) => first.output(`/opt/ha-cluster/maintenance.pl ${state} ann web`);
  const untilLoaded = async (expected: boolean): Promise<void> => {
    const script = "/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show acl /etc/haproxy/maintenance.acl'";
    for (const each of trio.balancers)
      await until(
        `${each.name} to follow the switch`,
        () => each.run(script),
        ({ code, stdout }) => code === 0 && stdout.includes(" web") === expected,
        { seconds: 60 },
      );
  };
  await trio.untilSettled();
  await switchOnFirst("on");
  await untilLoaded(true);
  const changed = renderBalancerBundles({ clients: { connections: 999 } });
  assertDone(await first.push("load-balancer", "files", changed[0]));
  await trio.untilSettled();
  assert.match(trio.runOnGateway("curl", "-si", `http://${RENDERED_VIPS[0]!}/`), /^HTTP\S+ 503/);

  await second.output("rm /var/lib/ha-cluster/service-maintenance; systemctl restart haproxy");
  await untilLoaded(true);
  await first.output("/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'clear acl /etc/haproxy/maintenance.acl'");
  await untilLoaded(true);

  second.powerOff();
  await switchOnFirst("off");
  await second.powerOn();
  await untilLoaded(false);
  await trio.untilServing();
});

test("replacing the older track scripts with the checker, one load balancer at a time, fails no request", async () => {
  const plan = createPlan(testNetworkSpec());
  const { scripts } = createPlan(specOf(stackOnExistingHosts("ubuntu-20.04"))).loadBalancers[0]!.syncGroup;
  const push = async (index: number, tracking = {}): Promise<void> => {
    const node = plan.loadBalancers.find(({ id }) => id === `lb-dc${index + 1}`)!;
    const files = renderLoadBalancerFiles(plan, { ...node, syncGroup: { ...node.syncGroup, ...tracking } });
    assertDone(await trio.balancers[index]!.push("load-balancer", "files", bundleFiles(files)));
  };
  await trio.untilSettled();
  await trio.untilServing();
  const answers: boolean[] = [];
  const done = new AbortController();
  const requests = (async () => {
    while (!done.signal.aborted) answers.push(await trio.isServing());
  })();
  try {
    for (const index of [2, 1, 0]) await push(index, { scripts, files: [] });
    for (const each of trio.balancers) assert.equal(await each.output("pgrep -c checker.pl || :"), "0");
    for (const index of [2, 1, 0]) await push(index);
    await trio.assertTakeoversDuring(0, () => trio.untilSettled());
  } finally {
    done.abort();
    await requests;
  }
  assert.deepEqual([...new Set(answers)], [true]);
});
