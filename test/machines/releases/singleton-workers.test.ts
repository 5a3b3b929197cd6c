import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { listWorkerStatuses } from "../../../commands/verify/checks/jobsAndWorkers.ts";
import { writeRelease } from "../../support/sampleReleases.ts";
import type { RawStack } from "../../support/specs.ts";
import { BALANCER_ADDRESSES } from "../harness/apps.ts";
import { DeploySite } from "../harness/deploySite.ts";
import type { Machine } from "../harness/machine.ts";
import { runSyncOrThrow } from "../harness/shell.ts";
import { inspectApps, verifyWorkers } from "./inspectWorkers.ts";

const group: RawStack = { command: "node server.js", workers: { beat: "node beat.js" } };
const site = new DeploySite(group);

// It needs three seconds to stop, so a peer that doesn't wait for it would overlap.
const BEAT = `const started = Date.now();
  setInterval(() => require("fs").appendFileSync("/srv/ticks", started + " " + Date.now() + "\\n"), 200);
  process.on("SIGTERM", () => setTimeout(process.exit, 3000));`;

function deploy(version: string, beat = BEAT) {
  const server = 'require("http").createServer((_, response) => response.end()).listen(process.env.PORT);';
  writeRelease(site.path(version), { "server.js": server, "beat.js": beat, version });
  return site.cli("deploy", version);
}

/** The runs of the worker, oldest first. They are read from the disks, which also works for a machine without power. */
function readRuns(): { app: Machine; from: number; until: number }[] {
  return site.apps
    .flatMap((app) => {
      const ticks = readFileSync(join(site.site.directory, app.name, "root/srv/ticks"), "utf8");
      const lastTicks = new Map([...ticks.matchAll(/^(\d+) (\d+)\n/gm)].map(([, from, at]) => [from!, at!]));
      return [...lastTicks].map(([from, at]) => ({ app, from: Number(from), until: Number(at) }));
    })
    .sort((a, b) => a.from - b.from);
}

async function waitForHolder(except?: Machine): Promise<Machine> {
  const since = Date.now();
  const findRun = () => Promise.resolve(readRuns().find(({ app, until }) => app !== except && until > since));
  return (await until("a server to run the worker", findRun, Boolean, { seconds: 120 }))!.app;
}

const waitForStandby = (app: Machine, reason: RegExp) =>
  until(
    `${app.name} to stand by`,
    () => app.run("cat /run/app-jobs/worker_beat/standby"),
    ({ stdout }) => reason.test(stdout),
    { seconds: 90, intervalMs: 1000 },
  );

const listOthers = (app: Machine) => site.apps.filter((each) => each !== app);
const getAddress = (app: Machine) => site.target.servers[site.apps.indexOf(app)]!.address;
const cutOff = (app: Machine, sources: string) =>
  app.output(`nft 'table ip cut { chain input { type filter hook input priority -20; iif eth0 ${sources} drop; }; }'`);
const reconnect = (app: Machine) => app.output("nft delete table ip cut");

before(async () => {
  await site.boot();
  await site.addServer();
  await site.addServer();
  site.exportTarget();
  const namespace = site.site.addNamespace("lbs", ["internal"]);
  for (const address of BALANCER_ADDRESSES.slice(1))
    runSyncOrThrow("ip", "-n", namespace, "addr", "add", `${address}/26`, "dev", "eth0");
  for (const app of site.apps) await app.output("install -o www-data /dev/null /srv/ticks");
  assert.equal((await deploy("v1")).code, 0);
});
after(() => site.close());

let singletonSince = Infinity;
afterEach(() => {
  const runs = readRuns().filter(({ until }) => until > singletonSince);
  for (const [index, run] of runs.slice(1).entries())
    assert.ok(run.from > runs[index]!.until, `${run.app.name} started while ${runs[index]!.app.name} ran the worker`);
});

test("a worker that becomes a singleton keeps running on one server, and the application doesn't restart", async () => {
  const readPids = () => Promise.all(site.apps.map((app) => app.output("systemctl show -p MainPID app")));
  const pids = await readPids();
  group["workers"] = { beat: { command: "node beat.js", singleton: true } };
  await site.pushApps();
  singletonSince = Date.now();
  const holder = await waitForHolder();
  for (const app of listOthers(holder)) {
    await waitForStandby(app, /the worker runs on/);
    assert.equal(await app.output("systemctl start app-worker-beat; pgrep -cxf 'node beat.js' || :"), "0");
  }
  assert.deepEqual(listWorkerStatuses(await inspectApps(site)), [
    { group: "app", name: "beat", singleton: true, servers: [holder.name] },
  ]);
  assert.deepEqual([await verifyWorkers(site), await readPids()], ["", pids]);
});

test("an upgrade of the scripts, a push and a drain leave it running", async () => {
  const [holder, count] = [await waitForHolder(), readRuns().length];
  await site.balancer.output(`/opt/ha-cluster/rotation.sh drain ${holder.name} 2027-01-01T00:00:00Z ann -`);
  await holder.output(`cd /opt/ha-cluster && sed -i 's/^set -eu/&; touch \\/dev\\/shm\\/upgraded/' elect-worker.sh
    sed -i '$a #' app-agent.pl`);
  await until(
    "the new script",
    () => holder.run("test -e /dev/shm/upgraded"),
    ({ code }) => code === 0,
    { seconds: 60 },
  );
  await site.pushApps();
  await site.balancer.output(`/opt/ha-cluster/rotation.sh ready ${holder.name}`);
  assert.deepEqual([await waitForHolder(), readRuns().length], [holder, count]);
});

test("a rollout restarts it in place, and rolls back a release that breaks it", async () => {
  const holder = await waitForHolder();
  const broken = await deploy("broken", "throw new Error('bad schedule')");
  assert.match(broken.stdout + broken.stderr, new RegExp(`${holder.name}: [^]*bad schedule[^]*rolled back`));
  assert.equal((await deploy("v2")).code, 0);
  assert.equal(await waitForHolder(), holder);
  assert.equal(await holder.output("cat /proc/$(pgrep -xf 'node beat.js')/cwd/version"), "v2");
});

test("verify reports it if it is stopped, and a push starts it", async () => {
  const holder = await waitForHolder();
  await holder.output("systemctl stop app-worker-beat");
  assert.match(await verifyWorkers(site), /elected here, but stopped\napp worker beat: runs on no server$/);
  await site.pushApps();
  assert.equal(await verifyWorkers(site), "");
});

test("a server hands it over when it leaves service, and when its election is killed", async () => {
  const first = await waitForHolder();
  await first.output("/opt/ha-cluster/farewell.sh app-server");
  const second = await waitForHolder(first);
  await site.pushApps();
  await waitForStandby(first, /the worker runs on/);
  const count = readRuns().length;
  await second.output("systemctl kill --signal=KILL app-election-beat");
  await until("another run", () => Promise.resolve(readRuns().length > count), Boolean, { seconds: 90 });
});

test("it stays where it is while its server loses only its peers", async () => {
  const [holder, count] = [await waitForHolder(), readRuns().length];
  await cutOff(holder, `ip saddr { ${listOthers(holder).map(getAddress).join(", ")} }`);
  for (const app of listOthers(holder)) await waitForStandby(app, /still running does not answer/);
  await reconnect(holder);
  for (const app of listOthers(holder)) await waitForStandby(app, /the worker runs on/);
  assert.deepEqual([await waitForHolder(), readRuns().length], [holder, count]);
});

test("a server that is cut off kills it before a peer takes over", async () => {
  const holder = await waitForHolder();
  await cutOff(holder, "");
  await waitForStandby(holder, /partitioned/);
  await waitForHolder(holder);
  await reconnect(holder);
  await waitForStandby(holder, /the worker runs on/);
});

test("it moves to the last server when the others lose power in turn, and doesn't move back", async () => {
  const lost: Machine[] = [];
  for (let holder = await waitForHolder(); lost.length < 2; holder = await waitForHolder(holder)) {
    holder.powerOff();
    lost.push(holder);
  }
  for (const app of lost) await app.powerOn();
  for (const app of lost) await waitForStandby(app, /the worker runs on/);
});

test("a server that is removed from the group stops it before a peer takes over", async () => {
  const holder = await waitForHolder();
  for (const app of listOthers(holder))
    await app.output(`sed -i '/^${getAddress(holder)}$/d' /etc/ha-cluster/neighbours`);
  await waitForStandby(holder, /do not list this one/);
  await waitForHolder(holder);
});

test("a singleton that becomes an ordinary worker runs on every server", async () => {
  singletonSince = Infinity;
  group["workers"] = { beat: "node beat.js" };
  await site.pushApps();
  for (const app of site.apps)
    assert.equal(await app.output("pgrep -cxf 'node beat.js'; pgrep -c elect-worker || :"), "1\n0");
});
