import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { buildLocalAptRepositoryScript } from "../../../dev/harness/packages.ts";
import { until } from "../../../clients/process/poll.ts";
import { parseServerUpdateStatus, type ServerUpdateStatus } from "../../../commands/patch/facts.ts";
import { renderAutoUpgradeExclusions } from "../../../core/push/render/updates.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { replaceOrThrow } from "../harness/bundles.ts";
import {
  assertDone,
  ensureInitialMaster,
  generateCertificate,
  ExternalClient,
  BALANCER_BUNDLES,
  balancerSecretsBundle,
  untilMaster,
  VIPS,
  listHeldVips,
} from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";

const ROLE = "load-balancer";
const UPDATE_EXCLUSION_FILES = replaceOrThrow(bundleFiles(renderAutoUpgradeExclusions()), "==> end\n", "");

let site: Site;
let client: ExternalClient;
let lb1: Machine, lb2: Machine;
/** The package versions in the server image. */
let installed: Record<"haproxy" | "keepalived", string>;

before(async () => {
  site = Site.open();
  client = ExternalClient.create(site);
  [lb1, lb2] = await Promise.all([
    site.boot("lb1", ["external", "internal"]),
    site.boot("lb2", ["external", "internal"]),
  ]);
  const pem = await generateCertificate(lb1, "www");
  for (const machine of [lb1, lb2]) {
    assertDone(await machine.push(ROLE, "secrets", balancerSecretsBundle(pem)));
    assertDone(await machine.push(ROLE, "files", machine === lb1 ? BALANCER_BUNDLES.lb1 : BALANCER_BUNDLES.lb2));
  }
  await ensureInitialMaster(lb1, [lb2]);
  await Promise.all([lb1, lb2].map((machine) => machine.output(buildLocalAptRepositoryScript([]))));
  installed = { haproxy: await version("haproxy"), keepalived: await version("keepalived") };
});
after(() => site.close());

function version(name: string): Promise<string> {
  return lb1.output(`dpkg-query -W -f='\${Version}' ${name}`);
}

async function readPatchFacts(machine: Machine): Promise<ServerUpdateStatus> {
  const result = await machine.patch(ROLE, "look");
  assert.equal(result.code, 0, result.text);
  return parseServerUpdateStatus(result.stdout);
}

const pids = (machine: Machine): Promise<string> => machine.output("systemctl show -p MainPID haproxy keepalived");

async function assertInService(machine: Machine): Promise<void> {
  assert.equal((await machine.patch(ROLE, "serves")).code, 0);
  const left = "ls /usr/sbin/policy-rc.d /run/ha-cluster/maintenance /run/ha-cluster/leaving 2>/dev/null || :";
  assert.equal(await machine.output(left), "", "no maintenance marker or policy-rc.d may remain");
}

/** Moves the VIPs to lb1, the server that these tests update. */
async function makeLb1Active(): Promise<void> {
  if ((await listHeldVips(lb1)).length < VIPS.length) {
    await lb2.output("touch /run/ha-cluster/maintenance");
    await untilMaster(lb1);
    await lb2.output("rm /run/ha-cluster/maintenance");
  }
}

function withPin(name: string, wanted: string): string {
  return replaceOrThrow(
    BALANCER_BUNDLES.lb1,
    "==> end\n",
    `==> /etc/ha-cluster/packages 0644 root:root\n${name} ${wanted}\n==> end\n`,
  );
}

test("the automatic update exclusions are installed without a handover, and apt reads them", async () => {
  const before = await pids(lb1);
  const result = await lb1.push(
    ROLE,
    "files",
    replaceOrThrow(BALANCER_BUNDLES.lb1, "==> end\n", `${UPDATE_EXCLUSION_FILES}==> end\n`),
  );
  assertDone(result);
  assert.match(result.stdout, /new \/etc\/apt\/apt\.conf\.d\/52ha-cluster/);
  assert.doesNotMatch(result.stdout, /handover/);
  assert.equal(await pids(lb1), before);
  assert.deepEqual(await listHeldVips(lb1), VIPS);
  const read = await lb1.output("apt-config dump | grep ^Unattended-Upgrade");
  for (const name of ["keepalived", "haproxy", "nftables"])
    assert.match(read, new RegExp(`Package-Blacklist:: "\\^${name}`));
  assert.match(read, /Automatic-Reboot "false"/);
  // Evaluates the configuration in the same way as needrestart.
  const regular = `perl -e 'our %nrconf; open my $file, "<", "/etc/needrestart/conf.d/ha-cluster.conf"; local $/; eval <$file>;
    die $@ if $@;
    for my $unit (@ARGV) { print "$unit\\n" if grep { $unit =~ $_ } keys %{$nrconf{override_rc}} }' --`;
  assert.equal(
    await lb1.output(
      `${regular} haproxy.service keepalived mariadb.service app-php.service ssh.service haproxy-exporter.service`,
    ),
    "haproxy.service\nkeepalived\napp-php.service",
  );
});

test("`patch.sh look` changes nothing, lists no updates on a current server, and detects a required reboot", async () => {
  const before = await pids(lb1);
  const {
    updates,
    heldPackages: held,
    partlyInstalled,
    daemonsNeedingRestart: stale,
    rebootReasons: reboot,
  } = await readPatchFacts(lb1);
  assert.deepEqual(
    { updates, held, partlyInstalled, stale, reboot },
    { updates: [], held: [], partlyInstalled: [], stale: [], reboot: [] },
  );
  await lb1.output("echo linux-image-9.9 >/run/reboot-required.pkgs; touch /run/reboot-required");
  assert.deepEqual((await readPatchFacts(lb1)).rebootReasons, ["required by linux-image-9.9"]);
  await lb1.output("rm /run/reboot-required*");
  assert.equal(await pids(lb1), before);
  assert.deepEqual(await listHeldVips(lb1), VIPS);
});

test("an unreachable repository is reported as an error instead of as having no updates", async () => {
  await lb2.output("mv /etc/apt/sources.list /root/; echo 'deb http://203.0.113.60/none ./' >/etc/apt/sources.list");
  const blind = await lb2.patch(ROLE, "look");
  await lb2.output("mv /root/sources.list /etc/apt/sources.list");
  assert.notEqual(blind.code, 0);
  assert.match(blind.stderr, /cannot upgrade: fix apt on this server .* patch again/);
});

test("the active load balancer hands over, updates all but the pinned packages, and returns to service", async () => {
  assertDone(await lb1.push(ROLE, "files", withPin("keepalived", installed.keepalived)));
  await lb1.output(
    buildLocalAptRepositoryScript([
      { package: "haproxy", suffix: "+next" },
      { package: "keepalived", suffix: "+next" },
    ]),
  );
  const seen = await readPatchFacts(lb1);
  assert.deepEqual(seen.updates, [
    { name: "haproxy", from: installed.haproxy, to: `${installed.haproxy}+next`, security: false },
  ]);
  assert.deepEqual(seen.heldPackages, [
    {
      ...{ name: "keepalived", installed: installed.keepalived, candidate: `${installed.keepalived}+next` },
      why: "loadBalancers.packages.keepalived",
    },
  ]);
  const before = await pids(lb1);
  const result = await lb1.patch(ROLE, "run", "needed");
  assertDone(result);
  assert.match(
    result.stdout,
    /another load balancer took the VIPs.*out of service and safe to stop.*updated.*back in service/s,
  );
  assert.equal(await version("haproxy"), `${installed.haproxy}+next`);
  assert.equal(await version("keepalived"), installed.keepalived);
  for (const line of before.split("\n").filter((each) => each !== ""))
    assert.ok(!(await pids(lb1)).split("\n").includes(line), "the daemons must have restarted");
  await assertInService(lb1);
  assert.deepEqual(await listHeldVips(lb2), VIPS);
  assert.notEqual(await client.get("http://203.0.113.48/"), "");
  assert.deepEqual((await readPatchFacts(lb1)).updates, []);
});

test("a role daemon with a replaced executable is reported as stale, and any other such process requires a reboot", async () => {
  await lb1.output("cp -a /usr/sbin/haproxy /usr/sbin/haproxy.new && mv /usr/sbin/haproxy.new /usr/sbin/haproxy");
  await lb1.output(
    "cp -a /bin/sleep /usr/bin/sleeper && systemd-run -q -p Type=exec --unit=sleeper /usr/bin/sleeper 600 && rm /usr/bin/sleeper",
  );
  const { daemonsNeedingRestart: stale, rebootReasons: reboot } = await readPatchFacts(lb1);
  await lb1.output("systemctl stop sleeper");
  assert.deepEqual(stale, ["haproxy"]);
  assert.deepEqual(reboot, ["processes use outdated executables or libraries: sleeper"]);
  assertDone(await lb1.patch(ROLE, "run", "never"));
  assert.deepEqual((await readPatchFacts(lb1)).daemonsNeedingRestart, []);
});

test("a package that fails to configure reports apt's error, leaves the server in service, and is repaired by the next run", async () => {
  await makeLb1Active();
  assertDone(await lb1.push(ROLE, "files", BALANCER_BUNDLES.lb1));
  await lb1.output(
    buildLocalAptRepositoryScript([
      { package: "haproxy", suffix: "+worse", unconfigurable: true },
      { package: "haproxy", suffix: "+xbetter" },
    ]),
  );
  await lb1.output(`cd /root/repository; mv Packages all; perl -00 -ne 'print if /\\+worse$/m' all >Packages`);
  const failed = await lb1.patch(ROLE, "run", "needed");
  assert.equal(failed.code, 1, failed.text);
  assert.match(failed.stderr, /the updates failed:.*it can not be configured.*cannot upgrade: fix apt/s);
  assert.match(failed.stdout, /back in service/);
  await assertInService(lb1);
  assert.equal(await lb1.output("cat /run/ha-cluster/patch-ended"), "1");
  assert.deepEqual((await readPatchFacts(lb1)).partlyInstalled, ["haproxy"]);

  await lb1.output("mv /root/repository/all /root/repository/Packages");
  assertDone(await lb1.patch(ROLE, "run", "needed"));
  assert.match(await version("haproxy"), /\+xbetter$/);
  assert.equal(await lb1.output("dpkg --audit; cat /run/ha-cluster/patch-ended"), "0");
  await assertInService(lb1);
});

test("patching is refused without changes if no other load balancer can take over", async () => {
  await makeLb1Active();
  await lb1.output(buildLocalAptRepositoryScript([{ package: "haproxy", suffix: "+last" }]));
  await lb2.output("systemctl stop keepalived");
  const before = await pids(lb1);
  const refused = await lb1.patch(ROLE, "run", "always");
  await lb2.output("systemctl start keepalived");
  assert.equal(refused.code, 1, refused.text);
  assert.match(refused.stderr, /no other load balancer took the VIPs, so this one stays/);
  assert.doesNotMatch(refused.stdout, /reboots now/);
  assert.equal(await pids(lb1), before);
  assert.doesNotMatch(await version("haproxy"), /\+last$/);
  await assertInService(lb1);
});

test("a patch run that receives SIGTERM returns the server to service", async () => {
  await until(
    "lb2 is ready",
    () => lb2.patch(ROLE, "serves"),
    ({ code }) => code === 0,
  );
  await makeLb1Active();
  const run = lb1.patch(ROLE, "run", "needed");
  await until(
    "HAProxy to stop on lb1",
    () => lb1.run("systemctl is-active haproxy"),
    ({ code }) => code !== 0,
    { seconds: 60, intervalMs: 20 },
  );
  await lb1.output("kill -TERM $(pgrep -o -f '^/bin/sh /opt/ha-cluster/patch.sh')");
  assert.notEqual((await run).code, 0);
  await until(
    "lb1 to return to service",
    () => lb1.patch(ROLE, "serves"),
    ({ code }) => code === 0,
    { seconds: 60 },
  );
  await assertInService(lb1);
});

test("a patch run finishes after its output pipe is closed", async () => {
  const before = await pids(lb1);
  // The pipe is closed after its first line.
  await lb1.run("rm -f /run/ha-cluster/patch-ended; /opt/ha-cluster/patch.sh load-balancer run never 2>&1 | head -n 1");
  await until(
    "the patch run to record exit code 0",
    () => lb1.run("cat /run/ha-cluster/patch-ended"),
    ({ stdout }) => stdout === "0\n",
    { seconds: 90 },
  );
  assert.notEqual(await pids(lb1), before);
  await assertInService(lb1);
});
