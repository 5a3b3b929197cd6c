import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { runBackupCommand, requireNodeWithRole } from "../../../operations/backup/nodes";
import { temporaryFolder } from "../../support/folder";
import { PASSWORD } from "../backups/backupHost";
import { World } from "../backups/backupSite";
import { assertDone, assertRefused } from "../harness/databases";
import { Site } from "../harness/site";

const [MOUNT, PATH] = ["/mnt/backups", "/mnt/backups/acme"];
const shared = temporaryFolder();
let site: Site;
let world: World;

before(async () => {
  site = Site.open();
  world = new World(site, "galera");
  await world.build();
  await world.wants();
  assertDone(await world.push());
  const { hour } = await world.keys();
  world.cluster.rest = { backup: { path: PATH, password: PASSWORD, hour } };
});
after(() => {
  site.close();
  shared.remove();
});

test("a backup folder that is missing or on the server's own disk is refused", async () => {
  assertRefused(
    await world.push(),
    /Cannot back up to \/mnt\/backups\/acme: the folder is not accessible on this server/,
  );
  for (const server of world.cluster.servers) await server.output(`mkdir -p ${PATH}`);
  assertRefused(await world.push(), /on this server's own disk/);
  assert.match(
    await world.cluster.servers[0]!.output("/opt/ha-cluster/backup.sh look"),
    /^newest/m,
    "the previous SSH repository is still in use",
  );
});

test("a backup that one server wrote to the shared folder can be restored by another", async () => {
  const { cluster, dialect } = world;
  mkdirSync(join(shared.path, "acme"));
  for (const server of cluster.servers) await server.mount(shared.path, MOUNT);
  assert.equal(assertDone(await world.push()).stdout.match(/created a new repository/g)?.length, 1);
  await cluster.servers[0]!.output("! ls /etc/ha-cluster/backup-host-key && ! ls /etc/ha-cluster/secrets/backup-key");
  assert.equal(await world.ask(dialect.schema), "");
  const rows = await world.ask("SELECT * FROM orders ORDER BY id");
  assert.equal(await world.tick(), "");
  const [snapshot, ...others] = await world.snapshots();
  assert.deepEqual(others, []);
  assert.equal(await world.ask("DELETE FROM orders WHERE id > 9"), "");
  await world.restore(snapshot!.id, { untried: false });
  assert.equal(await world.ask("SELECT * FROM orders ORDER BY id"), rows);
});

test("a server that has lost the backup mount reports it, and writes nothing to its own disk", async () => {
  const taker = requireNodeWithRole("taker", await world.nodes());
  await world.machine(taker).output(`umount ${MOUNT}`);
  assert.match(await runBackupCommand(taker, "look"), /^trouble .*own disk/m);
  assert.match(await world.tick(), /own disk/);
  await assert.rejects(runBackupCommand(taker, "now"), /own disk/);
  assert.equal(await world.machine(taker).output(`ls -A ${PATH}`), "");
});
