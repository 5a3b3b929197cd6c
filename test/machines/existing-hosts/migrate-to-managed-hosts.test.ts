import assert from "node:assert/strict";
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { stringify } from "yaml";
import { exec, execOrThrow } from "../../../clients/process/exec.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { StackFile } from "../../../dev/harness/stackFile.ts";
import { until } from "../../../clients/process/poll.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { Traffic } from "../../../commands/drill/traffic/traffic.ts";
import { temporaryFolder } from "../../support/folder.ts";
import {
  parseLostRuleDigests,
  renderHandwrittenHaproxy,
  renderHandwrittenKeepalived,
} from "../../support/handwrittenConfigs.ts";
import { assertOnlyVipMoveResets, MASTER_TRANSITIONS_COMMAND, parseVipMoveTimes } from "../../support/vipMoves.ts";
import { ExternalClient } from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { runSyncOrThrow } from "../harness/shell.ts";
import { HOST_RELEASE } from "../harness/image.ts";
import { Site } from "../harness/site.ts";

/*
 * Moves a group behind existing load balancers from unmanaged addresses to managed hosts, and back. Uses the real
 * Pulumi CLI, which runs in the client's network namespace.
 */

const [VIP, INTERNAL_VIP] = ["203.0.113.48", "198.51.100.200"];
const NUMBERS = [1, 2, 3];
const EXISTING_SETUP = {
  vip: VIP,
  internalVip: INTERNAL_VIP,
  password: "hunter2",
  hasAccessRules: true,
  backends: NUMBERS.map((number) => `198.51.100.${192 + number}:8080`),
};
const WEB = { web1: "198.51.100.221", web2: "198.51.100.222" };

const folder = temporaryFolder();
const keyFile = join(folder.path, "key");
const vipMoveTimes = new Set<number>();
let site: Site;
let client: ExternalClient;
let balancers: Machine[];
let hosts: Machine[];
let traffic: Traffic;
let stack: Stack;

/** Authorizes the operator's SSH key on a machine, and returns its host key. */
async function enableSsh(machine: Machine): Promise<string> {
  const key = await machine.output(
    `mkdir -p -m 0700 /root/.ssh; cat >/root/.ssh/authorized_keys <<'END'\n${runSyncOrThrow("cat", `${keyFile}.pub`)}END\n` +
      "ssh-keygen -A >/dev/null; cat /etc/ssh/ssh_host_ed25519_key.pub",
  );
  // Restarting sshd while the boot is starting it may leave it stopped.
  await until(
    `sshd on ${machine.name}`,
    () => machine.run("ss -Hltn 'sport = :22' | grep -q . || { systemctl start ssh; exit 1; }"),
    ({ code }) => code === 0,
  );
  return key.split(" ").slice(0, 2).join(" ");
}

async function setUpExistingBalancer(machine: Machine, index: number): Promise<void> {
  await machine.output(
    `ip addr add 203.0.113.${33 + index}/27 dev eth0; ip addr add 198.51.100.${193 + index}/26 dev eth1; ` +
      "mkdir /run/www && echo theirs >/run/www/index.html && rm -rf /opt/ha-cluster && " +
      `systemd-run -q --unit=theirs python3 -m http.server -b 198.51.100.${193 + index} -d /run/www 8080`,
  );
  await machine.run("cat >/etc/keepalived/keepalived.conf", renderHandwrittenKeepalived(EXISTING_SETUP));
  await machine.run("cat >/etc/haproxy/haproxy.cfg", renderHandwrittenHaproxy(EXISTING_SETUP));
  await machine.output("systemctl -q enable --now haproxy keepalived");
}

before(async () => {
  site = Site.open({ image: HOST_RELEASE });
  client = ExternalClient.create(site);
  await execOrThrow("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", keyFile]);
  balancers = await Promise.all(NUMBERS.map((number) => site.boot(`lb${number}`, ["external", "internal"])));
  hosts = await Promise.all(Object.keys(WEB).map((name) => site.boot(name, ["internal"])));
  await Promise.all(balancers.map(setUpExistingBalancer));
  await Promise.all(
    hosts.map((machine, index) =>
      machine.output(`ip addr add ${Object.values(WEB)[index]!}/26 dev eth0; rm -rf /opt/ha-cluster`),
    ),
  );
  const [keys, webKeys] = await Promise.all([balancers, hosts].map((all) => Promise.all(all.map(enableSsh))));
  const login = (hostKey: string) => ({ user: "root", hostKey });
  const config = {
    datacenters: { dc1: {}, dc2: {}, dc3: {} },
    machines: {
      source: "existing",
      loadBalancers: Object.fromEntries(
        keys!.map((key, index) => [
          `dc${index + 1}`,
          {
            ...{ hostname: `lb${index + 1}`, external: { ipv4: `203.0.113.${33 + index}` } },
            ...{ internal: `198.51.100.${193 + index}`, ...login(key) },
          },
        ]),
      ),
    },
    external: { ipv4: { cidr: "203.0.113.0/26", gateway: "203.0.113.62" }, vipRanges: [VIP] },
    internal: { cidr: "198.51.100.128/25", vip: INTERNAL_VIP },
    vips: { www: { ipv4: VIP } },
    vrrp: { routerIds: { ipv4: 12, ipv6: 14, internal: 13 }, transport: "multicast" },
    services: { web: { http: 80, healthCheck: "/" } },
  };
  const theirs = { addresses: NUMBERS.map((number) => `198.51.100.${192 + number}`) };
  const release = join(folder.path, "shop");
  mkdirSync(release);
  writeFileSync(
    join(release, "wsgi.py"),
    'def application(environ, start):\n    start("200 OK", [])\n    return [b"ours"]\n',
  );
  const jump = { host: "203.0.113.33", ...login(keys![0]!) };
  const described = Object.entries(WEB).map(([name, internal], index) => [
    name,
    { datacenter: `dc${index + 1}`, internal, ...login(webKeys![index]!), jump },
  ]);
  const ours = { release, hosts: Object.fromEntries(described) as unknown };
  const bin = join(folder.path, "bin");
  mkdirSync(bin);
  const [file, args] = client.wrapCommand("pulumi");
  writeFileSync(join(bin, "pulumi"), `#!/bin/sh\nPATH=\${PATH#*:}\nexec ${file} ${args.join(" ")} "$@"\n`);
  chmodSync(join(bin, "pulumi"), 0o755);
  const { env } = await Stack.openExisting({ name: "hosts" });
  const environment = { PATH: `${bin}:${env["PATH"]!}` };
  const state = join(folder.path, "state");
  mkdirSync(state);
  stack = await Stack.open({ name: "hosts", state, passphrase: "of the tests", environment });
  const [before, now] = ["theirs", "ours"].map((name) => join(folder.path, `${name}.yaml`)) as [string, string];
  const all = Object.entries({ ...config, appServers: { app: theirs } }).map(([key, value]) => [
    `ha-cluster:${key}`,
    value,
  ]);
  writeFileSync(before, stringify({ config: Object.fromEntries(all) as unknown }));
  for (const [key, input] of Object.entries({
    rootSecret: "fGh2-of-the-tests-9xQ7-32-long-Lm4P",
    "machines.privateKey": runSyncOrThrow("cat", keyFile),
    "vrrp.password": EXISTING_SETUP.password,
  })) {
    const where = ["--path", `ha-cluster:${key}`, "--stack", "hosts", "--config-file", before];
    await stack.runOrThrow(["config", "set", "--secret", ...where], { input });
  }
  StackFile.read(before).set("appServers.app", ours).write(now);
  traffic = Traffic.start([{ url: `http://${VIP}/`, contains: "rs" }], {
    ...{ perSecond: 20, timeout: 5000, via: (...command) => client.wrapCommand(...command) },
  });
});
after(async () => {
  await traffic?.stop();
  site.close();
  folder.remove();
});

async function pulumi(command: string, file: string): Promise<void> {
  const args = [
    command,
    "--yes",
    "--skip-preview",
    "--stack",
    "hosts",
    "--config-file",
    join(folder.path, `${file}.yaml`),
  ];
  const { code, stdout, stderr } = await stack.pulumi(args);
  assert.equal(code, 0, stdout + stderr);
  for (const moment of parseVipMoveTimes(
    await Promise.all(balancers.map((each) => each.output(MASTER_TRANSITIONS_COMMAND))),
  ))
    vipMoveTimes.add(moment);
}

/** Runs an ha-cluster command in the client's network namespace. */
async function cli(command: "preflight" | "verify", file: string): Promise<string> {
  const place = ["--stack", "hosts", "--config-file", join(folder.path, `${file}.yaml`), "--json"];
  const [program, args] = client.wrapCommand(process.execPath, "commands/main.ts", command, ...place);
  const { stdout, stderr } = await exec(program, args, { cwd: ROOT, env: stack.env });
  assert.match(stdout, /^[[{]/, stderr);
  return stdout;
}

const waitForResponse = (wanted: string): Promise<string> =>
  until(
    `${wanted} to answer`,
    () => client.get(`http://${VIP}/`),
    (text) => text.trim() === wanted,
    { seconds: 20 },
  );

test("adopted load balancers keep using their existing backends", async () => {
  const file = join(folder.path, "theirs.yaml");
  const digests = parseLostRuleDigests(await cli("preflight", "theirs"));
  StackFile.read(file).set("machines.acceptLostRules", digests).write(file);
  await pulumi("up", "theirs");
  await waitForResponse("theirs");
});

test("a group moves from unmanaged addresses to managed hosts in one run", async () => {
  const findings = JSON.parse(await cli("preflight", "ours")) as { host: string }[];
  assert.deepEqual(
    findings.filter(({ host }) => host in WEB),
    [],
  );
  await pulumi("up", "ours");
  await waitForResponse("ours");
  assert.deepEqual((JSON.parse(await cli("verify", "ours")) as { findings: unknown[] }).findings, []);
});

test("moving the group back to unmanaged addresses cleans up the hosts, and keeps the application's files", async () => {
  await pulumi("up", "theirs");
  await waitForResponse("theirs");
  for (const host of hosts)
    assert.equal(
      await host.output("ls -d /srv/app /etc/ha-cluster /opt/ha-cluster /var/lib/ha-cluster 2>/dev/null || :"),
      "/srv/app",
    );
});

test("requests failed only while a VIP was moving", async (t) => {
  const attempts = await traffic.stop();
  t.diagnostic(
    `${attempts.length} requests; reset while the VIP moved: ${assertOnlyVipMoveResets(attempts, vipMoveTimes)}`,
  );
});
