import assert from "node:assert/strict";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { exec, execOrThrow } from "../../../clients/exec";
import { buildPulumiEnvironment } from "../../../clients/pulumi/stack";
import { waitForSteadyTraffic } from "../../../harness/rollout";
import { StackFile } from "../../../harness/stackFile";
import { groupFailures } from "../../../operations/traffic/summary";
import { Traffic } from "../../../operations/traffic/traffic";
import { installPackage, packTarball } from "../../daemons/pulumi/install";
import { temporaryFolder } from "../../support/folder";
import type { Machine } from "../harness/machine";
import { Site } from "../harness/site";

const GATEWAY = { ipv4: "203.0.113.62", ipv6: "2001:db8:40::90" };
const CUSTOMERS = ["acme", "bakery", "cinema"].map((name, index) => ({
  name,
  host: { ipv4: `203.0.113.${33 + index}`, ipv6: `2001:db8:40:${index + 1}::1` },
  vip: { ipv4: `203.0.113.${48 + index}`, ipv6: `2001:db8:40:${index + 1}ff::1` },
}));
const PER_SECOND = 5;

describe("the installed package, with three customers' hand-built load balancers in one project", () => {
  const folder = temporaryFolder();
  const inHome = (name: string): string => join(folder.path, name);
  const project = inHome("project");
  const site = Site.open();
  const namespace = site.addNamespace("operator", ["external"]);
  const via = (...command: string[]): [string, string[]] => ["ip", ["netns", "exec", namespace, ...command]];
  let hosts: Machine[];
  let env: NodeJS.ProcessEnv;
  let traffic: Traffic | undefined;

  async function runCli(exitCode: number, ...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await exec(...via("node_modules/.bin/ha-cluster", ...args), {
      cwd: project,
      env,
      input: "y\n",
    });
    assert.equal(code, exitCode, stdout + stderr);
    return stdout;
  }

  function editStack(name: string, edit: (file: StackFile) => StackFile): void {
    const path = join(project, `Pulumi.${name}.yaml`);
    edit(StackFile.read(path)).write(path);
  }

  async function bootHost({ name, host, vip }: (typeof CUSTOMERS)[number], index: number): Promise<Machine> {
    const machine = await site.boot(`${name}-lb`, ["external"]);
    machine.write("/root/.ssh/authorized_keys", readFileSync(inHome("key.pub"), "utf8"));
    machine.write("/etc/network/interfaces", "auto lo\niface lo inet loopback\nsource /etc/network/interfaces.d/*\n");
    machine.write(
      "/etc/haproxy/haproxy.cfg",
      `defaults
  mode http
  timeout connect 5s
  timeout client 30s
  timeout server 30s
listen web
  bind :80
  server app 127.0.0.1:8080 check
`,
    );
    machine.write(
      "/etc/keepalived/keepalived.conf",
      `vrrp_instance web {
  interface eth0
  virtual_router_id ${10 * (index + 1)}
  priority 100
  virtual_ipaddress {
    ${vip.ipv4}
  }
}
`,
    );
    const hostKey = await machine.output(`rm -r /opt/ha-cluster
      ip addr add ${host.ipv4}/27 dev eth0
      ip route add default via ${GATEWAY.ipv4}
      printf ${name} >/srv/index.html
      systemd-run -q python3 -m http.server -b 127.0.0.1 -d /srv 8080
      key=/etc/ssh/ssh_host_ed25519_key
      [ -e $key ] || ssh-keygen -q -t ed25519 -N '' -f $key
      systemctl reset-failed
      systemctl restart ssh
      systemctl -q enable --now haproxy keepalived
      cat $key.pub`);
    appendFileSync(inHome("known_hosts"), `${host.ipv4} ${hostKey}\n`);
    return machine;
  }

  before(async () => {
    await installPackage(await packTarball(folder.path), project);
    env = await buildPulumiEnvironment({ environment: { HOME: folder.path } });
    await execOrThrow(
      ...via("sh", "-ec", `ip addr add ${GATEWAY.ipv4}/27 dev eth0; ip addr add ${GATEWAY.ipv6}/48 dev eth0`),
    );
    await execOrThrow("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", inHome("key")]);
    writeFileSync(inHome("ssh_config"), `UserKnownHostsFile ${inHome("known_hosts")}\n`);
    hosts = await Promise.all(CUSTOMERS.map(bootHost));
    const login = ["--ssh-key", inHome("key"), "--ssh-config", inHome("ssh_config")];
    for (const { name, host } of CUSTOMERS)
      await runCli(0, "init", "--stack", name, ...login, "--from-hosts", `root@${host.ipv4}`);
    await Promise.all(
      CUSTOMERS.map(({ name }) =>
        execOrThrow(...via("pulumi", "up", "--yes", "--skip-preview", "--stack", name), {
          cwd: project,
          env: { ...env, PULUMI_CONFIG_PASSPHRASE_FILE: inHome(`.ha-cluster-${name}`) },
        }),
      ),
    );
    env.PULUMI_CONFIG_PASSPHRASE_FILE = inHome(".ha-cluster-bakery");
  });
  after(async () => {
    await traffic?.stop();
    site.close();
    folder.remove();
  });

  test("fleet preview shows IPv6 for all three, on a network from Pulumi.yaml", async (t) => {
    const path = join(project, "Pulumi.yaml");
    const ipv6 = { prefix: "2001:db8:40::/48", gateway: GATEWAY.ipv6 };
    StackFile.read(path).set("external", { value: { ipv6 } }).set("image", "for-cloud-stacks").write(path);
    for (const { name, host, vip } of CUSTOMERS)
      editStack(name, (file) =>
        file
          .set("ownConfig.ipv6Ports", [80])
          .set("vips.vip1.ipv6", vip.ipv6)
          .set("machines.loadBalancers.dc1.external.ipv6", host.ipv6),
      );
    const output = await runCli(0, "fleet", "preview");
    t.diagnostic(output);
    assert.match(output, /lb-dc1-config: update .*keepalived\.conf/);
    for (const { name, vip } of CUSTOMERS) assert.match(output, new RegExp(`^${name} +pending .* ${vip.ipv6}$`, "m"));
  });

  test("a failed canary leaves the others untouched, and the same command then adds IPv6 with no failed request", async (t) => {
    const targets = CUSTOMERS.map(({ name, vip }) => ({ url: `http://${vip.ipv4}/`, contains: name }));
    traffic = Traffic.start(targets, { perSecond: PER_SECOND, timeout: 5000, via });
    await waitForSteadyTraffic(traffic, PER_SECOND);
    const readPushes = () => Promise.all(hosts.slice(1).map((host) => host.output("cat /var/lib/ha-cluster/pushes")));
    const pushes = await readPushes();
    editStack("acme", (file) => file.set("external.ipv6", { prefix: "2001:db8:40::/48", gateway: "2001:db8:40::bad" }));
    const failure = await runCli(1, "fleet", "up");
    assert.match(failure, /::bad does not answer[^]*^acme +FAILED .*\nbakery +UNTOUCHED .*\ncinema +UNTOUCHED /m);
    assert.deepEqual(await readPushes(), pushes);

    editStack("acme", (file) => file.delete("external"));
    await runCli(0, "fleet", "up");
    assert.deepEqual(groupFailures(await traffic.stop()), []);
    t.diagnostic(`${traffic.attempts.length} requests`);
    for (const { name, vip } of CUSTOMERS)
      assert.equal(
        await execOrThrow(...via("curl", "-gs", "--noproxy", "*", "-m", "10", `http://[${vip.ipv6}]/`)),
        name,
      );
  });

  test("fleet status shows a customer whose server is off", async (t) => {
    hosts[2]!.kill();
    const output = await runCli(1, "fleet", "status");
    t.diagnostic(output);
    assert.match(output, /^acme +healthy +yes +\d.*\nbakery +healthy .*\ncinema +UNREACHABLE /m);
  });

  test("the passphrases differ, and are nowhere in the logs", async () => {
    const passphrases = CUSTOMERS.map(({ name }) => readFileSync(inHome(`.ha-cluster-${name}`), "utf8").trim());
    assert.equal(new Set(passphrases).size, CUSTOMERS.length);
    const logs = await execOrThrow("sh", ["-c", "cat .fleet/logs/*/*"], { cwd: project });
    assert.match(logs, /pulumi up --yes/);
    assert.ok(!passphrases.some((passphrase) => logs.includes(passphrase)));
  });

  test("a finished stack is skipped", async () => {
    assert.match(await runCli(0, "fleet", "up", "acme"), /^acme +unchanged /m);
  });
});
