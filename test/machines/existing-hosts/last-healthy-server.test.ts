import "../../../dev/harness/isolateEnvironment.ts";
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { stringify } from "yaml";
import { SHOW_BACKENDS_COMMAND } from "../../../clients/ssh/balancers/haproxyStats.ts";
import { LAB_PASSPHRASE, ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { StackFile } from "../../../dev/harness/stackFile.ts";
import type { HistoryEntry } from "../../../commands/history/mergeHistory.ts";
import { lastScreen } from "../../support/lastScreen.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { writeRelease } from "../../support/sampleReleases.ts";
import { startProcess } from "../../support/startProcess.ts";
import { HA_CLUSTER } from "../harness/deploySite.ts";
import { HOST_RELEASE } from "../harness/image.ts";
import { ExternalClient } from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { runSyncOrThrow } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";

// Runs the real `pulumi up` against a group of two servers, of which one or both are out of rotation.

const site = Site.open({ image: HOST_RELEASE });
const client = ExternalClient.create(site);
const folder = temporaryFolder();
const [keyFile, configFile] = [join(folder.path, "key"), join(folder.path, "Pulumi.acme.yaml")];
const STACK_ARGUMENTS = ["--stack", "acme", "--config-file", configFile];
const UP = ["pulumi", "up", "--yes", "--skip-preview"];
let stack: Stack;
/** The server that runs the migration and is usually updated first, and the other one. */
let first: Machine, second: Machine;

function run(outcome: "ok" | "failed", ...command: string[]): Promise<string> {
  const options = { cwd: ROOT, env: stack.env };
  return startProcess(...client.wrapCommand(...command, ...STACK_ARGUMENTS), options).ends(outcome);
}

const findMachine = (name: string): Machine => site.machines.find((each) => each.name === name)!;
const readAppPid = (machine: Machine): Promise<string> => machine.output("systemctl show -p MainPID app");

async function setSecret(key: string, input: string): Promise<void> {
  await stack.runOrThrow(["config", "set", "--secret", "--path", `ha-cluster:${key}`, ...STACK_ARGUMENTS], { input });
}

function writeShop(page: string): void {
  writeRelease(join(folder.path, "shop"), {
    "wsgi.py": `def application(_, start):\n    start("200 OK", [])\n    return [b"${page}"]\n`,
    "page.txt": page,
  });
}

async function stopApps(...machines: Machine[]): Promise<void> {
  for (const machine of machines) await machine.output("systemctl stop app");
  for (const balancer of ["lb1", "lb2"].map(findMachine))
    await until(
      "the failed health checks",
      () => balancer.run(`${SHOW_BACKENDS_COMMAND} | grep -c '^web web. DOWN'`),
      ({ stdout }) => Number(stdout) === machines.length,
    );
}

async function bootHost(hostname: string, internal: string, ipv4?: string): Promise<object> {
  const machine = await site.boot(hostname, ipv4 ? ["external", "internal"] : ["internal"]);
  const hostKey = await machine.output(`set -e
    ${ipv4 ? `ip addr add ${ipv4}/27 dev eth0; ip route add default via 203.0.113.62` : ""}
    ip addr add ${internal}/25 dev ${ipv4 ? "eth1" : "eth0"}; rm -rf /opt/ha-cluster
    mkdir -p /root/.ssh; echo '${readFileSync(`${keyFile}.pub`, "utf8")}' >/root/.ssh/authorized_keys
    ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key; systemctl start ssh
    cut -d ' ' -f 1,2 /etc/ssh/ssh_host_ed25519_key.pub`);
  return { internal, user: "root", hostKey, release: HOST_RELEASE, ...(ipv4 && { hostname, external: { ipv4 } }) };
}

before(async () => {
  runSyncOrThrow("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", keyFile);
  const [dc1, dc2, web1, web2] = await Promise.all([
    ...[1, 2].map((number) => bootHost(`lb${number}`, `198.51.100.21${number}`, `203.0.113.4${number}`)),
    ...[1, 2].map((number) => bootHost(`web${number}`, `198.51.100.22${number}`)),
  ]);
  const jump = { host: "203.0.113.41", user: "root", hostKey: (dc1 as { hostKey: string }).hostKey };
  const hosts = { web1: { ...web1, datacenter: "dc1", jump }, web2: { ...web2, datacenter: "dc2", jump } };
  const keys = {
    customer: "acme",
    datacenters: { dc1: {}, dc2: {} },
    quorumRisk: { acceptedBy: "J. Doe", on: "2026-11-22" },
    machines: { source: "existing", loadBalancers: { dc1, dc2 } },
    external: { ipv4: { cidr: "203.0.113.32/27", gateway: "203.0.113.62" }, vipRanges: ["203.0.113.48/32"] },
    internal: { cidr: "198.51.100.128/25", vip: "198.51.100.200" },
    vips: { www: { ipv4: "203.0.113.48" } },
    vrrp: { routerIds: { ipv4: 12, ipv6: 14, internal: 13 }, transport: "multicast" },
    services: { web: { http: 80, servers: "app" } },
    appServers: { app: { hosts, release: join(folder.path, "shop"), migrate: "cat page.txt >>/dev/shm/migrations" } },
  };
  const config = Object.fromEntries(Object.entries(keys).map(([key, value]) => [`ha-cluster:${key}`, value]));
  writeFileSync(configFile, stringify({ config }));
  stack = await Stack.open({ name: "acme", state: folder.path, passphrase: LAB_PASSPHRASE, configFile });
  await setSecret("rootSecret", `v2.${randomBytes(33).toString("base64")}`);
  await setSecret("machines.privateKey", readFileSync(keyFile, "utf8"));
  await setSecret("appServers.app.secrets.TOKEN", "the first token");
  writeShop("v1");
  await run("ok", ...UP);
  [first, second] = [findMachine("web1"), findMachine("web2")];
  if ((await first.run("test -e /dev/shm/migrations")).code !== 0) [first, second] = [second, first];
});
after(() => {
  site.close();
  folder.remove();
});

test("beside a drained server, only a change that restarts the other one is refused, until the variable is set", async () => {
  await run("ok", ...HA_CLUSTER, "server", "drain", second.name);
  const pid = await readAppPid(first);
  StackFile.read(configFile).set("appServers.app.keepReleases", 9).write(configFile);
  await run("ok", ...UP);

  const refusal = new RegExp(`${first.name} is the last healthy server .*${second.name} is drained`);
  await setSecret("appServers.app.secrets.TOKEN", "the second token");
  assert.match(lastScreen(await run("failed", ...UP)), refusal);
  await setSecret("appServers.app.secrets.TOKEN", "the first token");
  writeShop("v2");
  assert.match(await run("failed", ...UP), refusal);
  assert.equal(await second.output("cat /dev/shm/migrations"), "v2");
  assert.equal(await readAppPid(first), pid);
  assert.equal(await client.get("http://203.0.113.48/"), "v1");

  await run("ok", "env", "HA_CLUSTER_RESTART_LAST_HEALTHY=1", ...UP);
  assert.equal(await first.output("cat /srv/app/current/page.txt"), "v2");
  await run("ok", ...HA_CLUSTER, "server", "ready", second.name);
});

test("a failed release ends with its server, cause and fix, and is one row of the history", async (t) => {
  writeFileSync(join(folder.path, "shop", "wsgi.py"), "import no_such_module\n");
  t.after(() => writeShop("v2"));
  const screen = lastScreen(await run("failed", ...UP));
  t.diagnostic(screen);
  assert.match(screen, new RegExp(`${first.name}[^]*no_such_module[^]*pulumi up`));
  const history = await run("ok", ...HA_CLUSTER, "history", "--json", "--limit", "1");
  const { result, failedServers } = (JSON.parse(history) as { operations: HistoryEntry[] }).operations[0]!;
  assert.deepEqual([result, failedServers], ["failed", [first.name]]);
});

test("an unhealthy server is repaired first, and so is a group without a healthy server", async () => {
  for (const [index, stopped] of [[second], [first, second]].entries()) {
    await stopApps(...stopped);
    await setSecret("appServers.app.secrets.TOKEN", `token number ${index}`);
    StackFile.read(configFile)
      .set("appServers.app.environment", { ROUND: `${index}` })
      .write(configFile);
    await run("ok", ...UP);
  }
});

test("restart begins with a drained server, and restarts the last healthy one only with --force", async () => {
  await run("ok", ...HA_CLUSTER, "server", "drain", second.name);
  const [firstPid, secondPid] = [await readAppPid(first), await readAppPid(second)];
  assert.match(await run("failed", ...HA_CLUSTER, "restart"), new RegExp(`${first.name} is the last healthy server`));
  assert.equal(await readAppPid(first), firstPid);
  assert.notEqual(await readAppPid(second), secondPid);
  await run("ok", ...HA_CLUSTER, "restart", "--server", first.name, "--force");
  assert.notEqual(await readAppPid(first), firstPid);
  assert.match(await run("ok", ...HA_CLUSTER, "history"), /restart/);
});
