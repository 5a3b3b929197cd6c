import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { buildAptArchive } from "../../cloud/examples/downloads.ts";
import { mountAptArchive } from "../../cloud/examples/packageMirror.ts";
import { assertDone, BALANCER_BUNDLES, balancerSecretsBundle, generateCertificate } from "../harness/load-balancers.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";

/** Lets the container pass for a VM. It still lacks the capability to set the host's clock. */
const PRETEND_TO_BE_A_VM = `set -e
ln -s /bin/false /usr/local/bin/systemd-detect-virt
systemctl -q unmask systemd-timesyncd
mkdir /etc/systemd/system/systemd-timesyncd.service.d
printf '[Unit]\\nConditionVirtualization=\\n[Service]\\nAmbientCapabilities=\\n' >/etc/systemd/system/systemd-timesyncd.service.d/test.conf`;

let site: Site;
let machine: Machine;

before(async () => {
  site = Site.open();
  machine = await site.boot("lb2", ["external", "internal"]);
  await mountAptArchive(machine, await buildAptArchive(["systemd-timesyncd"]));
  await machine.output(PRETEND_TO_BE_A_VM);
  assertDone(
    await machine.push("load-balancer", "secrets", balancerSecretsBundle(await generateCertificate(machine, "www"))),
  );
});
after(() => site.close());

async function push(): Promise<string> {
  const result = await machine.push("load-balancer", "files", BALANCER_BUNDLES.lb2);
  assertDone(result);
  return result.stdout;
}

async function pushAsNewServer(): Promise<string> {
  await machine.output("rm -f /var/lib/ha-cluster/owned/files");
  return push();
}

const waitForTimesyncd = () =>
  until(
    "systemd-timesyncd to run",
    () => machine.run("systemctl status systemd-timesyncd"),
    ({ code }) => code === 0,
  );

test("the first deployment installs and starts an NTP client", async () => {
  assert.match(await push(), /installed systemd-timesyncd/);
  await waitForTimesyncd();
});

test("a disabled client is started on a new server, but not on a deployed one", async () => {
  await machine.output("systemctl disable --now systemd-timesyncd");
  await push();
  assert.equal((await machine.run("systemctl is-active systemd-timesyncd")).stdout, "inactive\n");
  assert.doesNotMatch(await pushAsNewServer(), /installed/);
  await waitForTimesyncd();
});

test("without a mirror, the deployment succeeds and says how to add a client", async () => {
  await machine.output("dpkg --purge systemd-timesyncd && : >/etc/apt/sources.list");
  assert.match(await pushAsNewServer(), /Cannot start an NTP client/);
});
