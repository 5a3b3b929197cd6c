import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { parseServerStatuses, SHOW_BACKENDS_COMMAND } from "../../../clients/ssh/balancers/haproxyStats.ts";
import { until } from "../../../clients/process/poll.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderAppServerFiles } from "../../../core/tiers/app/render/server.ts";
import { renderLoadBalancerFiles } from "../../../core/tiers/balancer/render/balancerFiles.ts";
import { parseRotationState } from "../../../clients/ssh/balancers/rotationState.ts";
import { HAPROXY_AGENT_DAEMON, HAPROXY_AGENT_PORT, HAPROXY_AGENT_UNIT_FILE } from "../../../core/tiers/app/agent.ts";
import { bootApp, allowSampleApp, pushApp } from "../harness/apps.ts";
import { assertDone, generateCertificate, balancerSecretsBundle } from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { testNetworkSpec } from "../harness/rendered.ts";
import { Site } from "../harness/site.ts";

/* test/machines/runtime-cases.ts checks that clients never reach a release that fails its health check. */

const planned = createPlan(testNetworkSpec({}));
const [node, lb] = [planned.appServers[0]!, planned.loadBalancers[0]!];
const files = renderAppServerFiles(planned, node, readNodeFiles().samples);
let site: Site, balancer: Machine, app: Machine;

const setLeavingMarker = (isLeaving: boolean) =>
  app.output(`mkdir -p /run/ha-cluster; ${isLeaving ? "touch" : "rm"} /run/ha-cluster/leaving`);
const runHaproxyCommand = (command: string) =>
  balancer.output(`/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock '${command}'`);

/** Waits until the data behind both `ha-cluster verify` and `ha-cluster server` shows this status. */
async function waitForStatus(status: string): Promise<void> {
  const seen = async () =>
    [
      ...parseServerStatuses(await balancer.output(SHOW_BACKENDS_COMMAND)),
      ...parseRotationState(await balancer.output("/opt/ha-cluster/rotation.sh show")).backendServers,
    ]
      .filter(({ server }) => server === node.hostname)
      .map((each) => each.status);
  await until(status, seen, (all) => all.join() === `${status},${status}`);
}

async function reload(): Promise<void> {
  lb.haproxy.timers = { ...lb.haproxy.timers, queue: lb.haproxy.timers.queue + 1 };
  assertDone(await balancer.push("load-balancer", "files", bundleFiles(renderLoadBalancerFiles(planned, lb))));
}

before(async () => {
  site = Site.open();
  [balancer, app] = await Promise.all([site.boot("lb1", ["external", "internal"]), bootApp(site, "app1", node)]);
  await allowSampleApp(app);
  assertDone(await pushApp(app, node, bundleFiles(files)));
  assertDone(
    await balancer.push("load-balancer", "secrets", balancerSecretsBundle(await generateCertificate(balancer, "www"))),
  );
  await reload();
});
after(() => site.close());

test("the agent drains a stopping server, even after an HAProxy reload, and restores it after a reboot", async () => {
  await waitForStatus("UP");
  await reload();
  await setLeavingMarker(true);
  await waitForStatus("DRAIN 0%");
  app.powerOff();
  await app.powerOn();
  await waitForStatus("UP");
});

test("the agent does not undo an operator's drain", async () => {
  await runHaproxyCommand(`set server web/${node.hostname} state drain`);
  for (const weight of [0, 1]) {
    await setLeavingMarker(weight === 0);
    await until(
      `HAProxy to report weight ${weight}`,
      () => runHaproxyCommand(`get weight web/${node.hostname}`),
      (said) => parseInt(said) === weight,
    );
    await waitForStatus("DRAIN");
  }
  await runHaproxyCommand(`set server web/${node.hostname} state ready`);
  await waitForStatus("UP");
});

test("an HAProxy reload clears the drain of a stopped agent, and a push restarts the agent", async () => {
  await setLeavingMarker(true);
  await waitForStatus("DRAIN 0%");
  await app.output(`systemctl stop ${HAPROXY_AGENT_DAEMON.unit}`);
  await setLeavingMarker(false);
  await reload();
  await waitForStatus("UP");
  assert.match((await pushApp(app, node, bundleFiles(files))).stdout, /app-agent[^]*configuration reapplied/);
});

test("removing the agent ends its drain, installing it needs a free port, and neither restarts the application", async () => {
  const pid = (unit: string) => app.output(`systemctl show -p MainPID --value ${unit}`);
  const running = await pid("app");
  await setLeavingMarker(true);
  await waitForStatus("DRAIN 0%");
  assertDone(await pushApp(app, node, bundleFiles(files.filter((each) => each !== HAPROXY_AGENT_UNIT_FILE))));
  assert.deepEqual(
    [await pid(HAPROXY_AGENT_DAEMON.unit), await app.output(`find /etc/systemd -name ${HAPROXY_AGENT_DAEMON.unit}`)],
    ["0", ""],
  );
  await waitForStatus("UP");
  await app.output(`systemd-run -q -u theirs --socket-property ListenStream=${HAPROXY_AGENT_PORT} tail -f /dev/null`);
  assert.match(
    (await pushApp(app, node, bundleFiles(files))).stderr,
    /cannot listen on port 920[^]*files were restored/,
  );
  // The socket goes first. Otherwise an agent check could start the service again, which would keep the port open.
  await app.output("systemctl stop theirs.socket && systemctl stop 'theirs.*'");
  assertDone(await pushApp(app, node, bundleFiles(files)));
  assert.notEqual(await pid(HAPROXY_AGENT_DAEMON.unit), "0");
  assert.equal(await pid("app"), running);
});
