import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, test, type TestContext } from "node:test";
import { waitForSteadyTraffic } from "../../../dev/harness/rollout.ts";
import { SHOW_BACKENDS_COMMAND } from "../../../clients/ssh/balancers/haproxyStats.ts";
import { until } from "../../../clients/process/poll.ts";
import { readReleases } from "../../../clients/releases/readReleases.ts";
import type { RequestAttempt } from "../../../commands/drill/traffic/gap.ts";
import { groupFailures, summarizeAttempts } from "../../../dev/harness/summarizeAttempts.ts";
import { Traffic } from "../../../commands/drill/traffic/traffic.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { HAPROXY_TIMERS } from "../../../core/tiers/balancer/plan/timers.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderAppServerFiles } from "../../../core/tiers/app/render/server.ts";
import { renderLoadBalancerFiles } from "../../../core/tiers/balancer/render/balancerFiles.ts";
import type { Release } from "../../../core/tiers/app/release.ts";
import { RATE } from "../../cloud/harness/underLoad.ts";
import { bootApp, allowSampleApp, pushApp } from "../harness/apps.ts";
import { assertDone, generateCertificate, ExternalClient, balancerSecretsBundle } from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { requestApp, uploadRelease } from "../harness/releases.ts";
import { RENDERED_VIPS, testNetworkSpec } from "../harness/rendered.ts";
import type { ShellResult } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { RELEASES, writeRelease } from "../../support/sampleReleases.ts";
import { SAMPLES } from "../../support/samples.ts";

/* Uses direct pushes instead of Pulumi, because two cores can sustain a high request rate with only four machines. */

const TARGETS = [`http://${RENDERED_VIPS[0]!}/`, `http://[${RENDERED_VIPS[1]!}]/`].map((url) => ({
  url,
  contains: "good",
}));

const { responding, broken } = RELEASES["python"]!;

describe(`three servers behind a load balancer, at ${RATE} new connections per second and IP family`, () => {
  const folder = temporaryFolder();
  const spec = testNetworkSpec({ appServers: { app: { runtime: "python", release: "shop" } } });
  const planned = createPlan(spec);
  const nodes = planned.appServers;
  let site: Site;
  let client: ExternalClient;
  let balancer: Machine;
  let apps: Machine[];
  let first: Release;

  async function build(files: Record<string, string>): Promise<Release> {
    writeRelease(join(folder.path, "shop"), files);
    return (await readReleases(spec, planned, folder.path, { servers: [], releases: {}, uploadedReleases: {} }))
      .releases["app"]!;
  }

  async function deploy(at: number, release: Release): Promise<ShellResult> {
    assertDone(await uploadRelease(apps[at]!, release));
    const node = { ...nodes[at]!, release: release.path };
    return pushApp(apps[at]!, node, bundleFiles(renderAppServerFiles(planned, node, SAMPLES)));
  }

  async function assertAllReturn(word: string): Promise<void> {
    for (const [at, app] of apps.entries()) assert.equal(await requestApp(app, nodes[at]!), word);
  }

  async function waitForServersUp(count: number): Promise<void> {
    const look = `${SHOW_BACKENDS_COMMAND} | grep -c '^web .*-app-.* UP$'`;
    await until(
      `${count} servers in rotation`,
      () => balancer.output(look),
      (said) => said === `${count}`,
      { seconds: 120, intervalMs: 1000 },
    );
  }

  /** Reads HAProxy's retry and redispatch counters (`wretr` and `wredis`). */
  const readRetryCounters = () =>
    balancer.output(
      "/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show stat' | grep ^web,BACKEND | cut -d , -f 16,17",
    );

  async function recordTrafficDuring(change: () => Promise<unknown>): Promise<RequestAttempt[]> {
    const traffic = Traffic.start(TARGETS, {
      perSecond: RATE,
      timeout: 5000,
      via: (...command) => client.wrapCommand(...command),
    });
    try {
      await waitForSteadyTraffic(traffic, RATE);
      await change();
      await waitForSteadyTraffic(traffic, RATE);
    } finally {
      await traffic.stop();
    }
    return traffic.attempts;
  }

  async function assertNoFailedRequests(t: TestContext, change: () => Promise<void>): Promise<void> {
    const attempts = await recordTrafficDuring(change);
    const { sent, failed, slowest } = summarizeAttempts(attempts);
    t.diagnostic(`${failed} of ${sent} requests failed, slowest ${slowest} ms`);
    assert.deepEqual(groupFailures(attempts), []);
  }

  before(async () => {
    site = Site.open();
    client = ExternalClient.create(site);
    balancer = await site.boot("lb1", ["external", "internal"]);
    apps = await Promise.all(nodes.map((node, at) => bootApp(site, `app${at + 1}`, node)));
    first = await build(responding({ word: "good one" }));
    await allowSampleApp(apps[0]!);
    for (const at of nodes.keys()) assertDone(await deploy(at, first));
    assertDone(
      await balancer.push(
        "load-balancer",
        "secrets",
        balancerSecretsBundle(await generateCertificate(balancer, "www")),
      ),
    );
    assertDone(
      await balancer.push(
        "load-balancer",
        "files",
        bundleFiles(renderLoadBalancerFiles(planned, planned.loadBalancers[0]!)),
      ),
    );
    await waitForServersUp(3);
    for (const { url } of TARGETS)
      await until(
        url,
        () => client.get(url),
        (body) => body.includes("good"),
      );
  });
  after(() => {
    site.close();
    folder.remove();
  });

  test("deploying a release and rolling it back fails no request", (t) =>
    assertNoFailedRequests(t, async () => {
      const next = await build(responding({ word: "good two" }));
      const before = await readRetryCounters();
      for (const at of nodes.keys()) assertDone(await deploy(at, next));
      await assertAllReturn("good two");
      for (const app of apps)
        assertDone(await app.run(`/opt/ha-cluster/switch-release.sh ${first.path.replace("releases/", "")}`));
      await assertAllReturn("good one");
      assert.equal(await readRetryCounters(), before, "a server was not drained before it refused connections");
    }));

  for (const [what, files, words] of [
    ["does not load", broken, /no_such|parse error/i],
    ["answers 500", responding({ word: "bad", status: 500 }), /fails its health check: 500/],
    ["hangs", responding({ word: "bad", seconds: 60 }), /fails its health check/],
  ] as const)
    test(`a release that ${what} is never served to clients`, (t) =>
      assertNoFailedRequests(t, async () => {
        const { stderr } = await deploy(0, await build(files));
        assert.match(stderr, words);
        assert.match(stderr, /The previous files were restored and applied/);
        await waitForServersUp(3);
        await assertAllReturn("good one");
      }));

  test("after a worker is killed or a server loses power, requests fail only until health checks detect it", async (t) => {
    const main = "main=$(systemctl show -p MainPID --value app)";
    const faults = {
      killed: () => apps[0]!.output(`${main}; kill -9 $(pgrep -o -P $main || echo $main)`),
      off: async () => {
        apps[0]!.powerOff();
        await waitForServersUp(2);
        await apps[0]!.powerOn();
      },
    };
    for (const [what, fault] of Object.entries(faults)) {
      const attempts = await recordTrafficDuring(fault);
      await waitForServersUp(3);
      const failed = attempts.filter(({ ok }) => !ok).map(({ at }) => at);
      const span = Math.round((failed.at(-1) ?? 0) - (failed[0] ?? 0));
      t.diagnostic(`${what}: ${failed.length} of ${attempts.length} requests failed, within ${span} ms`);
      const { inter, check, fall } = HAPROXY_TIMERS;
      assert.ok(span <= fall * (inter + check) * 1000, `${span} ms`);
    }
  });
});
