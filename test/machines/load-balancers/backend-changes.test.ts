import assert from "node:assert/strict";
import { after, before, test, type TestContext } from "node:test";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { until } from "../../../clients/process/poll.ts";
import { groupFailures, summarizeAttempts } from "../../../dev/harness/summarizeAttempts.ts";
import { Traffic } from "../../../commands/drill/traffic/traffic.ts";
import { renderTemporaryAppBundle } from "../../../core/tiers/app/state/temporaryAppBundle.ts";
import { ACCESS_LOG_FOLDER } from "../../../core/tiers/balancer/plan/accessLog.ts";
import { createPlan, type Plan } from "../../../core/plan/plan.ts";
import { compactBundle, bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderAppServerFiles, renderAppServerSecretFiles } from "../../../core/tiers/app/render/server.ts";
import { renderLoadBalancerFiles } from "../../../core/tiers/balancer/render/balancerFiles.ts";
import { ACCEPTED_QUORUM_RISK } from "../../support/changes.ts";
import { allowSampleApp } from "../harness/apps.ts";
import {
  assertDone,
  generateCertificate,
  ExternalClient,
  balancerSecretsBundle,
  untilMaster,
} from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { RENDERED_VIPS, testNetworkSpec } from "../harness/rendered.ts";
import type { RawStack } from "../../support/specs.ts";
import { Site } from "../harness/site.ts";

/** Creates a plan with application servers on the given port in two datacenters. */
function planWithAppPort(port: number, more: RawStack = {}): Plan {
  const { perDatacenter = 1, ...others } = more;
  const appServers = { app: { port, perDatacenter } };
  return createPlan(
    testNetworkSpec({ datacenters: { dc1: {}, dc2: {} }, quorumRisk: ACCEPTED_QUORUM_RISK, appServers, ...others }),
  );
}

function renderBalancerBundle(port: number, more?: RawStack): string {
  const now = planWithAppPort(port, more);
  return bundleFiles(
    renderLoadBalancerFiles(
      now,
      now.loadBalancers.find(({ id }) => id === "lb-dc1")!,
    ),
  );
}

function renderAppBundle(index: number, port: number, former: number[] = []): string {
  const now = planWithAppPort(port);
  const node = now.appServers.find(({ id }) => id === `app-dc${index + 1}-1`)!;
  const bundle = bundleFiles(renderAppServerFiles(now, node, readNodeFiles().samples));
  const pushed = former.length > 0 ? renderTemporaryAppBundle(now, node, bundle, former) : bundle;
  return compactBundle(pushed, readNodeFiles().scripts);
}

/** Milliseconds after which haproxy would try the same server again. */
const RETRY_DELAY_MS = 1000;

/** Milliseconds: haproxy's `timeout connect`, for a server that does not answer. */
const CONNECT_TIMEOUT_MS = 3000;

/**
 * Returns a command that requests app1 from a fixed source port, regardless of which side closed the last connection.
 * HAProxy never uses source ports below 32768.
 */
function requestFromFixedPort(port: number): string {
  return `python3 -c '
import socket
s = socket.socket()
s.settimeout(3)
s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.bind(("", 20001))
s.connect(("198.51.100.223", ${port}))
s.sendall(b"GET /healthz HTTP/1.0\\r\\n\\r\\n")
print(s.makefile().read())'`;
}

/** Asserts that during a change no request fails or takes as long as HAProxy's connect timeout. */
async function assertNoClientImpact(
  t: TestContext,
  change: (steady: () => Promise<boolean>) => Promise<void>,
): Promise<void> {
  const traffic = Traffic.start([{ url: `http://${RENDERED_VIPS[0]!}/healthz`, contains: '"server":"dev-app-' }], {
    perSecond: 20,
    timeout: 5000,
    via: (...command) => client.wrapCommand(...command),
  });
  const steady = (): Promise<boolean> =>
    until("one second of steady traffic", () => Promise.resolve(traffic.hasConsecutiveSuccesses(20)), Boolean, {
      seconds: 30,
    });
  try {
    await steady();
    await change(steady);
    await steady();
    const attempts = await traffic.stop();
    const { sent, slowest } = summarizeAttempts(attempts);
    t.diagnostic(`${groupFailures(attempts).length} of ${sent} requests failed, slowest ${slowest} ms`);
    assert.deepEqual(groupFailures(attempts), []);
    assert.ok(slowest < CONNECT_TIMEOUT_MS, `${slowest} ms`);
  } finally {
    await traffic.stop();
  }
}

let site: Site;
let client: ExternalClient;
let lb: Machine;
let apps: Machine[];

before(async () => {
  site = Site.open();
  client = ExternalClient.create(site);
  const [first, ...others] = await Promise.all([
    site.boot("lb1", ["external", "internal"]),
    site.boot("app1", ["internal"]),
    site.boot("app2", ["internal"]),
  ]);
  [lb, apps] = [first, others];
  for (const [index, app] of apps.entries()) {
    assertDone(
      await app.push("app-server", "secrets", bundleFiles(renderAppServerSecretFiles({ password: "of no database" }))),
    );
    await allowSampleApp(app);
    assertDone(await app.push("app-server", "files", renderAppBundle(index, 8080)));
  }
  assertDone(await lb.push("load-balancer", "secrets", balancerSecretsBundle(await generateCertificate(lb, "www"))));
  assertDone(await lb.push("load-balancer", "files", renderBalancerBundle(8080)));
  await untilMaster(lb, RENDERED_VIPS);
});
after(() => site.close());

test("HAProxy runs in a chroot and still logs requests, also after a reload", async () => {
  const waitForLine = (path: string): Promise<string> =>
    until(
      `the log line for /${path}`,
      () => lb.output(`/opt/ha-cluster/read-access-log.pl ${ACCESS_LOG_FOLDER} grep=/${path}`),
      (line) => line !== "",
    );
  const root = "readlink /proc/$(pgrep -n -x haproxy)/root";
  for (const path of ["before", "after"]) {
    assert.equal(await lb.output(root), "/var/lib/haproxy");
    await client.get(`http://${RENDERED_VIPS[0]!}/${path}`);
    assert.match(await waitForLine(path), /\tweb\tdev-app-/);
    await lb.output("systemctl reload haproxy");
  }
});

test("changing the application port under traffic loses no request", async (t) => {
  await assertNoClientImpact(t, async () => {
    const moved = async (former: number[]): Promise<void> => {
      for (const [index, app] of apps.entries()) {
        assertDone(await app.push("app-server", "files", renderAppBundle(index, 9000, former)));
      }
    };
    await moved([8080]);
    assert.match(await lb.output("/opt/ha-cluster/ask.sh http 198.51.100.223 8080 /healthz"), /app-dc1-1/);
    assert.match(await lb.output("/opt/ha-cluster/ask.sh http 198.51.100.223 9000 /healthz"), /app-dc1-1/);
    assert.match(await lb.output(requestFromFixedPort(8080)), /app-dc1-1/);
    const restarts = await Promise.all(apps.map((app) => app.output("systemctl show -p MainPID --value app")));
    assertDone(await lb.push("load-balancer", "files", renderBalancerBundle(9000)));
    await moved([]);
    assert.equal(await lb.output("/opt/ha-cluster/ask.sh tcp 198.51.100.223 8080"), "silent");
    assert.match(await lb.output(requestFromFixedPort(9000)), /app-dc1-1/);
    assert.deepEqual(
      await Promise.all(apps.map((app) => app.output("systemctl show -p MainPID --value app"))),
      restarts,
    );
  });
});

test("a push that refers to a file missing from the uploaded scripts names it and changes nothing", async () => {
  const [app] = apps as [Machine, ...Machine[]];
  const { code, stderr } = await app.push(
    "app-server",
    "files",
    renderAppBundle(0, 9000).replace(/wsgi\.py-\w+/, "gone.py"),
  );
  assert.equal(code, 1);
  assert.match(
    stderr,
    /Cannot create \/srv\/app\/releases\/sample\/wsgi\.py: gone\.py was not uploaded with the scripts/,
  );
  const again = await app.push("app-server", "files", renderAppBundle(0, 9000));
  assertDone(again);
  assert.match(again.stdout, /nothing to change/);
});

test("a server that does not exist yet, or is down during a reload, delays no request", async (t) => {
  const states = (): Promise<string> =>
    lb.output(
      `/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show servers state' | awk '$2 == "web" { print $4, $6 }'`,
    );
  await assertNoClientImpact(t, async (steady) => {
    assertDone(await lb.push("load-balancer", "files", renderBalancerBundle(9000, { perDatacenter: 2 })));
    await steady();
    const missing = "dev-app-dc1-1 2\ndev-app-dc1-2 0\ndev-app-dc2-1 2\ndev-app-dc2-2 0";
    assert.equal(await states(), missing);
    const healthCheck = {
      services: { web: { http: 80, https: 443, certificate: "www", servers: "app", healthCheck: "/healthz?again" } },
    };
    assertDone(
      await lb.push("load-balancer", "files", renderBalancerBundle(9000, { perDatacenter: 2, ...healthCheck })),
    );
    assert.equal(await states(), missing);
    await steady();
    assertDone(await lb.push("load-balancer", "files", renderBalancerBundle(9000)));
  });
});

test("a draining application delays no new request, and completes open ones before it restarts", async () => {
  const [app] = apps as [Machine, ...Machine[]];
  const slow = "exec 3<>/dev/tcp/198.51.100.223/9000; sleep 6; printf 'GET /healthz HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3";
  const begun = lb.run(`bash -c "${slow.replaceAll('"', '\\"')}"`);
  await until(
    "an idle connection to the application",
    () => app.output("ss -Htn state established 'sport = :9000' not dst 127.0.0.0/8 | wc -l"),
    (count) => Number(count) > 0,
  );
  const push = app.push("app-server", "files", renderAppBundle(0, 9001, [9000]));
  await until(
    "new connections to be refused",
    () => app.output("nft list tables"),
    (tables) => tables.includes("leaving"),
  );
  const milliseconds = await Promise.all(
    Array.from({ length: 8 }, async () => {
      const began = Date.now();
      assert.match(await client.get(`http://${RENDERED_VIPS[0]!}/healthz`, 10), /"server":"dev-app-dc2-1"/);
      return Date.now() - began;
    }),
  );
  // HAProxy redispatches refused connections to the other server. Allow one slow response on a busy test host.
  assert.ok(milliseconds.filter((each) => each >= RETRY_DELAY_MS).length <= 1, milliseconds.join(" "));
  assert.match((await begun).stdout, /200 OK.*app-dc1-1/s);
  const { code, text } = await push;
  assert.equal(code, 0, text);
  assert.match(text, /app: restarted/);
  assert.equal(await app.output("nft list tables | grep leaving || :"), "");
});
