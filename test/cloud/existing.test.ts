import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, describe, test } from "node:test";
import { buildLabClientCommand } from "../../dev/harness/lab/lab.ts";
import { execOrThrow, type ExecResult } from "../../clients/process/exec.ts";
import { until } from "../../clients/process/poll.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { summarizeAttempts } from "../../dev/harness/summarizeAttempts.ts";
import { Traffic } from "../../commands/drill/traffic/traffic.ts";
import { temporaryFolder } from "../support/folder.ts";
import { parseLostRuleDigests } from "../support/handwrittenConfigs.ts";
import { assertOnlyVipMoveResets } from "../support/vipMoves.ts";
import { killEngine } from "./harness/engine.ts";
import * as theirs from "./harness/existing/hosts.ts";
import { acceptLostRules, runCli, type ExistingStack, NAME, openExistingHostsStack } from "./harness/existing/stack.ts";
import { INTERNAL_VIP, lab } from "./harness/support.ts";

const { HOSTS, VIP } = theirs;
/** In rollout order: the last datacenter is changed first, and released last. */
const [LAST, , FIRST] = HOSTS as [theirs.Host, theirs.Host, theirs.Host];
const NAMES = HOSTS.map(({ name }) => name);
const PER_SECOND = 10;

describe("taking over existing hosts", () => {
  const folder = temporaryFolder();
  const caFile = join(folder.path, "ca.pem");
  const keyFile = join(folder.path, "key");
  let stack: ExistingStack;
  let traffic: Traffic;
  /** The times at which the VIPs moved. */
  const moves = new Set<number>();
  let originalHosts: string[];
  let cloud: string[];
  /** All output of Pulumi and preflight, which the last test searches for secrets. */
  let printed = "";

  before(async () => {
    writeFileSync(caFile, theirs.CERTIFICATE);
    await execOrThrow("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-C", "ops", "-f", keyFile]);
    await theirs.createHosts(`${keyFile}.pub`);
    stack = await openExistingHostsStack(folder.path, keyFile);
    [originalHosts, cloud] = await Promise.all([theirs.snapshotHosts(), theirs.snapshotCloud()]);
    traffic = Traffic.start(
      ["http", "https"].map((scheme) => ({
        ...{ url: `${scheme}://${VIP.ipv4}/`, contains: "lb", caFile, servername: theirs.SERVER_NAME },
      })),
      // Long enough that a request whose SYN was lost twice counts as slow rather than failed.
      { perSecond: PER_SECOND, timeout: 5000, via: buildLabClientCommand },
    );
  });
  // Collect the VIP moves after each test, because the hosts keep only a short journal.
  afterEach(async () => {
    for (const moment of await theirs.readVipMoveTimes()) moves.add(moment);
  });
  after(async () => {
    await traffic?.stop();
    await lab.deleteResources();
    folder.remove();
  });

  async function pulumi(on: Stack, ...command: string[]): Promise<ExecResult> {
    const args = [...command, "--stack", NAME, "--config-file", on.options.configFile!];
    const result = await on.pulumi(args, { echo: (text) => (printed += text) });
    return result;
  }

  async function pulumiOrFail(on: Stack, ...command: string[]): Promise<string> {
    const { code, stdout, stderr } = await pulumi(on, ...command);
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  }

  const up = ["up", "--yes", "--skip-preview"];
  const destroy = ["destroy", "--yes", "--skip-preview"];

  /** Runs Pulumi until the shell condition `when` is true on the host, then kills Pulumi and the script `what`. */
  async function interruptPulumi(
    on: Stack,
    command: string[],
    host: theirs.Host,
    when: string,
    what: string,
  ): Promise<void> {
    const signal = (name: string): string => `pkill -${name} -f /opt/ha-cluster/${what}`;
    const ended = pulumi(on, ...command);
    // Suspend the script first. If it died before the engine, the kill could hit the resulting state write.
    const watch = `until ${when}; do sleep 0.05; done; ${signal("STOP")}`;
    const { code, stderr } = await lab.sshWithInput(host.name, "timeout 180 sh", watch);
    assert.equal(code, 0, `the script to interrupt never ran: ${stderr}`);
    await killEngine(folder.path, NAME);
    assert.notEqual((await ended).code, 0);
    await lab.sshWithInput(host.name, "sh", signal("KILL"));
    // `pulumi cancel` is not enough if the kill interrupted a state write.
    const recovered = await runCli("recover", on, "run");
    assert.equal(recovered.code, 0, recovered.stdout + recovered.stderr);
  }

  test("preflight and the first up list the rules that would be lost, and change nothing until that is accepted", async () => {
    const preflight = await runCli("preflight", stack.ipv4);
    printed += preflight.stdout + preflight.stderr;
    assert.equal(preflight.code, 1, preflight.stdout + preflight.stderr);
    const digests = parseLostRuleDigests(preflight.stdout);
    // Both stack files accept the loss before any assertion can fail, because the following tests depend on that.
    const refused = await pulumi(stack.ipv4, ...up);
    acceptLostRules(stack, digests);

    assert.notEqual(refused.code, 0);
    assert.equal(digests.length, 1, "identical hosts share a digest");
    for (const output of [preflight.stdout, refused.stdout + refused.stderr]) {
      assert.ok(output.includes(`${NAMES.join(", ")} would lose`), output);
      assert.deepEqual(
        [...new Set(output.match(/\/etc\/\S+:\d+: .*\S/g))],
        [
          "/etc/haproxy/haproxy.cfg:15: frontend http-in: http-request deny if { path_beg /private }",
          "/etc/haproxy/haproxy.cfg:16: frontend http-in: stats auth ***",
        ],
      );
      assert.deepEqual(parseLostRuleDigests(output), digests);
    }
    assert.deepEqual(await theirs.snapshotHosts(), originalHosts);
  });

  test("a rule that is added after the acceptance stops up again", async () => {
    const file = "/etc/haproxy/haproxy.cfg";
    await lab.sshOrThrow(LAST.name, `echo '    http-request deny if { path /late }' >>${file}`);
    const refused = await pulumi(stack.ipv4, ...up).finally(() => lab.sshOrThrow(LAST.name, `sed -i '$d' ${file}`));
    const output = refused.stdout + refused.stderr;
    assert.notEqual(refused.code, 0);
    assert.ok(output.includes(`${LAST.name} would lose`), output);
    assert.ok(output.includes("backend appserver: http-request deny if { path /late }"), output);
    assert.deepEqual(await theirs.snapshotHosts(), originalHosts);
  });

  test("preflight reports nothing once the loss is accepted", async () => {
    const { code, stdout, stderr } = await runCli("preflight", stack.ipv4, "--json");
    assert.deepEqual([code, stdout.trim()], [0, "[]"], stderr);
  });

  test("`preflight --diff` shows the file changes of the first push, and changes no host", async () => {
    const { code, stdout, stderr } = await runCli("preflight", stack.ipv4, "--diff");
    printed += stdout + stderr;
    assert.equal(code, 0, stderr);
    assert.deepEqual(stdout.match(/(?<=^### ).*/gm), [theirs.APP_HOST.name, ...NAMES.toReversed()]);
    for (const each of stdout.split(/^(?=### )/m).slice(1)) {
      for (const line of [
        "--- /etc/keepalived/keepalived.conf (existing)",
        "-     state EQUAL",
        "-        auth_pass ***",
        "+    state BACKUP",
        "--- /etc/haproxy/haproxy.cfg (existing)",
        "--- /dev/null\n+++ /etc/ha-cluster/vips",
        "/etc/haproxy/haproxy.cfg (existing): 644 haproxy:root, becomes 644 root:root",
        "/etc/haproxy/certs/www.pem (secret): replaces the existing file",
        "/etc/keepalived/password.conf (secret): new",
      ]) {
        assert.ok(`\n${each}`.includes(`\n${line}\n`), `${line} is missing in:\n${each}`);
      }
    }
    assert.deepEqual(await theirs.snapshotHosts(), originalHosts);
  });

  test("a preview shows the files that each host will get, and changes no host", async () => {
    const shown = await pulumiOrFail(stack.ipv4, "preview", "--diff", "--show-full-output");
    // Pulumi prints the input of a new resource as one string with escaped line ends.
    const lines = shown.replaceAll("\\n", "\n").split("\n");
    for (const line of [
      "==> /etc/keepalived/keepalived.conf",
      `bind ${VIP.ipv4}:443 transparent ssl`,
      "state BACKUP",
    ]) {
      assert.equal(lines.filter((each) => each.includes(line)).length % HOSTS.length, 0, line);
      assert.ok(
        lines.some((each) => each.includes(line)),
        line,
      );
    }
    assert.deepEqual(await theirs.snapshotHosts(), originalHosts);
  });

  test("the next `up` completes an interrupted takeover, and a further `up` changes nothing", async () => {
    await interruptPulumi(
      stack.ipv4,
      up,
      FIRST,
      '[ "$(head -n 1 /var/lib/ha-cluster/journal 2>&1)" = files ]',
      "push.sh",
    );
    // Simulate an interruption while the list of managed files was being written.
    await lab.sshOrThrow(FIRST.name, "echo /etc/keepalived/keepalived.conf >>/var/lib/ha-cluster/owned/files.new");
    const said = await pulumiOrFail(stack.ipv4, ...up);
    assert.match(said, /An earlier push was interrupted/);
    assert.match(said, /-\s+state EQUAL$/m);
    assert.match(said, /-\s+auth_pass \*\*\*$/m);
    assert.equal(said.match(/taken over: VG_1: (MASTER|BACKUP)/g)?.length, HOSTS.length);
    await pulumiOrFail(stack.ipv4, ...up, "--expect-no-changes");
    await theirs.waitForVipHolder(VIP.ipv4, INTERNAL_VIP);
  });

  test("a preview of the IPv6 rollout shows the added lines for each host", async () => {
    const shown = await pulumiOrFail(stack.ipv6, "preview", "--diff");
    const lines = shown.split("\n").filter((line) => /^\s*\+/.test(line));
    for (const [line, count] of [
      [`bind ${VIP.ipv6}:80 transparent`, HOSTS.length],
      [`bind ${VIP.ipv6}:443 transparent ssl crt /etc/haproxy/certs/www.pem`, HOSTS.length],
      ["vrrp_instance EXTERN6 {", HOSTS.length],
      [`${VIP.ipv6}/128 dev eth0`, HOSTS.length],
      ["iface eth0 inet6 static", HOSTS.length],
      ...HOSTS.map(({ external }) => [`address ${external.ipv6}/48`, 1] as const),
    ] as const) {
      assert.equal(lines.filter((each) => each.includes(line)).length, count, line);
    }
  });

  test("after the IPv6 rollout, the IPv6 VIP serves requests and one host holds all VIPs", async () => {
    await pulumiOrFail(stack.ipv6, ...up);
    await theirs.waitForVipHolder(VIP.ipv4, VIP.ipv6, INTERNAL_VIP);
    const url = `https://${theirs.SERVER_NAME}/`;
    const secure = ["--cacert", caFile, "--resolve", `${theirs.SERVER_NAME}:443:[${VIP.ipv6}]`];
    for (const args of [
      ["--globoff", `http://[${VIP.ipv6}]/`],
      [...secure, url],
    ]) {
      const { stdout } = await lab.runInClientNamespace("curl", "--silent", "--max-time", "5", ...args);
      assert.ok(NAMES.includes(stdout.trim()), `${args.join(" ")}: ${stdout}`);
    }
  });

  test("a load balancer reaches the application on the existing application host", async () => {
    const { name, internal } = theirs.APP_HOST;
    const said = await lab.sshOrThrow(HOSTS[0]!.name, `curl --silent --max-time 5 http://${internal}:8080/healthz`);
    assert.deepEqual(JSON.parse(said), { server: name, datacenter: "dc1" });
  });

  test("`verify` reports nothing", async () => {
    const { stdout, stderr } = await runCli("verify", stack.ipv6, "--json");
    assert.deepEqual((JSON.parse(stdout) as { findings: unknown[] }).findings, [], stderr);
  });

  test("after an interrupted `destroy`, the next one restores every host to its original state", async () => {
    assert.match((await pulumi(stack.ipv6, ...destroy)).stdout, /set-mayDestroy\S* cannot be deleted/);
    await pulumiOrFail(stack.ipv6, "config", "set", "ha-cluster:mayDestroy", "acme");
    await pulumiOrFail(stack.ipv6, ...up);
    await interruptPulumi(stack.ipv6, destroy, LAST, "grep -q EQUAL /etc/keepalived/keepalived.conf", "leave.sh");
    await pulumiOrFail(stack.ipv6, ...destroy);
    await theirs.waitForVipHolder(VIP.ipv4, INTERNAL_VIP);
    assert.deepEqual(await theirs.snapshotHosts(), originalHosts);
    assert.deepEqual(await theirs.snapshotCloud(), cloud);
  });

  test("throughout these tests, IPv4 requests failed only by a reset while the VIP moved", async (t) => {
    const seen = traffic.attempts.length;
    await until(
      "two more seconds of traffic",
      () => Promise.resolve(traffic.attempts.length),
      (sent) => sent > seen + 4 * PER_SECOND,
    );
    const attempts = await traffic.stop();
    const { sent, slowest, retransmitted } = summarizeAttempts(attempts);
    t.diagnostic(
      `${sent} requests, slowest ${slowest} ms, ${retransmitted} over 900 ms, client at most ${Math.round(traffic.maxSendDelayMs)} ms late`,
    );
    t.diagnostic(`reset while the VIP moved: ${assertOnlyVipMoveResets(attempts, moves)}`);
  });

  test("no command printed a secret", () => {
    assert.match(printed, /EXTERN6/);
    stack.secrets.forEach((word, index) => assert.ok(!printed.includes(word), `secret number ${index}`));
  });
});
