import "../../../harness/isolateEnvironment";
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { CloudSession } from "../../../clients/openstack/session";
import { until } from "../../../clients/poll";
import type { Stack } from "../../../clients/pulumi/stack";
import type { ClusterSummary } from "../../../core/plan/describe";
import { StackFile } from "../../../harness/stackFile";
import { readInventory } from "../../../operations/recover/inventory";
import { COMMAND_OPTIONS, MemberProject } from "../harness/memberProject";

const NAME = "stock";
const IMAGE = "debian-12-genericcloud";
/** The only QEMU server. The other servers are containers, because emulation is slow. */
const BALANCER = `${NAME}-lb-dc1`;
const BOOT_WAIT = { seconds: 600, intervalMs: 8000 };

describe("a load balancer that boots a stock Debian image from a volume", () => {
  const project = new MemberProject(NAME);
  const { lab, configFile } = project;
  let stack: Stack;
  let session: CloudSession;

  before(async () => {
    ({ stack, session } = await project.open(IMAGE));
    await project.generateStackFile();
    configure({
      image: "debian-12",
      datacenters: { dc1: {}, dc2: {} },
      quorumRisk: { acceptedBy: "the test", on: "2025-01-01" },
      mayDestroy: NAME,
    });
    await stack.up();
  });

  after(() => project.close());

  function configure(settings: Record<string, unknown>): void {
    for (const [key, value] of Object.entries(settings)) StackFile.read(configFile).set(key, value).write(configFile);
  }

  const listVolumeIds = async (): Promise<string[]> => (await readInventory(session)).volumes!.map(({ id }) => id);

  async function waitOnBalancer(script: string): Promise<void> {
    await until(
      script,
      () => lab.ssh(BALANCER, script),
      ({ code }) => code === 0,
      BOOT_WAIT,
    );
  }

  async function assertFirstBootSucceeded(): Promise<void> {
    for (const check of ["dmesg | grep 'eth0: renamed from enp'", "cloud-init status", "cloud-init schema --system"])
      await lab.sshOrThrow(BALANCER, check);
  }

  async function assertInterfacesConfigured(): Promise<void> {
    assert.equal(await lab.sshOrThrow(BALANCER, "cat /sys/class/net/eth0/mtu /sys/class/net/eth1/mtu"), "1450\n1450\n");
  }

  test("a diskless flavor is refused without a boot volume", async () => {
    configure({
      loadBalancers: { image: IMAGE, flavor: { dc1: "qemu.diskless", dc2: "m1.small" } },
      mayReplace: ["lb-dc1"],
    });
    const { code, stdout, stderr } = await stack.preview();
    assert.notEqual(code, 0);
    assert.match(stdout + stderr, /qemu.diskless has no disk/);
  });

  test("`pulumi up` recreates only the listed server, and configures it", async () => {
    configure({ "loadBalancers.bootVolume": { size: 6, type: "__DEFAULT__" } });
    await stack.up([], COMMAND_OPTIONS);
    const volumeIds = await listVolumeIds();
    assert.equal(volumeIds.length, 1);
    assert.equal(
      await lab.sshOrThrow(BALANCER, "lsblk -nro SERIAL,SIZE $(findmnt -no SOURCE /)"),
      `${volumeIds[0]!.slice(0, 20)} 6G\n`,
    );
    await assertFirstBootSucceeded();
    await assertInterfacesConfigured();
  });

  test("it serves alone after a reboot", async () => {
    const bootId = (await lab.sshOrThrow(BALANCER, "cat /proc/sys/kernel/random/boot_id")).trim();
    await lab.ssh(BALANCER, "systemctl reboot");
    await waitOnBalancer(`! grep ${bootId} /proc/sys/kernel/random/boot_id && systemctl is-system-running`);
    await assertInterfacesConfigured();
    await project.runCli("verify");
    const { urls } = await stack.outputs<ClusterSummary>();
    await lab.setServerPower(`${NAME}-lb-dc2`, "off");
    try {
      const request = () => lab.runInClientNamespace("curl", "-fsS", "--noproxy", "*", "-m", "10", urls[0]!);
      await until("a response", request, ({ code }) => code === 0, { seconds: 60, intervalMs: 1000 });
    } finally {
      await lab.setServerPower(`${NAME}-lb-dc2`, "on");
    }
  });

  test("a new size does not delete the volume, even after the state was lost", async () => {
    const volumeIds = await listVolumeIds();
    configure({ "loadBalancers.bootVolume.size": 7, mayReplace: [] });
    await project.erasePulumiState();
    await project.runCli("recover", "run");
    await stack.up([], COMMAND_OPTIONS);
    assert.deepEqual(await listVolumeIds(), volumeIds);
    const { code, stdout, stderr } = await stack.preview(["--expect-no-changes"]);
    assert.equal(code, 0, stdout + stderr);
    assert.match(stdout, /bootVolume: not applied to .*lb-dc1/);
  });

  test("`replace` deletes the volume, and creates one of the new size", async () => {
    await project.runCli("replace", "lb-dc1", "--yes");
    assert.equal(await lab.sshOrThrow(BALANCER, "lsblk -nro SIZE /dev/vda"), "7G\n");
    await assertFirstBootSucceeded();
    assert.equal((await listVolumeIds()).length, 1);
  });

  test("`pulumi destroy` deletes the volume", async () => {
    await stack.destroy();
    await until("the volume's deletion", listVolumeIds, (ids) => ids.length === 0);
  });
});
