import "../../../dev/harness/isolateEnvironment.ts";
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { CompactProject } from "./compactProject.ts";

/* Two hosts under QEMU, with Debian 13's own kernel. */

const IMAGE = "debian-13-genericcloud";
const NFS_ADDRESS = "198.51.100.200";
const project = new CompactProject("kernel");
const { lab } = project;
const onHost = (datacenter: string, script: string) =>
  lab.sshOrThrow(`kernel-host-${datacenter}`, `set -ex\n${script}`);
const inApp = (datacenter: string, command: string) =>
  onHost(datacenter, `incus exec app-${datacenter}-1 -- runuser -u www-data -- sh -c '${command}'`);

before(() => project.init(IMAGE));
after(async () => {
  await lab.runOpenStackBatch(["server delete --wait nfs"]).catch(() => undefined);
  await project.close();
});

test("the hosts serve through their guests, with AppArmor, cgroups v2 and the kernel's WireGuard", async () => {
  const release = join(project.folder, "release");
  mkdirSync(release);
  writeFileSync(join(release, "index.php"), "<?php echo 'served';");
  project.configure({
    datacenters: { dc1: {}, dc2: {} },
    quorumRisk: { acceptedBy: "the test", on: "2025-01-01" },
    loadBalancers: { guest: { memory: 512 } },
    "database.guest": { memory: 1024, disk: 4 },
    image: IMAGE,
    "machines.compact": { flavor: "qemu.large", bootVolume: { size: 24 } },
    "appServers.app": { runtime: "php", release, guest: { memory: 768 } },
    backup: "none",
    monitoring: { alerts: "none" },
    // An emulated CPU can stall for longer than three of the default intervals.
    vrrp: { advertInterval: 2, version: 3 },
  });
  await project.stack.up();
  await project.waitForStatus(200);
  await onHost(
    "dc1",
    `ip -d link show ha-wg | grep wireguard
    aa-status | grep incus-app-dc1-1
    test $(cat /sys/fs/cgroup/lxc.payload.app-dc1-1/memory.max) = ${768 * 2 ** 20}
    test $(cat /sys/fs/cgroup/lxc.payload.lb-dc1/cpu.weight) -ge $((4 * $(cat /sys/fs/cgroup/lxc.payload.app-dc1-1/cpu.weight)))`,
  );
  assert.match(await inApp("dc1", "head -1 /proc/meminfo"), / 786432 kB/);
});

test("the guests get a larger disk, and share folders through the hosts' NFS mounts", async () => {
  await lab.runOpenStackBatch([
    "security group create nfs",
    "security group rule create --ingress --protocol tcp --dst-port 2049 nfs",
    `server create --image debian-12 --flavor qemu.small --use-config-drive --security-group nfs --nic net-id=${await findFrontNetwork()},v4-fixed-ip=${NFS_ADDRESS} nfs`,
  ]);
  const exportFolder = `test -e /run/cloud-init/result.json && install -d -o 33 -g 33 /export &&
    echo '/export 198.51.100.0/24(rw,no_subtree_check,all_squash,anonuid=33,anongid=33)' >/etc/exports &&
    systemctl start nfs-server && exportfs -r`;
  await until(
    "the NFS server",
    () => lab.ssh("nfs", exportFolder),
    ({ code }) => code === 0,
    { seconds: 600, intervalMs: 8000 },
  );
  project.configure({ storage: { nfs: `${NFS_ADDRESS}:/export` }, "appServers.app.shared": ["uploads"] });
  project.configure({ "appServers.app.guest.disk": 6 });
  await project.stack.up();
  assert.match(await inApp("dc1", "df -BG --output=size /"), / 6G/);
  await inApp("dc1", "echo shared >/srv/app/current/uploads/note");
  assert.equal(await inApp("dc2", "cat /srv/app/current/uploads/note"), "shared\n");
});

test("a host that reboots starts its guests again, with their shared folders", async () => {
  await project.runCli("patch", "--only", "host-dc2", "--reboot", "always", "--yes");
  assert.equal(await inApp("dc2", "cat /srv/app/current/uploads/note"), "shared\n");
  await project.waitForStatus(200);
});

async function findFrontNetwork(): Promise<string> {
  return (await lab.runOpenStackBatch(["network show -f value -c id kernel-front"])).trim();
}
