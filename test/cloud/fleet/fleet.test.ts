import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test, describe } from "node:test";
import { parseDocument } from "yaml";
import { exec, execOrThrow } from "../../../clients/process/exec.ts";
import { buildPulumiEnvironment } from "../../../clients/pulumi/stack.ts";
import { Traffic } from "../../../commands/drill/traffic/traffic.ts";
import type { FleetRow } from "../../../commands/fleet/collectRows.ts";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { waitForSteadyTraffic } from "../../../dev/harness/rollout.ts";
import { StackFile } from "../../../dev/harness/stackFile.ts";
import { groupFailures } from "../../../dev/harness/summarizeAttempts.ts";
import { installPackage, packTarball } from "../../daemons/pulumi/install.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { createPair, HOSTS } from "../existing-hosts/pair.ts";
import { INTERNAL_VIP, lab, relaxedTimers, VIPS } from "../harness/support.ts";

const IPV6_NETWORK = { prefix: "2001:db8:46::/48", gateway: "2001:db8:46::1" };
const CLOUD_CUSTOMERS = ["bakery"].map((name, index) => ({
  name,
  ipv4: `203.0.113.${233 + index}`,
  ipv6: `2001:db8:46:${index + 1}ff::1`,
  firstSubnet: `2001:db8:46:${index + 1}00::/64`,
  loadBalancers: `203.0.113.2${index + 1}0-203.0.113.2${index + 1}2`,
}));
const CUSTOMERS = [{ name: "acme", ...VIPS.www }, ...CLOUD_CUSTOMERS];
const SHARED_DEFAULTS = {
  datacenters: { dc1: {}, dc2: {} },
  quorumRisk: { acceptedBy: "Ann", on: "2026-01-01" },
  internal: { cidr: "198.51.100.128/25", vip: INTERNAL_VIP },
  "ssh.allowedFrom": ["0.0.0.0/0"],
  ...relaxedTimers({ "vrrp.advertInterval": 1 }),
};
const SERVER_IDS = ["lb-dc1", "lb-dc2", "db-dc1", "db-dc2", "app-dc1-1", "app-dc2-1"];
/** The region would override the one in clouds.yaml, and so break every cloud request of a stack that received it. */
const OTHER_LOGIN = { OS_CLOUD: "other", OS_REGION_NAME: "Elsewhere", OS_PASSWORD: "another-customers-password" };
const PER_SECOND = 5;
const TIMEOUT_MS = 3_600_000;

describe("one project with one customer in the cloud and one on existing hosts", () => {
  const folder = temporaryFolder();
  const project = join(folder.path, "project");
  const inHome = (name: string): string => join(folder.path, name);
  const logs: string[] = [];
  let env: NodeJS.ProcessEnv;

  async function runCli(exitCode: number, ...args: string[]): Promise<string> {
    const options = { cwd: project, env, input: "y\n", timeout: TIMEOUT_MS };
    const { code, stdout, stderr } = await exec(join(project, "node_modules/.bin/ha-cluster"), args, options);
    assert.equal(code, exitCode, stdout + stderr);
    return stdout;
  }

  async function assertResults(exitCode: number, args: string[], results: string[]): Promise<string> {
    const json = await runCli(exitCode, "fleet", ...args, "--json");
    const { stacks } = JSON.parse(json) as { stacks: FleetRow[] };
    logs.push(...stacks.map(({ log }) => readFileSync(log, "utf8")));
    assert.deepEqual(
      stacks.map(({ result }) => result),
      results,
      json,
    );
    return json;
  }

  function editStack(name: string, values: Record<string, unknown>): void {
    const path = join(project, `Pulumi.${name}.yaml`);
    Object.entries(values)
      .reduce((file, [key, value]) => file.set(key, value), StackFile.read(path))
      .write(path);
  }

  function runPulumi(name: string, ...args: string[]): Promise<string> {
    return execOrThrow("pulumi", [...args, "--non-interactive", "--stack", name], {
      cwd: project,
      env: { ...env, PULUMI_CONFIG_PASSPHRASE_FILE: inHome(`.ha-cluster-${name}`) },
      timeout: TIMEOUT_MS,
    });
  }

  async function createCloudStacks(): Promise<void> {
    await installPackage(await packTarball(folder.path), project);
    for (const { name, ipv4, loadBalancers } of CLOUD_CUSTOMERS) {
      writeFileSync(inHome("base.yaml"), "config:\n  openstack:cloud: lab-test\n");
      await runCli(0, "init", "--stack", name, "--from", inHome("base.yaml"));
      editStack(name, {
        external: {
          ipv4: { cidr: "203.0.113.192/26", gateway: "203.0.113.193", loadBalancers: [loadBalancers] },
          vipRanges: [ipv4],
        },
        vips: { www: { ipv4 } },
        services: { web: { http: 80 } },
        appServers: { app: { runtime: "python" } },
      });
    }
    const document = parseDocument(readFileSync(join(project, "Pulumi.yaml"), "utf8"));
    for (const [key, value] of Object.entries(SHARED_DEFAULTS))
      document.setIn(["config", `ha-cluster:${key}`], { value });
    writeFileSync(join(project, "Pulumi.yaml"), document.toString({ defaultStringType: "QUOTE_DOUBLE" }));
  }

  async function createExistingHostsStack(): Promise<void> {
    await execOrThrow("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", inHome("key")]);
    await createPair(inHome("key.pub"));
    // The server spare/down stays down for hours if HAProxy checks it before it listens, and `verify` would report that.
    for (const { name } of HOSTS)
      await lab.sshOrThrow(
        name,
        "until ss -Hltn sport = :8081 | grep -q .; do sleep 1; done; systemctl restart haproxy",
      );
    writeFileSync(inHome("ssh_config"), `UserKnownHostsFile ${inHome("known_hosts")}\n`);
    const keys = HOSTS.map(
      async ({ name, ipv4 }) => `${ipv4} ${await lab.sshOrThrow(name, "cat /etc/ssh/ssh_host_ed25519_key.pub")}`,
    );
    writeFileSync(inHome("known_hosts"), (await Promise.all(keys)).join("\n"));
    const login = ["--ssh-key", inHome("key"), "--ssh-config", inHome("ssh_config")];
    await runCli(0, "init", "--stack", "acme", ...login, "--from-hosts", ...HOSTS.map(({ ipv4 }) => `debian@${ipv4}`));
  }

  before(async () => {
    env = await buildPulumiEnvironment({
      environment: {
        ...(await lab.environment()),
        HOME: folder.path,
        OS_CLOUD: undefined,
        HA_CLUSTER_SSH_TIMEOUT: "15",
      },
    });
    await createCloudStacks();
    await createExistingHostsStack();
    for (const { name } of CUSTOMERS) await runPulumi(name, "up", "--yes", "--skip-preview", "--suppress-outputs");
    Object.assign(env, OTHER_LOGIN, { PULUMI_CONFIG_PASSPHRASE_FILE: inHome(".ha-cluster-bakery") });
  });
  after(async () => {
    await lab.deleteResources();
    folder.remove();
  });

  test("fleet preview shows IPv6 for both", async (t) => {
    for (const { name, ipv4, ipv6, firstSubnet } of CLOUD_CUSTOMERS)
      editStack(name, {
        "external.ipv6": { ...IPV6_NETWORK, firstSubnet },
        "external.vipRanges": [ipv4, ipv6.replace(/1$/, "/64")],
        "vips.www.ipv6": ipv6,
      });
    editStack("acme", {
      "external.ipv6": IPV6_NETWORK,
      "ownConfig.ipv6Ports": [80, 443],
      "vips.vip1.ipv6": VIPS.www.ipv6,
    });
    HOSTS.forEach(({ ipv6 }, index) =>
      editStack("acme", { [`machines.loadBalancers.dc${index + 1}.external.ipv6`]: ipv6 }),
    );
    const output = await runCli(0, "fleet", "preview");
    t.diagnostic(output);
    assert.match(output, /lb-dc1-config: update .*keepalived\.conf/);
    for (const { name, ipv6 } of CUSTOMERS) assert.match(output, new RegExp(`^${name} +pending .* ${ipv6}$`, "m"));
  });

  test("a failed canary leaves the other stack untouched, and the same command then adds IPv6 with no failed request", async (t) => {
    const targets = CUSTOMERS.map(({ name, ipv4 }) => ({ url: `http://${ipv4}/${name === "acme" ? "" : "healthz"}` }));
    const traffic = Traffic.start(targets, { perSecond: PER_SECOND, timeout: 5000, via: buildLabClientCommand });
    t.after(() => traffic.stop());
    await waitForSteadyTraffic(traffic, PER_SECOND);
    const exportStates = () => Promise.all(CLOUD_CUSTOMERS.map(({ name }) => runPulumi(name, "stack", "export")));
    const states = await exportStates();
    editStack("acme", { "external.ipv6.gateway": "2001:db8:46::bad" });
    assert.match(await assertResults(1, ["up"], ["failed", "untouched"]), /::bad does not answer/);
    assert.deepEqual(await exportStates(), states);

    editStack("acme", { "external.ipv6": IPV6_NETWORK });
    // On two cores, the lab's Nova can time out while two stacks are verified at once.
    await assertResults(0, ["up", "--parallel", "1"], ["done", "done"]);
    assert.deepEqual(groupFailures(await traffic.stop()), []);
    t.diagnostic(`${traffic.attempts.length} requests`);
    for (const { ipv6 } of CUSTOMERS)
      assert.equal((await lab.runInClientNamespace("curl", "-gfs", "-m", "10", `http://[${ipv6}]/`)).code, 0, ipv6);
  });

  test("fleet status shows a customer whose servers are all off", async (t) => {
    await Promise.all(SERVER_IDS.map((id) => lab.setServerPower(`bakery-${id}`, "off")));
    const output = await runCli(1, "fleet", "status");
    t.diagnostic(output);
    assert.match(output, /^acme +healthy +yes .*\nbakery +UNREACHABLE /m);
  });

  test("the passphrases differ, and no log contains one or the exported cloud password", () => {
    const passphrases = CUSTOMERS.map(({ name }) => readFileSync(inHome(`.ha-cluster-${name}`), "utf8").trim());
    assert.equal(new Set(passphrases).size, CUSTOMERS.length);
    assert.match(logs.join(), /pulumi up --yes/);
    assert.ok(![...passphrases, OTHER_LOGIN.OS_PASSWORD].some((secret) => logs.join().includes(secret)));
  });
});
