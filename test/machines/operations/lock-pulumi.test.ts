import "../../../dev/harness/isolateEnvironment.ts";
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { stringify } from "yaml";
import { LAB_PASSPHRASE, ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { StackFile } from "../../../dev/harness/stackFile.ts";
import type { HistoryEntry } from "../../../commands/history/mergeHistory.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { type StartedProcess, startProcess } from "../../support/startProcess.ts";
import { HA_CLUSTER } from "../harness/deploySite.ts";
import { ExternalClient } from "../harness/load-balancers.ts";
import { runSyncOrThrow } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";

const site = Site.open({ image: "debian-12" });
const client = ExternalClient.create(site);
const folder = temporaryFolder();
const [keyFile, configFile] = [join(folder.path, "key"), join(folder.path, "Pulumi.acme.yaml")];
const STACK_ARGUMENTS = ["--stack", "acme", "--config-file", configFile];
const started: StartedProcess[] = [];
let stack: Stack;

function start(...command: string[]): StartedProcess {
  started.push(startProcess(...client.wrapCommand(...command, ...STACK_ARGUMENTS), { cwd: ROOT, env: stack.env }));
  return started.at(-1)!;
}

const cli = (...args: string[]) => start(...HA_CLUSTER, ...args);
const up = () => start("pulumi", "up", "--yes", "--skip-preview", "--suppress-outputs");
const runOnAll = (script: string) => Promise.all(site.machines.map((machine) => machine.output(script)));

/** Starts an `up` whose first push waits until the unit `pause` is stopped. */
async function startPausedUp(healthCheck: string): Promise<StartedProcess> {
  StackFile.read(configFile).set("services.web.healthCheck", healthCheck).write(configFile);
  await runOnAll("systemd-run -u pause flock /var/lib/ha-cluster/lock sleep inf");
  const run = up();
  await run.waitFor(/Command .* (updating|creating)/);
  await until(
    "a push",
    () => runOnAll("pgrep -f 'flock -[w]' || :"),
    (pids) => pids.some(Boolean),
  );
  return run;
}

async function readHistory(): Promise<string[]> {
  const { operations } = JSON.parse(await cli("history", "--json").ends("ok")) as { operations: HistoryEntry[] };
  return operations.map(({ command, result, servers }) => `${command} ${result} ${servers.length}`);
}

async function bootHost(number: number): Promise<object> {
  const [hostname, ipv4, internal] = [`lb${number}`, `203.0.113.4${number}`, `198.51.100.21${number}`];
  const machine = await site.boot(hostname, ["external", "internal"]);
  const hostKey = await machine.output(`set -e
    ip addr add ${ipv4}/27 dev eth0; ip addr add ${internal}/25 dev eth1; echo 127.0.1.1 ${hostname} >>/etc/hosts
    ip route add default via 203.0.113.62
    useradd -m ops; echo 'ops ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/ops
    mkdir ~ops/.ssh; echo '${readFileSync(`${keyFile}.pub`, "utf8")}' >~ops/.ssh/authorized_keys
    ssh-keygen -q -t ecdsa -N '' -f /etc/ssh/ssh_host_ecdsa_key; systemctl start ssh
    systemd-run -q python3 -m http.server --bind ${internal} --directory /srv 8080
    cut -d ' ' -f 1,2 /etc/ssh/ssh_host_ecdsa_key.pub`);
  return { hostname, release: "debian-12", external: { ipv4 }, internal, user: "ops", hostKey };
}

before(async () => {
  runSyncOrThrow("ssh-keygen", "-q", "-t", "rsa", "-b", "2048", "-m", "PKCS8", "-N", "", "-f", keyFile);
  const [dc1, dc2] = await Promise.all([1, 2].map(bootHost));
  const config = {
    "ha-cluster:customer": "acme",
    "ha-cluster:datacenters": { dc1: {}, dc2: {} },
    "ha-cluster:quorumRisk": { acceptedBy: "J. Doe", on: "2026-11-22" },
    "ha-cluster:machines": { source: "existing", loadBalancers: { dc1, dc2 } },
    "ha-cluster:external": {
      ipv4: { cidr: "203.0.113.32/27", gateway: "203.0.113.62" },
      vipRanges: ["203.0.113.48/32"],
    },
    "ha-cluster:internal": { cidr: "198.51.100.128/25", vip: "198.51.100.200" },
    "ha-cluster:vips": { www: { ipv4: "203.0.113.48" } },
    "ha-cluster:vrrp": { routerIds: { ipv4: 12, ipv6: 14, internal: 13 }, transport: "multicast" },
    "ha-cluster:services": { web: { http: 80, servers: "app", healthCheck: "/" } },
    "ha-cluster:appServers": { app: { port: 8080, addresses: ["198.51.100.211", "198.51.100.212"] } },
  };
  writeFileSync(configFile, stringify({ config }));
  stack = await Stack.open({ name: "acme", state: folder.path, passphrase: LAB_PASSPHRASE, configFile });
  const secrets = {
    rootSecret: `v2.${randomBytes(33).toString("base64")}`,
    "machines.privateKey": readFileSync(keyFile, "utf8"),
  };
  for (const [key, input] of Object.entries(secrets))
    await stack.runOrThrow(["config", "set", "--secret", "--path", `ha-cluster:${key}`, ...STACK_ARGUMENTS], { input });
  await up().ends("ok");
});
afterEach(() => started.splice(0).forEach((each) => each.signal("SIGKILL")));
after(() => {
  site.close();
  folder.remove();
});

test("`pulumi up` holds the lock until its last push, and then releases it", async () => {
  const run = await startPausedUp("/?1");
  assert.match(await cli("server", "drain", "app-1").ends("failed"), /locked by the `pulumi up` that \S+@/);
  assert.match(await cli("status").ends("ok"), /Locked by the `pulumi up`/);
  await runOnAll("systemctl stop pause");
  await run.ends("ok");
  assert.deepEqual(await runOnAll("cat /run/ha-cluster/operation*"), ["", ""]);
  assert.deepEqual(await readHistory(), ["up ok 2", "up ok 2"]);
});

test("`unlock` stops `pulumi up` after its current push, and the next `up` can run", async () => {
  const run = await startPausedUp("/?2");
  assert.match(await cli("unlock", "--yes").ends("ok"), /This stops the `pulumi up`/);
  await runOnAll("systemctl stop pause");
  assert.match(await run.ends("failed"), /somebody ran `ha-cluster unlock`/);
  assert.deepEqual((await runOnAll("grep -cF '/?2' /etc/haproxy/haproxy.cfg || :")).sort(), ["0", "1"]);
  await up().ends("ok");
});

test("the history shows an `up` whose step failed", async (t) => {
  StackFile.read(configFile).set("services.web.healthCheck", "/?4").write(configFile);
  await runOnAll("rm /opt/ha-cluster/push.sh");
  await up().ends("failed");
  t.diagnostic(await cli("history").ends("ok"));
  assert.equal((await readHistory()).at(-1), "up failed 0");
});
