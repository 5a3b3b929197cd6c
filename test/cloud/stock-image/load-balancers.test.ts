import "../../../dev/harness/isolateEnvironment.ts";
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test, describe } from "node:test";
import type { CloudSession } from "../../../clients/openstack/session.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { readInventory } from "../../../commands/recover/inventory.ts";
import type { ClusterSummary } from "../../../core/plan/describe.ts";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { StackFile } from "../../../dev/harness/stackFile.ts";
import { Upload } from "../../machines/harness/upload.ts";
import { COMMAND_OPTIONS, MemberProject } from "../harness/memberProject.ts";

const NAME = "stock";
const IMAGE = "debian-13-genericcloud";
/** The only QEMU servers. The application servers are containers, because emulation is slow. */
const BALANCERS = [`${NAME}-lb-dc1`, `${NAME}-lb-dc2`] as const;
const BOOT_WAIT = { seconds: 600, intervalMs: 8000 };
const WAIT = { seconds: 120, intervalMs: 1000 };
const IS_MASTER = "grep -qx MASTER /run/ha-cluster/group-VG_1";

/** Answers every request with the size and checksum of its body. */
const APPLICATION = `import hashlib

def application(environ, start_response):
    body = environ["wsgi.input"].read()
    start_response("200 OK", [])
    return [f"{len(body)} {hashlib.sha256(body).hexdigest()}".encode()]
`;

describe("two load balancers that boot a stock Debian 13 from volumes", () => {
  const project = new MemberProject(NAME);
  const { lab, configFile } = project;
  let stack: Stack;
  let session: CloudSession;

  before(async () => {
    ({ stack, session } = await project.open(IMAGE));
    await project.generateStackFile();
    const release = join(configFile, "..", "release");
    mkdirSync(release);
    writeFileSync(join(release, "wsgi.py"), APPLICATION);
    StackFile.read(configFile).delete("database").write(configFile);
    configure({
      datacenters: { dc1: {}, dc2: {} },
      quorumRisk: { acceptedBy: "the test", on: "2025-01-01" },
      "external.ipv6": { subnetPool: "public-ipv6" },
      loadBalancers: { image: IMAGE, flavor: "qemu.diskless" },
      "appServers.app.release": release,
      backup: "none",
      monitoring: { alerts: "none" },
      // An emulated CPU can stall for longer than three of the default intervals.
      vrrp: { advertInterval: 2, version: 3 },
    });
  });

  after(() => project.close());

  function configure(settings: Record<string, unknown>): void {
    for (const [key, value] of Object.entries(settings)) StackFile.read(configFile).set(key, value).write(configFile);
  }

  async function listVolumeIds(): Promise<string[]> {
    return (await readInventory(session)).volumes!.map(({ id }) => id).sort();
  }

  async function waitOn(balancer: string, script: string, wait = WAIT): Promise<void> {
    await until(
      `${balancer}: ${script}`,
      () => lab.ssh(balancer, script),
      ({ code }) => code === 0,
      wait,
    );
  }

  async function findRoles(): Promise<{ active: string; standby: string }> {
    const [first, second] = await until(
      "exactly one active load balancer",
      () =>
        Promise.all(BALANCERS.map(async (name) => ({ name, isActive: (await lab.ssh(name, IS_MASTER)).code === 0 }))),
      ([a, b]) => a!.isActive !== b!.isActive,
      WAIT,
    );
    return first!.isActive
      ? { active: first!.name, standby: second!.name }
      : { active: second!.name, standby: first!.name };
  }

  async function assertFirstBootSucceeded(balancer: string): Promise<void> {
    await lab.sshOrThrow(
      balancer,
      `set -ex
dmesg | grep 'eth0: renamed from enp'
cloud-init status
cloud-init schema --system
findmnt -t tmpfs /tmp
test $(cat /proc/sys/net/ipv4/conf/eth0/rp_filter) = 2`,
    );
  }

  async function assertNetworkConfigured(balancer: string): Promise<void> {
    const script = "cat /sys/class/net/eth0/mtu /sys/class/net/eth1/mtu; ! systemctl is-active systemd-networkd";
    assert.equal(await lab.sshOrThrow(balancer, script), "1450\n1450\ninactive\n");
    // systemd-resolved reads a changed resolv.conf at the next lookup.
    await waitOn(balancer, "timeout 3 getent hosts example.com; resolvectl dns | grep -x 'Global: 203.0.113.1'");
  }

  async function waitUntilServed(): Promise<void> {
    for (const url of (await stack.outputs<ClusterSummary>()).urls) {
      const request = () => lab.runInClientNamespace("curl", "-fsS", "--noproxy", "*", "-m", "10", url);
      await until(`a response from ${url}`, request, ({ code }) => code === 0, WAIT);
    }
  }

  test("a diskless flavor is refused without a boot volume", async () => {
    const { code, stdout, stderr } = await stack.preview();
    assert.notEqual(code, 0);
    assert.match(stdout + stderr, /qemu.diskless has no disk/);
  });

  test("`pulumi up` builds them", async () => {
    configure({ "loadBalancers.bootVolume": { size: 6, type: "__DEFAULT__" } });
    await stack.up([], COMMAND_OPTIONS);
    const rootDisks = await Promise.all(
      BALANCERS.map((name) => lab.sshOrThrow(name, "lsblk -dnro SERIAL,SIZE /dev/vda")),
    );
    assert.deepEqual(
      rootDisks.sort(),
      (await listVolumeIds()).map((id) => `${id.slice(0, 20)} 6G\n`),
    );
    await Promise.all(BALANCERS.map(assertFirstBootSucceeded));
    await Promise.all(BALANCERS.map(assertNetworkConfigured));
    await waitUntilServed();
  });

  test("each comes back from a reboot, while the other serves", async () => {
    const { active, standby } = await findRoles();
    for (const balancer of [standby, active]) {
      const bootId = (await lab.sshOrThrow(balancer, "cat /proc/sys/kernel/random/boot_id")).trim();
      await lab.ssh(balancer, "systemctl reboot");
      await waitOn(balancer === active ? standby : active, IS_MASTER);
      await waitUntilServed();
      const hasBooted = `! grep ${bootId} /proc/sys/kernel/random/boot_id && systemctl is-system-running | grep -E 'running|degraded'`;
      await waitOn(balancer, hasBooted, BOOT_WAIT);
      assert.equal(await lab.sshOrThrow(balancer, "systemctl --failed --no-legend"), "");
      await assertNetworkConfigured(balancer);
    }
    await project.runCli("verify");
  });

  test("uploads over IPv4 and IPv6 survive a handover in each direction", async (context) => {
    const { urls } = await stack.outputs<ClusterSummary>();
    assert.equal(urls.length, 2);
    for (let round = 0; round < BALANCERS.length; round++) {
      const { active, standby } = await findRoles();
      const uploads = urls.map((url) => Upload.start({ wrapCommand: buildLabClientCommand }, url, 1, 250));
      context.after(() => Promise.all(uploads.map((upload) => upload.finish())));
      for (const family of ["-4", "-6"])
        await waitOn(active, `ss ${family} -Hti state established 'sport = :80' | grep -E 'bytes_received:[0-9]{6}'`);
      const relayedBytes = "/sys/class/net/ha-relay/statistics/rx_bytes";
      const relayedBefore = Number(
        await lab.sshOrThrow(active, `cat ${relayedBytes}; touch /run/ha-cluster/maintenance`),
      );
      await waitOn(standby, IS_MASTER);
      await waitOn(active, `test $(cat ${relayedBytes}) -gt ${relayedBefore + 1_000_000}`);
      for (const { sent, received } of await Promise.all(uploads.map((upload) => upload.finish()))) {
        assert.match(sent, /^\d{7,} [0-9a-f]{64}$/, received);
        assert.equal(received, sent);
      }
      await lab.sshOrThrow(active, "rm /run/ha-cluster/maintenance");
      await waitOn(active, "! systemctl is-active ha-cluster-drain");
      await waitUntilServed();
    }
  });

  test("a larger size grows each volume, partition and file system in place, even on a full disk", async () => {
    const onBoth = (script: string) => Promise.all(BALANCERS.map((name) => lab.sshOrThrow(name, script)));
    const readIdentity = async () => [await listVolumeIds(), await onBoth("cat /proc/sys/kernel/random/boot_id")];
    const readSizes = () => onBoth("lsblk -dnro SIZE /dev/vda /dev/vda1; df -BG --output=source,size / | tail -n 1");
    const identity = await readIdentity();
    for (const sizes of await readSizes()) assert.match(sizes, /^6G\n5\.9G\n\/dev\/vda1 +6G\n$/);
    await lab.sshOrThrow(BALANCERS[1], "fallocate -l 6G /filler; cat /dev/zero >>/filler; test -s /filler");
    configure({ "loadBalancers.bootVolume.size": 8, mayReplace: ["lb-dc1"] });
    assert.match((await stack.preview()).stdout, /lb-dc1: its boot volume grows from 6 to 8 GiB; nothing stops/);
    await stack.up([], COMMAND_OPTIONS);
    for (const sizes of await readSizes()) assert.match(sizes, /^8G\n7\.9G\n\/dev\/vda1 +8G\n$/);
    assert.deepEqual(await readIdentity(), identity);
    await lab.sshOrThrow(BALANCERS[1], "rm /filler");
    await waitUntilServed();
    configure({ mayReplace: [] });
    const { code, stdout, stderr } = await stack.preview(["--refresh", "--expect-no-changes"]);
    assert.equal(code, 0, stdout + stderr);
    assert.doesNotMatch(stdout, /boot volume|bootVolume/);
  });

  test("a smaller size deletes no volume, even after the state was lost", async () => {
    const volumeIds = await listVolumeIds();
    configure({ "loadBalancers.bootVolume.size": 7 });
    await project.erasePulumiState();
    await project.runCli("recover", "run");
    await stack.up([], COMMAND_OPTIONS);
    assert.deepEqual(await listVolumeIds(), volumeIds);
    const { code, stdout, stderr } = await stack.preview(["--expect-no-changes"]);
    assert.equal(code, 0, stdout + stderr);
    assert.match(stdout, /bootVolume: not applied to .*lb-dc1/);
  });

  test("`pulumi destroy` deletes the volumes", async () => {
    configure({ mayDestroy: NAME });
    await stack.up([], COMMAND_OPTIONS);
    await stack.destroy();
    await until("the volumes' deletion", listVolumeIds, (ids) => ids.length === 0);
  });
});
