import assert from "node:assert/strict";
import { test } from "node:test";
import { describeStep, openJourneyStack } from "../harness/journey.ts";
import { INTERNAL_VIP, lab } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { LIGHT_TRAFFIC } from "./stacks.ts";
import { storageJourney } from "./storageJourney.ts";
import {
  APP_SERVERS,
  UPLOADS,
  listIds,
  readChecksums,
  waitForRedundancy,
  waitOnServer,
  writeTestFiles,
} from "./storageLab.ts";
const NFS_HOST = { name: "nfs-host", address: "203.0.113.221", folder: "/export/acme" };

/** Creates an NFS server on the external network, with the export that the manual describes. */
async function createNfsHost(): Promise<void> {
  const { name, address, folder } = NFS_HOST;
  await lab.runOpenStackBatch([
    `security group create ${name}`,
    `security group rule create --ingress --protocol tcp --dst-port 2049 ${name}`,
    `port create --network external --fixed-ip subnet=external-ipv4,ip-address=${address} --security-group ${name} ${name}`,
    `server create --image debian-12 --flavor qemu.small --availability-zone dc1 --use-config-drive --port ${name} ${name}`,
  ]);
  await waitOnServer(name, "test -e /run/cloud-init/result.json");
  await lab.sshOrThrow(
    name,
    `install -d -o 33 -g 33 -m 755 ${folder} &&
    echo '${folder} 203.0.113.192/26(rw,sync,no_subtree_check,all_squash,anonuid=33,anongid=33)' >>/etc/exports &&
    systemctl start nfs-server && exportfs -r`,
  );
}

describeStep(import.meta.filename, "moving to an NFS server after the loss of the primary", storageJourney, () => {
  test("an outdated data node is promoted only by the manual's steps", async () => {
    const checksums = await writeTestFiles();
    const { primary, secondary } = await waitForRedundancy();
    await lab.sshOrThrow(secondary, "systemctl stop pacemaker");
    await lab.setServerPower(primary, "off");
    // The push starts Pacemaker, and succeeds although the other data node is down.
    const push = `cd /; (while read -r f; do stat -c '==> %n 0%a %U:%G' $f; cat $f; done </var/lib/ha-cluster/owned/files; echo '==> end') >/run/bundle;
      systemd-run --unit=push --remain-after-exit -p StandardInput=file:/run/bundle /opt/ha-cluster/push.sh storage files`;
    await lab.sshOrThrow(secondary, push);
    await waitOnServer(secondary, "systemctl show -P SubState push | grep exited");
    assert.match(await lab.sshOrThrow(secondary, "cat /proc/drbd"), /ro:Secondary\/Unknown/);

    await lab.sshOrThrow(
      secondary,
      `cibadmin --delete --xpath '//rsc_location[starts-with(@id, "drbd-fence")]'; drbdadm primary --force shared && crm_resource --refresh`,
    );
    await waitOnServer(APP_SERVERS[1], `timeout -s KILL 50 touch ${UPLOADS}/forced`);
    assert.equal(await readChecksums(), checksums);
  });

  test("removing the storage deletes its servers and volumes", async () => {
    const servers = await listIds("server");
    const stack = await openJourneyStack((file) =>
      file.delete("storage").delete("appServers.app.shared").set("mayDelete", ["storage"]),
    );
    await stack.up();
    assert.equal((await listIds("server")).length, servers.length - 3);
    assert.deepEqual(await listIds("volume"), []);
  });

  test("with `storage.nfs`, the application servers share an export outside the cluster, also after a failover", async (t) => {
    await createNfsHost();
    const nfs = `${NFS_HOST.address}:${NFS_HOST.folder}`;
    const stack = await openJourneyStack((file) =>
      file.set("storage", { nfs }).set("appServers.app.shared", ["uploads"]).delete("mayDelete"),
    );
    await withoutFailedRequests(t, () => stack.up(), LIGHT_TRAFFIC);
    const [writer, reader] = APP_SERVERS;
    const writeFile = (line: string) =>
      waitOnServer(writer, `timeout -s KILL 100 runuser -u www-data -- sh -c 'echo ${line} >${UPLOADS}/${line}'`);
    await writeFile("before");

    // The export's clients have the active load balancer's address, which changes now.
    const master = await LIGHT_TRAFFIC.of.waitForVrrpMaster([INTERNAL_VIP]);
    await lab.sshOrThrow(master, "systemctl stop keepalived");
    await writeFile("after");
    await lab.sshOrThrow(master, "systemctl start keepalived");
    await waitOnServer(reader, `timeout -s KILL 100 grep after ${UPLOADS}/after`);
    const stored = await lab.sshOrThrow(NFS_HOST.name, `cd ${NFS_HOST.folder}/app/uploads && cat before after`);
    assert.equal(stored, "before\nafter\n");
  });
});
