import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, test } from "node:test";
import type { Stack } from "../../../clients/pulumi/stack";
import { createBackupHost } from "../harness/backupHost";
import { drillWriter } from "../harness/runDrill";
import { lab, openTestStack, runCliOrFail } from "../harness/support";
import { Verifier } from "../harness/verifier";
import { temporaryFolder } from "../../support/folder";
import { LIGHT_TRAFFIC, stackWithoutStorage, stackWithStorage } from "./stacks";
import {
  APP_SERVERS,
  DATA_NODES,
  deployStorage,
  IS_PRIMARY,
  listIds,
  readBootId,
  readChecksums,
  STORAGE_NODES,
  UPLOADS,
  waitForRedundancy,
  waitForWrites,
  waitOnServer,
  withFsyncWriter,
  writeTestFiles,
} from "./storageLab";
import { withoutFailedRequests } from "../harness/withoutFailedRequests";
import { assertOnlyReplaced, snapshotServers } from "../harness/deployedResources";

/* The suites share one cluster, and each continues from the previous one. */

const ROTATED = { databasePassword: 2 };

const folder = temporaryFolder();
let stack: Stack;
before(async () => (stack = await deployStorage(folder.path)));
after(() => folder.remove());

describe("a client keeps its lock and its writes through faults", () => {
  /** Drops matching packets in both directions until the table is deleted or the server restarts. */
  function dropPackets(node: string, rules: string) {
    const chain = (hook: string) => `chain ${hook} { type filter hook ${hook} priority -20; ${rules}; };`;
    return lab.sshOrThrow(node, `nft 'table inet fault { ${chain("input")} ${chain("output")} }'`);
  }

  test("primary partitioned: its watchdog resets it", async (t) => {
    const { primary, secondary } = await waitForRedundancy();
    const bootId = await readBootId(primary);
    await withFsyncWriter(t, async () => {
      await dropPackets(primary, "iifname eth0 drop; oifname eth0 drop");
      await waitOnServer(secondary, IS_PRIMARY);
    });
    assert.notEqual(await readBootId(primary), bootId);
  });

  test("only the DRBD link cut: the primary continues, and the secondary is barred from promotion", async (t) => {
    const { primary, secondary } = await waitForRedundancy();
    await withFsyncWriter(t, async () => {
      await dropPackets(secondary, "tcp sport 7789 drop; tcp dport 7789 drop");
      await waitForWrites();
      assert.match(await lab.sshOrThrow(secondary, "cibadmin --query --scope constraints"), /drbd-fence-by-handler/);
      await lab.sshOrThrow(secondary, "nft delete table inet fault");
    });
    assert.equal((await waitForRedundancy()).primary, primary);
  });

  test("all nodes powered off", async (t) => {
    await waitForRedundancy();
    await withFsyncWriter(t, async () => {
      await Promise.all(STORAGE_NODES.map((node) => lab.setServerPower(node, "off")));
      await Promise.all(STORAGE_NODES.map((node) => lab.setServerPower(node, "on")));
    });
  });
});

describe("operations on the shared storage", () => {
  let checksums: string;
  const haCluster = (name: string, ...args: string[]) => runCliOrFail(name, stack, ...args);

  before(async () => (checksums = await writeTestFiles()));

  test("status shows the roles, and verify reports only softdog", async () => {
    const { primary } = await waitForRedundancy();
    const { storage } = JSON.parse(await haCluster("status", "--json")) as {
      storage: { servers: { server: string; role: string }[] };
    };
    assert.deepEqual(storage.servers.map(({ role }) => role).sort(), ["primary", "quorum", "secondary"]);
    assert.equal(storage.servers.find(({ role }) => role === "primary")!.server, primary);
    const { code, found } = await new Verifier(stack).findings();
    const findings = found.filter(({ check }) => check !== "clock"); // the lab has no time server
    assert.deepEqual(
      findings.map(({ where, what }) => `${where} ${what}`).sort(),
      DATA_NODES.map((node) => `${node} watchdog`),
      JSON.stringify(findings),
    );
    assert.equal(code, 0);
  });

  test("verify reports a split brain, and the steps in docs/storage.md resolve it", async () => {
    const { primary, secondary } = await waitForRedundancy();
    const setMaintenance = (value: boolean) =>
      lab.sshOrThrow(primary, `crm_attribute --name maintenance-mode --update ${value}`);
    await setMaintenance(true);
    await lab.sshOrThrow(secondary, "drbdadm disconnect shared");
    await lab.sshOrThrow(APP_SERVERS[0], `dd if=/dev/zero of=${UPLOADS}/diverged count=1 conv=fsync`);
    await lab.sshOrThrow(
      secondary,
      "drbdadm primary --force shared && dd if=/dev/zero of=/dev/drbd0 bs=1M count=1 conv=fsync && udevadm settle && drbdadm secondary shared && drbdadm connect shared",
    );
    await waitOnServer(secondary, "dmesg | grep Split-Brain");
    await setMaintenance(false);
    assert.ok((await new Verifier(stack).findings()).found.some(({ what }) => what === "split brain"));

    await lab.sshOrThrow(secondary, "drbdadm disconnect shared; drbdadm connect --discard-my-data shared");
    await lab.sshOrThrow(primary, "drbdadm adjust shared");
    assert.equal((await waitForRedundancy()).primary, primary);
    assert.equal(await readChecksums(), checksums);
  });

  test("one run grows the storage, enables backups and rotates the Corosync key", async (t) => {
    const { keys, privateKey } = await createBackupHost();
    const file = stackWithStorage()
      .set("backup", keys)
      .set("storage.backup", true)
      .set("storage.size", 2)
      .set("secretVersions", ROTATED);
    stack = await openTestStack(file, folder.path);
    const where = ["--stack", "test", "--config-file", stack.options.configFile!];
    for (const [key, input] of Object.entries({ privateKey, password: randomBytes(24).toString("hex") }))
      await stack.runOrThrow(["config", "set", "--secret", "--path", `ha-cluster:backup.${key}`, ...where], { input });
    await withFsyncWriter(t, () => stack.up());
    assert.match(await lab.sshOrThrow(APP_SERVERS[0], `df -BG --output=size ${UPLOADS}/`), / 2G\n/);
  });

  test("a restored backup has identical checksums", async () => {
    await haCluster("backup", "now");
    const { backups } = JSON.parse(await haCluster("backup", "list", "--json")) as {
      backups: { id: string; engine: string }[];
    };
    await lab.sshOrThrow(APP_SERVERS[0], `cd ${UPLOADS}/data && rm *aa && echo changed | tee *ab extra`);
    assert.notEqual(await readChecksums(), checksums);
    await haCluster("restore", "--yes", "--from", backups.findLast(({ engine }) => engine === "storage")!.id);
    assert.equal(await readChecksums(), checksums);
  });

  test("replace keeps the volume of the primary", async (t) => {
    const { primary } = await waitForRedundancy();
    const [servers, volumes] = [await listIds("server"), await listIds("volume")];
    await withFsyncWriter(t, () => haCluster("replace", "--yes", primary));
    assert.equal((await listIds("server")).filter((id) => !servers.includes(id)).length, 1);
    assert.deepEqual((await listIds("volume")).sort(), volumes.sort());
    assert.equal(await readChecksums(), checksums);
  });

  test("a recreated application server reads the uploads", async () => {
    const servers = await snapshotServers();
    await haCluster("replace", "--yes", APP_SERVERS[1]);
    await assertOnlyReplaced(APP_SERVERS[1], servers);
    assert.equal(await readChecksums(), checksums);
  });

  test("patch reboots the primary, which rejoins with the new Corosync key", async (t) => {
    const { primary, secondary } = await waitForRedundancy();
    await lab.sshOrThrow(primary, "rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*"); // the lab has no mirror
    await withFsyncWriter(t, () => haCluster("patch", "--yes", "--only", primary, "--reboot", "always"));
    assert.equal((await waitForRedundancy()).primary, secondary);
  });

  test("in a drill, writes resume on the other data node, and none is lost", async (t) => {
    const { secondary } = await waitForRedundancy();
    await drillWriter(t, stack, "storage", "writer-cut-off", 300);
    assert.equal((await waitForRedundancy()).primary, secondary);
  });

  test("an outdated data node is promoted only by the steps in docs/storage.md", async () => {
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
    const file = stackWithoutStorage().set("secretVersions", ROTATED).set("mayDelete", ["storage"]);
    const servers = await listIds("server");
    await (await openTestStack(file, folder.path)).up();
    assert.equal((await listIds("server")).length, servers.length - 3);
    assert.deepEqual(await listIds("volume"), []);
  });
});

describe("adding the storage again", () => {
  test("without storage, each application server has its own uploads", async () => {
    for (const server of APP_SERVERS) {
      const upload = `install -d -o www-data ${UPLOADS} && runuser -u www-data -- touch ${UPLOADS}/${server}`;
      assert.equal(await lab.sshOrThrow(server, `${upload} && ls ${UPLOADS}`), `${server}\n`);
    }
  });

  test("adding storage shows its configuration in the preview, and fails no request", async (t) => {
    stack = await openTestStack(stackWithStorage().set("secretVersions", ROTATED), folder.path);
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
