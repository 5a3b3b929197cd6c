import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { exec, execOrThrow, type ExecResult } from "../../../clients/process/exec.ts";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { LAB_PASSPHRASE, ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { holdsVip, SHOW_ADDRESSES_COMMAND } from "../../../clients/ssh/balancers/vipHolders.ts";
import { StackFile } from "../../../dev/harness/stackFile.ts";
import { groupFailures } from "../../../dev/harness/summarizeAttempts.ts";
import { Traffic } from "../../../commands/drill/traffic/traffic.ts";
import { CERTIFICATE, PRIVATE_KEY, SERVER_NAME } from "../harness/existing/hosts.ts";
import { lab, VIPS } from "../harness/support.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { hostSnapshotScript } from "../../support/handwrittenConfigs.ts";
import { createPair, HOSTS, INTERNAL_VIP, PASSWORDS } from "./pair.ts";

const NAME = "pair";
const [FIRST, SECOND] = HOSTS.map(({ name }) => name) as [string, string];
const { www, api } = VIPS;
const CERTIFICATE_PATH = "/etc/haproxy/certs/www.pem";
const NEW_PASSWORD = "rotated&1/2";

const onBothHosts = (command: string) => Promise.all(HOSTS.map(({ name }) => lab.sshOrThrow(name, command)));
const snapshotHosts = () => onBothHosts(hostSnapshotScript([www.ipv4, api.ipv4, INTERNAL_VIP]));

async function waitForHolder(name: string, ...vips: string[]): Promise<void> {
  await until(
    `only ${name} to hold ${vips.join(", ")}`,
    () => onBothHosts(SHOW_ADDRESSES_COMMAND),
    (shown) =>
      shown.every((text, at) => vips.every((vip) => holdsVip(text.split("\n"), vip) === (HOSTS[at]!.name === name))),
    { seconds: 60 },
  );
}

const showPermissions = () => onBothHosts("find /etc/haproxy /etc/keepalived -type f -printf '%p %m %u:%g\\n' | sort");

const queryHaproxy = (command: string) =>
  onBothHosts(
    `perl -MIO::Socket::UNIX -e '$s = IO::Socket::UNIX->new("/run/haproxy-master.sock"); print $s "$ARGV[0]\\n"; shutdown $s, 1; print <$s>' '@1 ${command}'`,
  );

async function setServerStates(): Promise<void> {
  for (const change of ["disabled state maint", "drained state drain", "weighted weight 7", "down health down"])
    await queryHaproxy(`set server spare/${change}`);
  await assertServerStates();
}

async function assertServerStates(): Promise<void> {
  for (const statistics of await queryHaproxy("show stat spare 4 -1"))
    assert.match(statistics, /,disabled,.*,MAINT,.*\n.*,DRAIN,.*\n.*,no check,7,.*\n.*,DOWN/);
}

const EXPECTED_RULES = { denied: "403", anonymous: "401", authenticated: "200", setsCookie: true, sticky: "aaabbb" };

async function observeRules(url: string, password = PASSWORDS.user): Promise<typeof EXPECTED_RULES> {
  const curl = async (...args: string[]) =>
    (await lab.runInClientNamespace("curl", "-gks", "-m", "10", ...args)).stdout;
  const status = (...args: string[]) => curl("-o", "/dev/null", "-w", "%{http_code}", ...args);
  return {
    denied: await status(`${url}/private`),
    anonymous: await status(`${url}/staff`),
    authenticated: await status("-u", `ann:${password}`, `${url}/staff`),
    setsCookie: /^set-cookie: SERVER=[ab]/im.test(await curl("-i", url)),
    sticky: (await curl("-b", "SERVER=a", url, url, url)) + (await curl("-b", "SERVER=b", url, url, url)),
  };
}

describe("adopting a hand-built pair with its own configuration", () => {
  const folder = temporaryFolder();
  const inProject = (path: string): string => join(folder.path, path);
  const stackFile = inProject(`Pulumi.${NAME}.yaml`);
  const haproxyFile = inProject("load-balancers/all/etc/haproxy/haproxy.cfg");
  const keepalivedFile = inProject(`load-balancers/${SECOND}/etc/keepalived/keepalived.conf`);
  const stackArgs = ["--stack", NAME, "--config-file", stackFile];
  const up = ["up", "--yes", "--skip-preview"];
  let stack: Stack;
  let traffic: Traffic | undefined;
  let originalHosts: string[];
  let originalPermissions: string[];
  let printed = "";

  function outputOf({ code, stdout, stderr }: ExecResult, shouldSucceed = true): string {
    printed += stdout + stderr;
    assert.equal(code === 0, shouldSucceed, stdout + stderr);
    return stdout + stderr;
  }
  const pulumi = (...args: string[]) => stack.pulumi([...args, ...stackArgs]);
  const cli = (...args: string[]) =>
    exec(process.execPath, [join(ROOT, "commands/bin.js"), ...args], {
      cwd: folder.path,
      env: { ...process.env, PULUMI_BACKEND_URL: `file://${folder.path}`, PULUMI_CONFIG_PASSPHRASE: LAB_PASSPHRASE },
    });

  /** Runs a `pulumi up` that must fail because of an edit, which is then undone. */
  async function failingUp(file: string, from: string | RegExp, to: string): Promise<string> {
    const text = readFileSync(file, "utf8");
    writeFileSync(file, text.replace(from, to));
    const result = await pulumi(...up);
    writeFileSync(file, text);
    return outputOf(result, false);
  }

  /** Asserts that `change` fails no request and causes no VRRP transition. Returns the number of requests. */
  async function underTraffic(change: () => Promise<unknown>, ...moreUrls: string[]): Promise<number> {
    const transitions = () => onBothHosts("journalctl -u keepalived -o cat | grep -c 'Entering MASTER' || :");
    const earlier = await transitions();
    const targets = [`http://${www.ipv4}/`, `http://${api.ipv4}/`, ...moreUrls].map((url) => ({
      url,
      caFile: inProject("ca.pem"),
      servername: SERVER_NAME,
    }));
    const { attempts } = (traffic = Traffic.start(targets, {
      perSecond: 10,
      timeout: 5000,
      via: buildLabClientCommand,
    }));
    const waitForRequests = (count: number) =>
      until(
        "requests",
        () => Promise.resolve(attempts.length),
        (sent) => sent > count,
      );
    await waitForRequests(0);
    await change();
    // Long enough for a standby to take over if the master had stopped advertising.
    await waitForRequests(attempts.length + 80 * targets.length);
    assert.deepEqual(groupFailures(await traffic.stop()), []);
    assert.deepEqual(await transitions(), earlier);
    return attempts.length;
  }

  before(async () => {
    await execOrThrow("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", inProject("key")]);
    writeFileSync(inProject("ca.pem"), CERTIFICATE);
    await createPair(inProject("key.pub"));
    await waitForHolder(FIRST, www.ipv4, INTERNAL_VIP);
    await waitForHolder(SECOND, api.ipv4);
    for (const { ipv4 } of [www, api])
      await until(
        "the hand-written rules",
        () => observeRules(`http://${ipv4}`),
        (seen) => isDeepStrictEqual(seen, EXPECTED_RULES),
      );
    originalHosts = await snapshotHosts();
    originalPermissions = await showPermissions();
  });
  afterEach(() => traffic?.stop());
  after(async () => {
    await lab.deleteResources();
    folder.remove();
  });

  test("init --from-hosts writes a stack that passes plan and preflight", async () => {
    const keys = await onBothHosts("cat /etc/ssh/ssh_host_ed25519_key.pub");
    writeFileSync(inProject("known_hosts"), HOSTS.map(({ ipv4 }, at) => `${ipv4} ${keys[at]!}\n`).join(""));
    writeFileSync(inProject("ssh_config"), `UserKnownHostsFile ${inProject("known_hosts")}\n`);
    const hosts = HOSTS.map(({ ipv4 }) => `debian@${ipv4}`);
    outputOf(
      await cli("init", "--stack", NAME, "--ssh-key", "key", "--ssh-config", "ssh_config", "--from-hosts", ...hosts),
    );
    outputOf(await cli("plan", stackFile));
    // The test runs the checkout's program, whose project folder is the checkout.
    StackFile.read(stackFile).set("ownConfig.folder", inProject("load-balancers")).write(stackFile);
    stack = await Stack.openExisting({ name: NAME, state: folder.path, passphrase: LAB_PASSPHRASE });
    outputOf(await cli("preflight", ...stackArgs));
    assert.doesNotMatch(outputOf(await cli("preflight", "--diff", ...stackArgs)), /becomes 640/);
  });

  test("the first up refuses to drop a rule that only the hosts have", async () => {
    assert.match(await failingUp(haproxyFile, /.*deny.*\n/, ""), /haproxy.cfg:23: listen web: http-request deny/);
    assert.deepEqual(await snapshotHosts(), originalHosts);
  });

  test("the first up refuses hosts that run keepalived without HAProxy", async () => {
    await onBothHosts("systemctl stop haproxy");
    const result = await pulumi(...up);
    await onBothHosts("systemctl start haproxy");
    assert.match(outputOf(result, false), /keepalived runs on this host, but haproxy does not/);
  });

  test("a takeover that HAProxy cannot load is rolled back", async () => {
    await setServerStates();
    const showFiles = () => onBothHosts("cat /etc/haproxy/haproxy.cfg; stat -c %a /etc/keepalived/keepalived.conf");
    const original = await showFiles();
    assert.match(await failingUp(haproxyFile, /$/, "\tbind :22\n"), /haproxy failed to[^]*restored and applied/);
    assert.deepEqual(await showFiles(), original);
    assert.deepEqual(await observeRules(`http://${api.ipv4}`), EXPECTED_RULES);
  });

  test("the takeover, a wrong gateway and the IPv6 rollout fail no request, and every rule applies to both families", async (t) => {
    const count = await underTraffic(async () => {
      outputOf(await pulumi(...up));
      const file = StackFile.read(stackFile)
        .set("external", { ipv6: { prefix: "2001:db8:46::/48", gateway: "2001:db8:46::1" } })
        .set("ownConfig.ipv6Ports", [80, 443])
        .set("vips.vip1.ipv6", www.ipv6)
        .set("vips.vip2.ipv6", api.ipv6);
      HOSTS.forEach(({ ipv6 }, at) => file.set(`machines.loadBalancers.dc${at + 1}.external.ipv6`, ipv6));
      file.write(stackFile);
      assert.match(outputOf(await cli("preflight", ...stackArgs)), /every IPv6 address: .*sshd \(22\/tcp\)/);
      assert.match(await failingUp(haproxyFile, /$/, "\tbind :::8404\n"), /opens port 8404 on IPv6/);
      const showIpv6 = () => onBothHosts("ip -6 -o addr show scope global; ip -6 route show default");
      await onBothHosts("ip -6 route replace default via fe80::1 dev eth0");
      const originalIpv6 = await showIpv6();
      assert.match(
        await failingUp(stackFile, "2001:db8:46::1", "2001:db8:46::bad"),
        /gateway 2001:db8:46::bad does not answer on eth0[^]*restored and applied/,
      );
      assert.deepEqual(await showIpv6(), originalIpv6);
      await onBothHosts("ip -6 route del default");
      assert.match(
        outputOf(await pulumi("preview", "--diff")),
        /^\s*\+.*bind 2001:db8:46:67bb::1:443 transparent ssl/m,
      );
      outputOf(await pulumi(...up));
    }, `https://${www.ipv4}/`);
    t.diagnostic(`${count} requests`);
    for (const url of [`http://${api.ipv4}`, `https://${www.ipv4}`, `http://[${api.ipv6}]`, `https://[${www.ipv6}]`])
      assert.deepEqual(await observeRules(url), EXPECTED_RULES, url);
  });

  test("the rollout keeps the servers' runtime state, and the files' modes and owners", async () => {
    await assertServerStates();
    assert.deepEqual(await showPermissions(), originalPermissions);
  });

  test("a failing track script is rolled back on the first host that gets it", async () => {
    assert.match(
      await failingUp(keepalivedFile, /! -e([^]*)weight 20/, "-e$1fall 2"),
      /FAULT state for .*VI_[^]*restored and applied/,
    );
    await waitForHolder(SECOND, api.ipv4, api.ipv6);
  });

  test("status shows each VIP's holder and the backends, and drill is refused", async () => {
    const status = outputOf(await cli("status", ...stackArgs));
    for (const row of [`${www.ipv4} +${FIRST}`, `${api.ipv6} +${SECOND}`, "web +2/2 up", "www +expires"])
      assert.match(status, new RegExp(row));
    assert.match(outputOf(await cli("drill", "--yes", ...stackArgs), false), /Cannot run a drill .* `ownConfig`/);
  });

  test("the operator's track script moves both families, and the notify script runs", async () => {
    await lab.sshOrThrow(FIRST, ": >/run/notified; touch /run/sick");
    await waitForHolder(SECOND, www.ipv4, www.ipv6, api.ipv6);
    assert.deepEqual(await observeRules(`http://[${www.ipv6}]`), EXPECTED_RULES);
    assert.match(await lab.sshOrThrow(FIRST, "cat /run/notified; rm /run/sick"), /VI_0 BACKUP/);
    await waitForHolder(FIRST, www.ipv4, www.ipv6);
  });

  test("a host that leaves service for patching gives up its VIPs, even one that is not on its subnet", async () => {
    await lab.sshOrThrow(FIRST, `ip route add ${www.ipv6} via 2001:db8:46::1`);
    await lab.sshOrThrow(
      FIRST,
      "/opt/ha-cluster/patch.sh load-balancer serves && /opt/ha-cluster/farewell.sh load-balancer",
    );
    await waitForHolder(SECOND, www.ipv4, www.ipv6);
    await lab.sshOrThrow(FIRST, `ip route del ${www.ipv6}; systemctl start keepalived`);
    await waitForHolder(FIRST, www.ipv4, www.ipv6);
  });

  test("invalid files are refused, and a file that takes a backend down is rolled back", async () => {
    const deployed = await onBothHosts("cat /etc/haproxy/haproxy.cfg /etc/keepalived/keepalived.conf");
    assert.match(await failingUp(keepalivedFile, "advert_int", "advert_itn"), /nothing was touched[^]*advert_itn/);
    assert.match(await failingUp(haproxyFile, "cookie SERVER", "cokie SERVER"), /nothing was touched[^]*cokie/);
    assert.match(await failingUp(haproxyFile, /:808/g, ":909"), /no server of web[^]*restored and applied/);
    assert.deepEqual(await onBothHosts("cat /etc/haproxy/haproxy.cfg /etc/keepalived/keepalived.conf"), deployed);
    await assertServerStates();
  });

  test("a changed secret reaches HAProxy", async () => {
    const key = "ha-cluster:ownConfig.secrets.user-password-1";
    await stack.runOrThrow(["config", "set", "--secret", "--path", key, ...stackArgs], { input: NEW_PASSWORD });
    outputOf(await pulumi(...up));
    assert.deepEqual(await observeRules(`http://${www.ipv4}`, NEW_PASSWORD), EXPECTED_RULES);
    printed += await stack.runOrThrow(["stack", "export", "--stack", NAME]);
  });

  test("verify reports a manual edit, and nothing after the repair", async () => {
    await onBothHosts("systemctl restart haproxy"); // returns the spare servers to service
    await lab.sshOrThrow(FIRST, "sed -i 's/user ann/user bob/' /etc/haproxy/haproxy.cfg");
    assert.match(outputOf(await cli("verify", "--repair", ...stackArgs)), /haproxy\.cfg/);
    assert.deepEqual(await observeRules(`http://${www.ipv4}`, NEW_PASSWORD), EXPECTED_RULES);
  });

  test("verify fails for a port that only the IPv6 firewall blocks", async () => {
    await onBothHosts(
      "nft 'add table ip6 own; add chain ip6 own incoming { type filter hook input priority 0; }; add rule ip6 own incoming tcp dport 443 reject with tcp reset'",
    );
    const result = await cli("verify", ...stackArgs);
    await onBothHosts("nft delete table ip6 own");
    const report = outputOf(result, false);
    assert.deepEqual(report.match(/(?<=^DRIFT +)\S+/gm), [`[${www.ipv6}]:443`], report);
    assert.match(report, /8 VIP ports/);
    assert.ok(!report.includes(INTERNAL_VIP), report);
  });

  test("an outdated copy does not replace a certificate that was renewed on the hosts", async () => {
    await onBothHosts(
      `cp ${CERTIFICATE_PATH} /run/old.pem && openssl req -x509 -key /run/old.pem -subj /CN=renewed >/run/renewed.pem &&
      openssl pkey -in /run/old.pem >>/run/renewed.pem && cp /run/renewed.pem ${CERTIFICATE_PATH}`,
    );
    assert.match(
      await failingUp(haproxyFile, "maxconn 500", "maxconn 400"),
      /nothing was touched[^]*www.pem on this host is newer/,
    );
  });

  test("destroy restores the hosts, keeps the renewed certificate and fails no request", async () => {
    assert.match(outputOf(await pulumi("destroy", "--yes", "--skip-preview"), false), /set-mayDestroy/);
    // The previous test's failed run is completed here, which the renewed certificate would stop.
    await onBothHosts(`cp /run/old.pem ${CERTIFICATE_PATH}`);
    outputOf(await pulumi("config", "set", "ha-cluster:mayDestroy", NAME));
    outputOf(await pulumi(...up));
    await onBothHosts(`cp /run/renewed.pem ${CERTIFICATE_PATH}`);
    await setServerStates();
    await underTraffic(async () => outputOf(await pulumi("destroy", "--yes", "--skip-preview")));
    await assertServerStates();
    await onBothHosts(`cmp /run/renewed.pem ${CERTIFICATE_PATH} && cp /run/old.pem ${CERTIFICATE_PATH}`);
    assert.deepEqual(await snapshotHosts(), originalHosts);
    assert.deepEqual(await observeRules(`http://${www.ipv4}`), EXPECTED_RULES);
  });

  test("no secret is in the output, the state or the project's files", async () => {
    printed += await execOrThrow("grep", ["-r", "", inProject("load-balancers"), stackFile]);
    for (const secret of [...Object.values(PASSWORDS), NEW_PASSWORD, PRIVATE_KEY.split("\n")[2]!])
      assert.ok(!printed.includes(secret), secret);
  });
});
