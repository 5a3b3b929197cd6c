import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { until } from "../../../clients/poll";
import { TYPESCRIPT_LOADER } from "../../../clients/project";
import { mergeHistory, READ_HISTORY_COMMAND } from "../../../operations/history/mergeHistory";
import { type StartedProcess, startProcess } from "../../support/startProcess";
import { DeploySite, HA_CLUSTER } from "../harness/deploySite";

const site = new DeploySite({ build: "while [ -e /srv/pause ]; do sleep 0.2; done" });
const started: StartedProcess[] = [];

function start(...command: string[]): StartedProcess {
  started.push(startProcess(...site.client.wrapCommand(...command), { cwd: site.folder.path }));
  return started.at(-1)!;
}

function startOperation(command: string): StartedProcess {
  const script = join(__dirname, "../harness/holdLock.ts");
  return start(process.execPath, "-r", TYPESCRIPT_LOADER, script, command, "servers.json");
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
