import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { ExecResult } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { listServerStatuses } from "../../../commands/status/status.ts";
import { writeRelease } from "../../support/sampleReleases.ts";
import { DeploySite } from "../harness/deploySite.ts";
import { RENDERED_VIPS } from "../harness/rendered.ts";
import { inspectApps, verifyWorkers } from "./inspectWorkers.ts";

const site = new DeploySite({
  command: "node server.js",
  migrate: "test ! -e bad-migration",
  workers: { queue: "sh worker.sh", batch: "sleep 1" },
});
before(async () => {
  await site.boot();
  await site.addServer();
  site.exportTarget();
});
after(() => site.close());

const HEALTHY = "test ! -e /dev/shm/outage && exec sleep 9999";
const CRASHING = "echo no such broker; exit 1";
/** Like a large application, it computes for a long time before it fails. */
const SLOW_TO_CRASH = "timeout 14 sh -c 'while :; do :; done'; echo no module named tasks; exit 1";

function deploy(version: string, worker: string, files: Record<string, string> = {}): Promise<ExecResult> {
  const server = `require("http").createServer((_, response) => response.end("${version}")).listen(process.env.PORT);`;
  writeRelease(site.path(version), { "server.js": server, "worker.sh": worker, ...files });
  return site.cli("deploy", version);
}

function assertExit(expected: number, { code, stdout, stderr }: ExecResult): string {
  assert.equal(code, expected, stdout + stderr);
  return stdout + stderr;
}

const readFromAll = (command: string) => Promise.all(site.apps.map((app) => app.output(command)));
const readPids = async (units = "app app-worker-queue") =>
  (await readFromAll(`systemctl show --value -p MainPID ${units}`)).join(" ").split(/\s+/);
const requestPage = () => site.client.get(`http://${RENDERED_VIPS[0]!}`, 10);

test("a first release whose worker crashes only warns, and verify, status and the metrics report the loop", async () => {
  const output = assertExit(0, await deploy("v1", CRASHING));
  assert.match(output, /app1: warning: worker queue fails with \S+ \(no such broker\)/);
  assert.doesNotMatch(output, /batch/, "a worker may exit by design");
  const loops = ["app1", "app2"].map((name) => `${name} worker queue: in a crash loop: its last three runs failed`);
  await until(
    "both crash loops",
    () => verifyWorkers(site),
    (text) => text === loops.join("\n"),
    { seconds: 60 },
  );
  const servers = await inspectApps(site);
  const [status] = listServerStatuses([servers[0]!.machine], servers);
  assert.match(status!.problems.join(), /worker queue is in a crash loop/);

  const metrics = await site.apps[0]!.output(`mkdir -p /etc/prometheus/ha-cluster
    printf '%s\\n' ROLE=app-server GROUP=app >/etc/prometheus/ha-cluster/settings
    /opt/ha-cluster/write-metrics.sh health && grep worker_ /run/ha-cluster-metrics/health.prom`);
  assert.deepEqual(metrics.split("\n"), [
    'ha_cluster_worker_started{group="app",name="batch"} 1',
    'ha_cluster_worker_crashing{group="app",name="batch"} 0',
    'ha_cluster_worker_started{group="app",name="queue"} 1',
    'ha_cluster_worker_crashing{group="app",name="queue"} 1',
  ]);
});

test("a worker that was already crashing blocks no release, and a fix clears the report at once", async () => {
  assert.match(assertExit(0, await deploy("v2", CRASHING)), /warning: worker queue fails/);
  assert.doesNotMatch(assertExit(0, await deploy("v3", HEALTHY)), /warning/);
  assert.equal(await verifyWorkers(site), "");
});

test("a release that breaks a worker is rolled back with the worker's output, and marked in the list", async () => {
  const output = assertExit(1, await deploy("v4", SLOW_TO_CRASH));
  assert.match(output, /app1: [^]*worker queue failed[^]*no module named tasks[^]*rolled back/);
  assert.equal(await requestPage(), "v3");
  assert.deepEqual(await readFromAll("pgrep -cxf 'sleep 9999'"), ["1", "1"]);

  assertExit(1, await deploy("v5", HEALTHY, { "bad-migration": "" }));
  const labels = assertExit(0, await site.cli("release")).match(/\(failed.*/g);
  assert.deepEqual(labels, Array(2).fill(["(failed on app2)", "(failed on app1)"]).flat());
  const { servers } = JSON.parse((await site.cli("release", "--json")).stdout) as { servers: { failed: string[] }[] };
  assert.deepEqual(
    servers.map(({ failed }) => failed.length),
    [1, 1],
  );
});

test("a push without changes restarts no worker, even if another one is between two runs", async () => {
  const pids = await readPids();
  await site.pushApps();
  assert.deepEqual(await readPids(), pids);
});

test("restart replaces the application and its workers on one drained server at a time", async () => {
  const pids = await readPids();
  const pages = new Set<string>();
  const done = new AbortController();
  const restart = site.cli("restart").finally(() => done.abort());
  while (!done.signal.aborted) pages.add(await requestPage());
  assert.match(assertExit(0, await restart), /^app1: restarted .*\napp2: restarted .*\n$/);
  assert.deepEqual([...pages], ["v3"]);
  assert.deepEqual(
    (await readPids()).filter((pid, index) => pid === pids[index]),
    [],
  );
});

test("restart stops at a server whose worker fails, and before the last healthy server", async () => {
  const pids = (await readPids()).slice(2);
  await site.apps[0]!.output("touch /dev/shm/outage");
  assert.match(assertExit(1, await site.cli("restart")), /app1: [^]*worker queue failed[^]*were not restarted/);
  await site.apps[0]!.output("rm /dev/shm/outage");

  await site.balancer.output("/opt/ha-cluster/rotation.sh drain app1 2027-01-01T00:00:00Z ann -");
  assert.match(assertExit(1, await site.cli("restart", "--server", "app2")), /app2 is the last healthy[^]*--force/);
  assert.deepEqual((await readPids()).slice(2), pids);
  assert.match(assertExit(0, await site.cli("restart", "--server", "app2", "--force")), /app2: restarted/);
  await site.balancer.output("/opt/ha-cluster/rotation.sh ready app1");
});

test("a rollback to a release whose worker crashes only warns", async () => {
  assert.match(assertExit(0, await site.cli("release", "--to", "previous")), /warning: worker queue fails/);
  assert.equal(await requestPage(), "v2");
});
