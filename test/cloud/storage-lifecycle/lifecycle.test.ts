import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { temporaryFolder } from "../../support/folder.ts";
import { lab, openTestStack } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { LIGHT_TRAFFIC, stackWithoutStorage, stackWithStorage } from "../storage/stacks.ts";
import {
  APP_SERVERS,
  deployOnEmulatedServers,
  listIds,
  readChecksums,
  UPLOADS,
  waitForRedundancy,
  waitOnServer,
  writeTestFiles,
} from "../storage/storageLab.ts";

/* Each test continues from the previous one. */
const folder = temporaryFolder();
before(() => deployOnEmulatedServers(stackWithoutStorage(), folder.path));
after(() => folder.remove());

describe("adding storage to a running cluster", () => {
  test("without storage, each application server has its own uploads", async () => {
    for (const server of APP_SERVERS) {
      const upload = `install -d -o www-data ${UPLOADS} && runuser -u www-data -- touch ${UPLOADS}/${server}`;
      assert.equal(await lab.sshOrThrow(server, `${upload} && ls ${UPLOADS}`), `${server}\n`);
    }
  });

  test("adding storage shows its configuration in the preview, and fails no request", async (t) => {
    const stack = await openTestStack(stackWithStorage(), folder.path);
    const { stdout } = await stack.preview(["--diff", "--show-full-output"]);
    for (const text of ["fencing resource-and-stonith", "crypto_cipher: aes256", "ha-cluster-promote-before-nfs"])
      assert.ok(stdout.includes(text), text);
    await withoutFailedRequests(t, () => stack.up(), LIGHT_TRAFFIC);
  });

  test("the log shows the start order mount, VIP, NFS", async () => {
    const { primary } = await waitForRedundancy();
    const log = await lab.sshOrThrow(primary, "journalctl -o cat -t pacemaker-controld");
    const steps = [...log.matchAll(/(Requesting|Result) .*start operation for (mount|vip|nfs) /g)];
    assert.deepEqual(
      steps.map(([, step, resource]) => `${step} ${resource}`),
      ["mount", "vip", "nfs"].flatMap((resource) => [`Requesting ${resource}`, `Result ${resource}`]),
    );
  });

  test("the existing uploads are merged, and a file written on one server is read on the other", async () => {
    const [writer, reader] = APP_SERVERS;
    assert.equal(await lab.sshOrThrow(reader, `ls ${UPLOADS}/`), `${writer}\n${reader}\n`);
    // Write from inside the application's sandbox.
    await lab.sshOrThrow(
      writer,
      `nsenter -m -S 33 -G 33 -t $(systemctl show -P MainPID app) sh -c 'echo hello >${UPLOADS}/new'`,
    );
    assert.equal(await lab.sshOrThrow(reader, `cat ${UPLOADS}/new; stat -c %U ${UPLOADS}/new`), "hello\nwww-data\n");
  });
});

describe("after the loss of the primary", () => {
  test("an outdated data node is promoted only by the steps in docs/storage.md", async () => {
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
    const file = stackWithoutStorage().set("mayDelete", ["storage"]);
    const servers = await listIds("server");
    await (await openTestStack(file, folder.path)).up();
    assert.equal((await listIds("server")).length, servers.length - 3);
    assert.deepEqual(await listIds("volume"), []);
  });
});
