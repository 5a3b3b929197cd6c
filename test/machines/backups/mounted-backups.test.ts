import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { runBackupCommand, requireNodeWithRole } from "../../../commands/backup/nodes.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { PASSWORD } from "./backupHost.ts";
import { BackupSite, DUMPS_ONLY } from "./backupSite.ts";
import { assertDone, assertRefused } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";

const [MOUNT, PATH] = ["/mnt/backups", "/mnt/backups/acme"];
const shared = temporaryFolder();
let site: Site;
let backupSite: BackupSite;

before(async () => {
  site = Site.open();
  backupSite = new BackupSite(site, "galera");
  await backupSite.build();
  await backupSite.configureBackup();
  assertDone(await backupSite.push());
  const { hour } = await backupSite.backupSettings();
  backupSite.cluster.otherKeys = { backup: { path: PATH, password: PASSWORD, hour, ...DUMPS_ONLY } };
});
after(() => {
  site.close();
  shared.remove();
});

test("a backup folder that is missing or on the server's own disk is refused", async () => {
  assertRefused(
    await backupSite.push(),
    /Cannot back up to \/mnt\/backups\/acme: the folder is not accessible on this server/,
  );
  for (const server of backupSite.cluster.servers) await server.output(`mkdir -p ${PATH}`);
  assertRefused(await backupSite.push(), /on this server's own disk/);
  assert.match(
    await backupSite.cluster.servers[0]!.output("/opt/ha-cluster/backup.sh look"),
    /^newest/m,
    "the previous SSH repository is still in use",
  );
});

test("a backup that one server wrote to the shared folder can be restored by another", async () => {
  const { cluster, dialect } = backupSite;
  mkdirSync(join(shared.path, "acme"));
  for (const server of cluster.servers) await server.mount(shared.path, MOUNT);
  assert.equal(assertDone(await backupSite.push()).stdout.match(/created a new repository/g)?.length, 1);
  await cluster.servers[0]!.output("! ls /etc/ha-cluster/backup-host-key && ! ls /etc/ha-cluster/secrets/backup-key");
  assert.equal(await backupSite.query(dialect.schema), "");
  const rows = await backupSite.query("SELECT * FROM orders ORDER BY id");
  assert.equal(await backupSite.runScheduledBackups(), "");
  const [snapshot, ...others] = await backupSite.snapshots();
  assert.deepEqual(others, []);
  assert.equal(await backupSite.query("DELETE FROM orders WHERE id > 9"), "");
  await backupSite.restore(snapshot!.id, { skipTestRestore: false });
  assert.equal(await backupSite.query("SELECT * FROM orders ORDER BY id"), rows);
});

test("a server that has lost the backup mount reports it, and writes nothing to its own disk", async () => {
  const taker = requireNodeWithRole("taker", await backupSite.nodes());
  await backupSite.machine(taker).output(`umount ${MOUNT}`);
  assert.match(await runBackupCommand(taker, "look"), /^trouble .*own disk/m);
  assert.match(await backupSite.runScheduledBackups(), /own disk/);
  await assert.rejects(runBackupCommand(taker, "now"), /own disk/);
  assert.equal(await backupSite.machine(taker).output(`ls -A ${PATH}`), "");
});
