import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { LOCK_SCRIPT } from "../../../clients/ssh/lock/lockSession.ts";
import { until } from "../../../clients/process/poll.ts";
import { mergeHistory, READ_HISTORY_COMMAND } from "../../../commands/history/mergeHistory.ts";
import { type StartedProcess, startProcess } from "../../support/startProcess.ts";
import { DeploySite, HA_CLUSTER } from "../harness/deploySite.ts";

const site = new DeploySite({ build: "while [ -e /srv/pause ]; do sleep 0.2; done" });
const started: StartedProcess[] = [];

function start(...command: string[]): StartedProcess {
  started.push(startProcess(...site.client.wrapCommand(...command), { cwd: site.folder.path }));
  return started.at(-1)!;
}

function startOperation(command: string): StartedProcess {
  const script = join(import.meta.dirname, "../harness/holdLock.ts");
  return start(process.execPath, script, command, "servers.json");
}

async function holdLock(command: string): Promise<StartedProcess> {
  const operation = startOperation(command);
  await operation.waitFor(/acquired/);
  return operation;
}

function finish(operation: StartedProcess): Promise<string> {
  operation.closeInput();
  return operation.ends("ok");
}

function waitForDeploymentLock(): Promise<unknown> {
  return until(
    "the deployment's lock",
    () => site.apps[0]!.run("test -s /run/ha-cluster/deployer"),
    ({ code }) => code === 0,
    { seconds: 60 },
  );
}

before(async () => {
  await site.boot();
  for (const machine of [site.balancer, ...site.apps])
    await machine.run(
      "mkdir -p /root/.ssh; cat >/root/.ssh/authorized_keys",
      readFileSync(site.path("ann.pub"), "utf8"),
    );
  const [proxy, app] = [...site.target.loadBalancers, ...site.target.servers].map(({ address, hostKey }) => ({
    host: address,
    hostKey,
    user: "root",
    privateKey: readFileSync(site.path("ann"), "utf8"),
  }));
  // The application server's usual jump host is down.
  const servers = [
    { name: "lb1", role: "load-balancer", connection: proxy },
    { name: "app1", role: "app-server", connection: { ...app, proxy: { ...proxy, host: "203.0.113.58" } } },
  ];
  writeFileSync(site.path("servers.json"), JSON.stringify(servers));
  mkdirSync(site.path("shop"));
  writeFileSync(site.path("shop/wsgi.py"), 'def application(_, start):\n    start("200 OK", [])\n    return [b"ok"]\n');
});
afterEach(() => started.splice(0).forEach((each) => each.signal("SIGKILL")));
after(() => site.close());

test("a deployment and an operation wait for each other, and the history lists both", async () => {
  const app = site.apps[0]!;
  await app.output("touch /srv/pause");
  const patch = await holdLock("patch");
  const deploy = start(...HA_CLUSTER, "deploy", "shop", "--key", "ci");
  await deploy.waitFor(/app1: waiting for the patch that \S+@\S+ started/);
  await finish(patch);
  await deploy.waitFor(/app1: .* s\)/);

  const waiting = startOperation("import");
  await waiting.waitFor(/app1 is running the deployment that ci started.*\n$/);
  await app.output("rm /srv/pause");
  await deploy.ends("ok");
  await finish(waiting);

  assert.equal((await site.cli("exec", "echo", "hunter2")).stdout, "hunter2\n");
  const history = mergeHistory(new Map([["app1", await app.output(READ_HISTORY_COMMAND)]]));
  const lines = history.map(({ who, command, details, result }) => [command, details, who, result].join());
  assert.match(lines.sort().join(" "), /^deploy,app-\S+,ci,ok exec,echo,ci, import,,\S+,ok patch,,\S+,ok$/);
});

test("a deployment that is suspended while it waits loses the lock, and stops when it wakes up", async () => {
  const patch = await holdLock("patch");
  const deploy = start(...HA_CLUSTER, "deploy", "shop", "--key", "ci");
  await deploy.waitFor(/app1: waiting for the patch/);
  deploy.signal("SIGSTOP");
  await finish(patch);
  await waitForDeploymentLock();
  assert.match(await finish(await holdLock("import")), /Waiting .* the deployment that ci started/);
  deploy.signal("SIGCONT");
  assert.match(await deploy.ends("failed"), /app1: the deployment lost its lock, because it was suspended/);
});

test("a deployment keeps the lock during a long upload, until `unlock` breaks it", async () => {
  const app = site.apps[0]!;
  writeFileSync(
    site.path("rsync"),
    '#!/bin/sh\n[ "$1" = --version ] || read -r _ <resume\nexec /usr/bin/rsync "$@"\n',
    { mode: 0o755 },
  );
  await site.run(["mkfifo", "resume"]);
  const deploy = start("env", `PATH=${site.folder.path}:/usr/bin`, ...HA_CLUSTER, "deploy", "shop", "--key", "ci");
  await waitForDeploymentLock();
  assert.equal((await app.run("flock -w 35 /var/lib/ha-cluster/lock true")).code, 1);
  assert.match((await app.run("perl - show-deployment", LOCK_SCRIPT)).stdout, /^the deployment that ci started/);
  deploy.signal("SIGSTOP");
  await app.run("perl - break", LOCK_SCRIPT);
  await app.output("flock -w 15 /var/lib/ha-cluster/lock true");
  deploy.signal("SIGCONT");
  writeFileSync(site.path("resume"), "\n");
  assert.match(
    await deploy.ends("failed"),
    /app1: the deployment lost its lock, because somebody ran ha-cluster unlock/,
  );
});

test("work that outlives a killed operation holds up the next one, unless that is a restore", async () => {
  (await holdLock("import")).signal("SIGKILL");
  await site.apps[0]!.output("systemd-run -u work flock /var/lib/ha-cluster/lock sleep inf");
  assert.match(await finish(startOperation("restore")), /although app1 is still working on the `ha-cluster import`/);
  const patch = startOperation("patch");
  await patch.waitFor(/^Waiting .* app1 is still working.*\n$/);
  await site.apps[0]!.output("systemctl stop work");
  await finish(patch);
});

test("the lock of a silent client expires, and that client stops when it wakes up", async () => {
  const asleep = await holdLock("import");
  asleep.signal("SIGSTOP");
  const recover = await holdLock("recover");
  asleep.signal("SIGCONT");
  assert.match(await asleep.ends("failed"), /was lost: it now belongs to the `ha-cluster recover`/);
  await finish(recover);
});

test("the lock is taken again after a reboot", async () => {
  const patch = await holdLock("patch");
  site.balancer.powerOff();
  await site.balancer.powerOn();
  await until(
    "the lock on lb1",
    () => site.balancer.run("grep patch /run/ha-cluster/operation"),
    ({ code }) => code === 0,
    { seconds: 60 },
  );
  assert.match(await startOperation("restore").ends("failed"), /locked by the `ha-cluster patch`/);
  await finish(patch);
});

test("a server that is down after a killed patch holds up an import, but not a replacement", async () => {
  (await holdLock("patch")).signal("SIGKILL");
  site.apps[0]!.powerOff();
  const waiting = startOperation("import");
  await waiting.waitFor(/^Waiting .* app1 may be rebooting/);
  waiting.signal("SIGINT");
  await waiting.ends("failed");
  await finish(startOperation("replace"));
});
