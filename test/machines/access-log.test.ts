import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { exec, execOrThrow } from "../../clients/process/exec.ts";
import { until } from "../../clients/process/poll.ts";
import type { SshAccess } from "../../clients/pulumi/sshAccess.ts";
import { ACCESS_LOG_FOLDER, ACCESS_LOG_SERVICE } from "../../core/tiers/balancer/plan/accessLog.ts";
import { DerivedSecrets } from "../../core/secrets/derive.ts";
import { toOpenSshPrivateKey } from "../../core/secrets/openssh.ts";
import type { AccessLogOptions } from "../../commands/logs/accessLogs.ts";
import { temporaryFolder } from "../support/folder.ts";
import type { RawStack } from "../support/specs.ts";
import { SlowAppServer } from "./harness/app.ts";
import {
  assertDone,
  balancerSecretsBundle,
  ExternalClient,
  generateCertificate,
  listHeldVips,
  untilMaster,
} from "./harness/load-balancers.ts";
import type { Machine } from "./harness/machine.ts";
import { Site } from "./harness/site.ts";
import { renderCluster } from "./serving/harness/renderCluster.ts";
import { buildServingStack, SITE_URL } from "./serving/harness/servingCluster.ts";

const VIPS = [new URL(SITE_URL).host];
const CLIENT = "203.0.113.58";

const buildSettings = (keys: RawStack = {}) => ({
  serverCount: 1,
  stack: buildServingStack("python", {
    services: { web: { http: 80, redirects: [{ path: "/moved", location: "/" }] } },
    ...keys,
  }),
});

const folder = temporaryFolder();
let site: Site;
let balancers: Machine[];
let client: ExternalClient;
let app: SlowAppServer;

before(async () => {
  site = Site.open();
  site.image ??= "debian-13";
  client = ExternalClient.create(site);
  balancers = await Promise.all(["lb-dc1", "lb-dc2"].map((name) => site.boot(name, ["external", "internal"])));
  const { plan, bundles } = renderCluster(buildSettings());
  app = await SlowAppServer.start(site, plan.appServers[0]!.internal);
  const secrets = balancerSecretsBundle(await generateCertificate(balancers[0]!, "www"));
  const { publicKey, privateKey } = new DerivedSecrets("of-the-tests-9xQ7-32-long-Lm4P-fGh2").clientKey(1);
  const sshAccess: SshAccess = { ssh: {}, sshKnownHosts: [], sshPrivateKey: toOpenSshPrivateKey(privateKey) };
  for (const machine of balancers) {
    assertDone(await machine.push("load-balancer", "secrets", secrets));
    assertDone(await machine.push("load-balancer", "files", bundles[machine.name]!));
    await untilMaster(balancers[0]!, VIPS);
    const hostKey = await machine.output(`set -e
      ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key; systemctl restart ssh
      useradd -m -s /bin/bash debian; mkdir ~debian/.ssh; echo '${publicKey}' >~debian/.ssh/authorized_keys
      echo 'debian ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/debian; echo "127.0.1.1 $(hostname)" >>/etc/hosts
      cut -d ' ' -f 1,2 /etc/ssh/ssh_host_ed25519_key.pub`);
    const address = plan.loadBalancers.find(({ id }) => id === machine.name)!.external.ipv4;
    sshAccess.ssh[machine.name] = `ssh debian@${address}`;
    sshAccess.sshKnownHosts.push(`${address} ${hostKey}`);
  }
  const servers = balancers.map(({ name }) => ({ name }));
  writeFileSync(join(folder.path, "access"), JSON.stringify({ servers, sshAccess }));
  mkdirSync(join(folder.path, "tmp"));
  await until(
    "a page",
    () => client.get(SITE_URL),
    (body) => body === "served",
    { seconds: 60 },
  );
});
after(() => {
  app.stop();
  site.close();
  folder.remove();
});

async function push(machine: Machine, keys?: RawStack): Promise<void> {
  assertDone(await machine.push("load-balancer", "files", renderCluster(buildSettings(keys)).bundles[machine.name]!));
}

async function findActiveBalancer(): Promise<Machine> {
  return balancers[(await listHeldVips(balancers[0]!, VIPS)).length > 0 ? 0 : 1]!;
}

function buildLogsCommand(options: AccessLogOptions): [string, string[]] {
  const script = [join(import.meta.dirname, "harness/appClient.ts")];
  return client.wrapCommand(process.execPath, ...script, folder.path, JSON.stringify({ ...options, requests: true }));
}

async function readLogs(options: AccessLogOptions): Promise<string[]> {
  return (await execOrThrow(...buildLogsCommand(options))).split("\n").slice(0, -1);
}

function waitForLogs(options: AccessLogOptions, count: number): Promise<string[]> {
  return until(
    `${count} lines`,
    () => readLogs(options),
    (lines) => lines.length >= count,
    { seconds: 60 },
  );
}

test("the load balancers' requests are merged by time and filtered, and stay out of the journal", async () => {
  const active = await findActiveBalancer();
  const standby = balancers.find((machine) => machine !== active)!;
  await client.get(`${SITE_URL}/merged/1`);
  // Reach the standby's listener although it lacks the VIP.
  await standby.output(`ip route add local ${VIPS[0]!} dev lo; curl -s ${SITE_URL}/moved/merged/2
    ip route del local ${VIPS[0]!} dev lo`);
  await client.get(`${SITE_URL}/merged/3`);
  const grep = "/merged/\\d";
  const lines = await waitForLogs({ grep }, 3);
  assert.deepEqual(
    lines.map((line) => [line.split(" ")[0], /merged\/(\d)/.exec(line)![1]]),
    [active, standby, active].map(({ name }, index) => [name, `${index + 1}`]),
  );
  assert.match(
    lines[0]!,
    /^lb-dc\d \S+Z 203\.0\.113\.58 203\.0\.113\.48 "GET \/merged\/1" 200 \d+ \d+ms web\/dev-app-dc\d-1 -- \S{36} "-" "curl\/\S+"$/,
  );
  assert.deepEqual(await readLogs({ grep, lines: 2 }), lines.slice(1));
  assert.deepEqual(await readLogs({ grep, status: ["3xx", "404"], since: "1h" }), [lines[1]]);
  assert.deepEqual(await readLogs({ grep, since: lines[2]!.split(" ")[1]! }), [lines[2]]);
  for (const [options, message] of [
    [{ since: "soon" }, /invalid --since/],
    [{ grep: "'(" }, /invalid --grep: Unmatched \(/],
  ] as const) {
    const { code, stderr } = await exec(...buildLogsCommand(options));
    assert.equal(code, 1);
    assert.match(stderr, message);
  }
  assert.equal(await active.output("journalctl -q -o cat | grep -c merged/1 || :"), "0");
});

test("a request that outlasts a reload is logged", async () => {
  const active = await findActiveBalancer();
  const held = client.get(`${SITE_URL}/held`, 120);
  await until(
    "the download",
    () => client.get(`${SITE_URL}/holding`),
    (count) => count === "1",
  );
  await active.output("systemctl reload haproxy");
  await until(
    "a second worker",
    () => active.output("pgrep -c -x haproxy"),
    (count) => Number(count) > 2,
  );
  await client.get(`${SITE_URL}/release`);
  await held;
  await waitForLogs({ grep: "/held" }, 1);
});

test("a stalled writer delays no request and loses none of 20,000, which --follow prints once each", async (t) => {
  const active = await findActiveBalancer();
  await client.get(`${SITE_URL}/moved/burst/0`);
  const follower = spawn(...buildLogsCommand({ follow: true, json: true, grep: "/burst/" }));
  t.after(() => follower.kill());
  let output = "";
  follower.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
  const waitForOutput = (last: number) =>
    until(
      `request ${last}`,
      () => Promise.resolve(output.includes(`/burst/${last}"`) && output.endsWith("\n")),
      Boolean,
      { seconds: 90 },
    );
  await waitForOutput(0);

  await active.output(`systemctl kill --signal=STOP ${ACCESS_LOG_SERVICE}`);
  const curl = ["curl", "-s", "-A", "x".repeat(400), "-w", "%{http_code}\n", `${SITE_URL}/moved/burst/[1-20000]`];
  assert.equal(await execOrThrow(...client.wrapCommand(...curl)), "302\n".repeat(20_000));
  await active.output(`systemctl kill --signal=CONT ${ACCESS_LOG_SERVICE}; systemctl restart ${ACCESS_LOG_SERVICE}`);
  await waitForOutput(20_000);
  await client.get(`${SITE_URL}/moved/burst/20001`);
  await waitForOutput(20_001);
  const requests = output
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as { id: string; client: string });
  assert.deepEqual([requests.length, new Set(requests.map(({ id }) => id)).size], [20_002, 20_002]);
  assert.equal(requests[0]!.client, CLIENT);
  assert.equal(await active.output(`find ${ACCESS_LOG_FOLDER} -size +10M`), "");
  assert.equal((await readLogs({ since: "1h", grep: "/burst/" })).length, 20_002);

  follower.kill();
  await until(
    "the reader to exit",
    () => active.run("pgrep -f '[r]ead-access-log'"),
    ({ code }) => code === 1,
  );
});

test("files beyond the retention or the size limit are deleted, and 0 days deletes all and logs nothing", async () => {
  const active = await findActiveBalancer();
  const listPlanted = () => active.output(`cd ${ACCESS_LOG_FOLDER}; echo 100000000?.log.gz`);
  await active.output(`cd ${ACCESS_LOG_FOLDER}; touch 1000000001.log.gz 1000000004.log.gz; truncate -s 2G 1000000002.log.gz
    touch -d '-49 hours' 1000000003.log.gz; touch -d '-46 hours' 1000000004.log.gz`);
  await push(active, { haproxy: { accessLogDays: 2 } });
  await until("old files to be deleted", listPlanted, (names) => names === "1000000004.log.gz");
  assert.equal(await findActiveBalancer(), active);
  assert.equal(await active.output(`stat -c %a ${ACCESS_LOG_FOLDER}`), "700");

  for (const machine of [balancers.find((each) => each !== active)!, active])
    await push(machine, { haproxy: { accessLogDays: 0 } });
  assert.equal(await client.get(`${SITE_URL}/unlogged`, 10), "served");
  for (const machine of balancers) {
    const traces = `ls -d ${ACCESS_LOG_FOLDER}; journalctl -q -o cat | grep unlogged; systemctl list-units --no-legend '*access-log*'`;
    assert.equal((await machine.run(traces)).stdout, "");
  }
});
