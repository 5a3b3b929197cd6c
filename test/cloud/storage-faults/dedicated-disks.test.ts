import "../../../dev/harness/isolateEnvironment.ts";
import assert from "node:assert/strict";
import { after, before, test, describe } from "node:test";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { type ConfigFile, file } from "../../../core/base/file.ts";
import type { PlannedStorageServer } from "../../../core/plan/servers.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderServerFiles } from "../../../core/push/render/serverFiles.ts";
import { renderSharedFolderFiles } from "../../../core/tiers/app/render/sharedFolders.ts";
import { renderStorageSecretFiles } from "../../../core/tiers/storage/render/storageFiles.ts";
import { formatDiskArguments, STORAGE_EXPORT_ROOT } from "../../../core/tiers/storage/storage.ts";
import { Lab, LAB_SCRIPT } from "../../../dev/harness/lab/lab.ts";
import { STORAGE_HOST_CHECKS } from "../../../program/hosts/dedicated/newHostChecks.ts";
import { readScripts } from "../../machines/harness/bundles.ts";
import { planDedicatedHosts, stackOnDedicatedHosts } from "../../support/dedicatedHosts.ts";
import { SAMPLES } from "../../support/samples.ts";
import { lab } from "../harness/support.ts";
import { IS_PRIMARY, readBootId, waitOnServer } from "../storage/storageLab.ts";

/*
 * Three emulated servers stand in for the storage hosts of a dedicated cluster, and get the steps of `pulumi up` without
 * the other nine hosts. The quorum node is also the NFS client, at an application server's address.
 */

const NAME = "disks";

const planWithDisks = (disk: unknown) =>
  planDedicatedHosts(
    stackOnDedicatedHosts({ customer: NAME, storage: { size: 1, disk }, appServers: { app: { shared: ["uploads"] } } }),
  );

const formatWriteCommand = ({ path, text }: ConfigFile): string =>
  `base64 -d >${path} <<END\n${Buffer.from(text).toString("base64")}\nEND\n`;

describe("shared storage on the disks of dedicated hosts", () => {
  let plan = planWithDisks("/dev/disk/by-id/unknown");
  const listHosts = (): PlannedStorageServer[] => plan.storage!.servers;
  const listDataNodes = (): PlannedStorageServer[] => listHosts().filter(({ volume }) => volume);
  const client = listHosts().find(({ volume }) => !volume)!.hostname;
  const { vip } = plan.storage!;

  async function run(host: string, script: string, input: string): Promise<string> {
    const { code, stdout, stderr } = await lab.sshWithInput(host, script, input);
    assert.equal(code, 0, `${host}: ${stdout}${stderr}`);
    return stdout;
  }

  async function inspect(node: PlannedStorageServer): Promise<string[]> {
    const causes: string[] = [];
    for (const { buildScript, judge } of STORAGE_HOST_CHECKS) {
      const script = buildScript(node, plan);
      if (script !== undefined)
        causes.push(...judge(await run(node.hostname, "sh -s", script), node, plan).map(({ cause }) => cause));
    }
    return causes;
  }

  const formatLinkCommand = ({ volume }: PlannedStorageServer): string =>
    `/opt/ha-cluster/storage-volume.sh ${formatDiskArguments(volume!.disk!, volume!.size)}`;

  /** Confirms network changes over new connections, as components/confirmNetworkChanges.ts does. */
  async function push(node: PlannedStorageServer): Promise<string> {
    const bundle = bundleFiles(renderServerFiles(plan, node, SAMPLES));
    const pushed = run(node.hostname, "/opt/ha-cluster/push.sh storage files", bundle);
    let isRunning = true;
    void Promise.allSettled([pushed]).then(() => (isRunning = false));
    for (let token = ""; isRunning;)
      token = (await lab.ssh(node.hostname, `/opt/ha-cluster/confirm-network.sh ${token}`)).stdout.trim();
    return pushed;
  }

  before(async () => {
    await execOrThrow(LAB_SCRIPT, ["up", "--qemu"], { timeout: 1_800_000 });
    await deleteHosts();
    await lab.runOpenStackBatch([
      `network create --disable-port-security ${NAME}-vlan`,
      `subnet create --network ${NAME}-vlan --subnet-range ${plan.internal.cidr} --gateway none --no-dhcp ${NAME}-vlan`,
      ...listHosts().flatMap(({ hostname, internal, datacenter, volume }) => [
        ...(volume ? [`volume create --size 1 --availability-zone ${datacenter} ${hostname}`] : []),
        `port create --network ${NAME}-vlan --fixed-ip ip-address=${internal} ${hostname}`,
        `server create --image debian-12 --flavor qemu.small --availability-zone ${datacenter} --use-config-drive --port ${hostname} ${hostname}`,
      ]),
    ]);
    const scripts = Object.entries(readScripts("storage")).map(([name, text]) => file(`/opt/ha-cluster/${name}`, text));
    const install = scripts.map(formatWriteCommand);
    await Promise.all(
      listHosts().map(async ({ hostname }) => {
        await waitOnServer(hostname, "test -e /run/cloud-init/result.json && touch /etc/cloud/cloud-init.disabled");
        await run(hostname, "sh -e", `mkdir -p /opt/ha-cluster\n${install.join("")}chmod 755 /opt/ha-cluster/*`);
      }),
    );
    await lab.runOpenStackBatch(listDataNodes().map(({ hostname }) => `server add volume ${hostname} ${hostname}`));
    const disks = listDataNodes().map(async ({ hostname, datacenter }) => {
      await waitOnServer(hostname, "ls /dev/disk/by-id/virtio-*");
      return [datacenter, (await lab.sshOrThrow(hostname, "ls /dev/disk/by-id/virtio-*")).trim()] as const;
    });
    plan = planWithDisks(Object.fromEntries(await Promise.all(disks)));
  });

  after(deleteHosts);

  async function deleteHosts(): Promise<void> {
    await new Lab("admin").deleteResources(`${NAME}-`);
    const listVolumes = async () =>
      (await lab.queryOpenStack<Record<"ID" | "Name" | "Status", string>[]>("volume", "list")).filter(({ Name }) =>
        Name.startsWith(`${NAME}-`),
      );
    const volumes = await until("the volumes to detach", listVolumes, (all) =>
      all.every(({ Status }) => Status === "available"),
    );
    if (volumes.length > 0) await lab.runOpenStackCommand("volume", "delete", ...volumes.map(({ ID }) => ID));
  }

  test("a used disk is refused and keeps its contents", async () => {
    const node = listDataNodes()[0]!;
    const { path } = node.volume!.disk!;
    await lab.sshOrThrow(node.hostname, `mkfs.ext4 -q ${path}`);
    assert.match((await inspect(node)).join(), /has data on \S+ \(ext4\)/);
    assert.match((await lab.ssh(node.hostname, formatLinkCommand(node))).stderr, /the disk was not changed/);
    await lab.sshOrThrow(node.hostname, `test ! -e /dev/ha-cluster-data && e2fsck -n ${path} && wipefs --all ${path}`);
  });

  test("empty disks become the storage, and a client writes to it", async () => {
    await Promise.all(
      listHosts().map(async (node) => {
        assert.deepEqual(await inspect(node), []);
        const secrets = bundleFiles(renderStorageSecretFiles(plan, node, "k".repeat(256)));
        await run(node.hostname, "/opt/ha-cluster/claim-host.sh && /opt/ha-cluster/push.sh storage secrets", secrets);
        if (node.volume) await lab.sshOrThrow(node.hostname, formatLinkCommand(node));
        if (node.isBootstrapNode) await lab.sshOrThrow(node.hostname, "/opt/ha-cluster/storage-bootstrap.sh");
        await push(node);
      }),
    );
    const address = plan.appServers[0]!.internal;
    await lab.sshOrThrow(
      client,
      `ip address add ${address}/32 dev eth0 && ip route add ${vip} dev eth0 src ${address} &&
        mount -t nfs4 -o hard,timeo=50 ${vip}:${STORAGE_EXPORT_ROOT}/app /mnt && echo before >/mnt/file && sync /mnt/file`,
    );
  });

  test("an application server's scripts mount that export as `storage.nfs`", async () => {
    const files = renderSharedFolderFiles(plan.appServers[0]!, { nfsExport: `${vip}:${STORAGE_EXPORT_ROOT}/app` });
    await run(
      client,
      "sh -e",
      `${files.map(formatWriteCommand).join("")}systemctl daemon-reload
      . /opt/ha-cluster/common.sh
      ${readScripts("app-server")["shared-folders.sh"]!}
      prepare_group_folder && try_shared_mount && runuser -u www-data -- touch $SHARED_MOUNT_POINT/upload
      systemctl stop $SHARED_UNIT.mount && rm ${files.map(({ path }) => path).join(" ")}`,
    );
    assert.equal(await lab.sshOrThrow(client, "stat -c %U /mnt/app/upload"), "www-data\n");
  });

  test("the primary loses power, the other data node takes over, and the crashed disk is kept", async () => {
    const [first, second] = listDataNodes() as [PlannedStorageServer, PlannedStorageServer];
    const isFirstPrimary = (await lab.ssh(first.hostname, IS_PRIMARY)).code === 0;
    const [primary, secondary] = isFirstPrimary ? [first, second] : [second, first];
    // Like a reinstalled host, it comes back without the cluster's services and without the link to its disk.
    const forget = "systemctl -q disable sbd corosync pacemaker; rm /etc/udev/rules.d/70-ha-cluster-data.rules; sync";
    await lab.sshOrThrow(primary.hostname, forget);
    await lab.setServerPower(primary.hostname, "off");
    await waitOnServer(secondary.hostname, `${IS_PRIMARY} && systemctl is-active nfs-server`);
    assert.match(
      await lab.sshOrThrow(client, "echo after >>/mnt/file && sync /mnt/file && cat /mnt/file"),
      /^before\nafter/,
    );

    await lab.setServerPower(primary.hostname, "on");
    await waitOnServer(primary.hostname, `test -b ${primary.volume!.disk!.path}`);
    assert.deepEqual(await inspect(primary), []);
    await lab.sshOrThrow(primary.hostname, formatLinkCommand(primary));
    assert.doesNotMatch(await push(primary), /initialized the empty volume/);
    await waitOnServer(primary.hostname, "grep UpToDate/UpToDate /proc/drbd");
  });

  test("the hosts are released one by one, and none resets itself", async () => {
    await lab.sshOrThrow(client, "umount /mnt");
    const readBootIds = () => Promise.all(listHosts().map(({ hostname }) => readBootId(hostname)));
    const bootIds = await readBootIds();
    for (const { hostname } of listHosts()) await lab.sshOrThrow(hostname, "/opt/ha-cluster/release-host.sh");
    for (const { hostname, volume } of listDataNodes())
      assert.match(await lab.sshOrThrow(hostname, `debugfs -R 'cat shared/app/file' ${volume!.disk!.path}`), /after/);
    assert.deepEqual(await readBootIds(), bootIds);
  });
});
