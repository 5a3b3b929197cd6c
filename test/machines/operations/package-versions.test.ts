import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { buildLocalAptRepositoryScript } from "../../../dev/harness/packages.ts";
import {
  assertDone,
  assertRefused,
  generateCertificate,
  ExternalClient,
  BALANCER_BUNDLES,
  balancerSecretsBundle,
  untilMaster,
} from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let client: ExternalClient;
let lb2: Machine;
/** The package versions in the server image. */
let installed: Record<"haproxy" | "keepalived", string>;
/** The state of the new server after it got only its packages. */
let prepared: { keepalived: string; code: number };

before(async () => {
  site = Site.open();
  client = ExternalClient.create(site);
  lb2 = await site.boot("lb2", ["external", "internal"]);
  await lb2.output(
    buildLocalAptRepositoryScript([
      { package: "haproxy", suffix: "" },
      { package: "haproxy", suffix: "+next" },
      { package: "haproxy", suffix: "+security" },
      { package: "haproxy", suffix: "+wrong", broken: true },
      { package: "keepalived", suffix: "" },
      { package: "keepalived", suffix: "+next" },
      { package: "keepalived", suffix: "+security" },
    ]),
  );
  installed = { haproxy: await version("haproxy"), keepalived: await version("keepalived") };
  await lb2.output("dpkg --purge keepalived");
  assertDone(await push(installed, "packages"));
  const isUnconfigured = "! systemctl -q is-active keepalived && [ ! -e /etc/ha-cluster/listeners ]";
  prepared = { keepalived: await version("keepalived"), code: (await lb2.run(isUnconfigured)).code };
  assertDone(await lb2.push("load-balancer", "secrets", balancerSecretsBundle(await generateCertificate(lb2, "www"))));
  assertDone(await lb2.push("load-balancer", "files", BALANCER_BUNDLES.lb2));
  await untilMaster(lb2);
});
after(() => site.close());

function version(name: string): Promise<string> {
  return lb2.output(`dpkg-query -W -f='\${Version}' ${name}`);
}

function push(versions: Partial<typeof installed>, what: "files" | "packages" = "files"): ReturnType<Machine["push"]> {
  const lines = Object.entries(versions).map(([name, wanted]) => `${name} ${wanted}\n`);
  const bundle = BALANCER_BUNDLES.lb2.replace(
    "==> end",
    `==> /etc/ha-cluster/packages 0644 root:root\n${lines.join("")}==> end`,
  );
  return lb2.push("load-balancer", what, bundle);
}

async function assertInService(): Promise<void> {
  await untilMaster(lb2);
  assert.notEqual(await client.get("http://203.0.113.48/"), "");
}

const pid = (name: string): Promise<string> => lb2.output(`systemctl show -p MainPID --value ${name}`);

test("a new server installs the pinned versions ahead of its first push, and starts nothing", () => {
  assert.deepEqual(prepared, { keepalived: installed.keepalived, code: 0 });
});

test("the versions in the bundle are installed, and the daemons run them", async () => {
  const before = await pid("keepalived");
  const result = await push({ haproxy: `${installed.haproxy}+next`, keepalived: `${installed.keepalived}+next` });
  assertDone(result);
  assert.match(result.stdout, /haproxy: .* replaced by .*\+next/);
  assert.equal(await version("haproxy"), `${installed.haproxy}+next`);
  assert.equal(await version("keepalived"), `${installed.keepalived}+next`);
  assert.notEqual(await pid("keepalived"), before);
  for (const name of ["haproxy", "keepalived"]) {
    const link = `ls -l /proc/$(systemctl show -p MainPID --value ${name})/exe`;
    assert.doesNotMatch(await lb2.output(link), /deleted/, "the daemon must run the newly installed executable");
  }
  assert.equal(await lb2.output("test -e /usr/sbin/policy-rc.d && echo there || echo gone"), "gone");
  await assertInService();
});

test("a package version whose daemon fails to start is rolled back", async () => {
  const result = await push({ haproxy: `${installed.haproxy}+wrong`, keepalived: `${installed.keepalived}+next` });
  assertRefused(result, /haproxy failed to reload.*The previous files were restored and applied/s);
  assert.equal(await version("haproxy"), `${installed.haproxy}+next`);
  assert.equal(
    await lb2.output("ls /var/lib/ha-cluster | grep -c packages || :"),
    "0",
    "the package rollback data must be deleted",
  );
  await assertInService();
});

test("a version that is not in the repository is refused without changes", async () => {
  const before = [await pid("haproxy"), await pid("keepalived")];
  assertRefused(await push({ haproxy: "0.1-1" }), /refused, nothing was touched.*cannot install haproxy=0\.1-1/s);
  assert.equal(await version("haproxy"), `${installed.haproxy}+next`);
  assert.deepEqual([await pid("haproxy"), await pid("keepalived")], before);
  await assertInService();
});

test("removing a pin keeps the installed version, and pinning an older version downgrades", async () => {
  assertDone(await lb2.push("load-balancer", "files", BALANCER_BUNDLES.lb2));
  assert.equal(await version("haproxy"), `${installed.haproxy}+next`);
  assertDone(await push(installed));
  assert.equal(await version("haproxy"), installed.haproxy);
  assert.equal(await version("keepalived"), installed.keepalived);
  await assertInService();
});

/** Suspends apt and dpkg in the middle of the HAProxy upgrade. */
const SUSPEND_APT_SCRIPT = `
while [ "$(dpkg-query -W -f='\${db:Status-Status}' haproxy)" = installed ]; do :; done
kill -STOP $(pgrep -x apt-get) $(pgrep -x dpkg)
dpkg-query -W -f='\${db:Status-Status}' haproxy`;

test("after a power failure during an upgrade, repeating the push installs the pinned versions", async () => {
  const wanted = { haproxy: `${installed.haproxy}+next`, keepalived: `${installed.keepalived}+next` };
  const cut = push(wanted);
  assert.notEqual(await lb2.output(SUSPEND_APT_SCRIPT), "installed");
  lb2.powerOff();
  assert.notEqual((await cut).code, 0);
  await lb2.powerOn();

  assertDone(await push(wanted));
  assert.equal(await version("haproxy"), wanted.haproxy);
  assert.equal(await version("keepalived"), wanted.keepalived);
  assert.equal(
    await lb2.output("dpkg --audit; ls /usr/sbin/policy-rc.d /var/lib/ha-cluster/journal 2>/dev/null || :"),
    "",
  );
  await assertInService();
  assert.match((await push(wanted)).stdout, /nothing to change/);
});

for (const state of ["unpacked", "half-installed"]) {
  test(`a push repairs a package that dpkg flags for reinstallation in the state ${state}`, async () => {
    const wanted = { haproxy: `${installed.haproxy}+next`, keepalived: `${installed.keepalived}+next` };
    await lb2.output(
      `perl -00 -pi -e 's/^Status: .*/Status: install reinstreq ${state}/m if /^Package: haproxy$/m' /var/lib/dpkg/status`,
    );
    assert.match(await lb2.output("dpkg --audit"), /reinstall/);
    assertDone(await push(wanted));
    assert.equal(await version("haproxy"), wanted.haproxy);
    assert.equal(await lb2.output("dpkg --audit"), "");
    await assertInService();
  });
}

/** Removes all versions with this suffix from the repository. */
function dropFromRepository(suffix: string): Promise<string> {
  return lb2.output(`perl -00 -ni -e 'print unless /^Version: .*\\${suffix}$/m' /root/repository/Packages`);
}

/** Simulates unattended-upgrades: installs newer versions, while the repository drops the pinned ones. */
async function upgradeUnattended(suffix: string, dropped: string): Promise<void> {
  const wanted = `haproxy=${installed.haproxy}${suffix} keepalived=${installed.keepalived}${suffix}`;
  await dropFromRepository(dropped);
  await lb2.output(`export DEBIAN_FRONTEND=noninteractive
    apt-get -q update && apt-get -q -y -o Dpkg::Options::=--force-confold install ${wanted}`);
  await assertInService();
}

async function assertUpgraded(): Promise<void> {
  assert.equal(await version("haproxy"), `${installed.haproxy}+security`);
  assert.equal(await version("keepalived"), `${installed.keepalived}+security`);
  assert.equal(await lb2.output("ls /var/lib/ha-cluster/journal 2>/dev/null || :"), "");
  await assertInService();
}

test("renewing a certificate does not revert a security update of a pinned package", async () => {
  await upgradeUnattended("+security", "+next");
  const renewed = await generateCertificate(lb2, "renewed");
  assertDone(await lb2.push("load-balancer", "secrets", balancerSecretsBundle(renewed)));
  assert.equal(await lb2.output("cat /etc/haproxy/certs/www.pem"), renewed);
  await assertUpgraded();
});

test("a failed upgrade rolls back to the previously installed version, not to the previous pin", async () => {
  const wanted = { haproxy: `${installed.haproxy}+wrong`, keepalived: `${installed.keepalived}+security` };
  assertRefused(await push(wanted), /haproxy failed to reload.*The previous files were restored and applied/s);
  await assertUpgraded();
});

test("a certificate can be renewed when a package is missing and its pinned version is no longer available", async () => {
  await dropFromRepository("+wrong");
  await lb2.output("dpkg --remove haproxy >/dev/null 2>&1");
  assertDone(await lb2.push("load-balancer", "secrets", balancerSecretsBundle(await generateCertificate(lb2, "www"))));
  await assertUpgraded();
});
