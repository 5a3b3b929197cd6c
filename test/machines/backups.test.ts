import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { listLogChains } from "../../commands/backup/pointInTime.ts";
import { runBackupCommand, requireNodeWithRole } from "../../commands/backup/nodes.ts";
import { assertDroppedTableIsRestored } from "./backups/assertDroppedTableIsRestored.ts";
import { registerBasicBackupTests } from "./backups/basicSuite.ts";
import { BackupSite } from "./backups/backupSite.ts";
import { assertDone } from "./harness/databases.ts";
import { Site } from "./harness/site.ts";

let site: Site;
let backupSite: BackupSite;

before(async () => {
  site = Site.open();
  backupSite = new BackupSite(site, "galera");
  await backupSite.build();
});
after(() => site.close());

registerBasicBackupTests(() => backupSite);

test("between an upgrade and `patch`, backups continue without a binary log", async () => {
  const node = requireNodeWithRole("taker", await backupSite.nodes());
  await backupSite.machine(node).output("printf 'METHOD=physical\\nLOG_DAYS=7\\n' >>/etc/ha-cluster/backup");
  assert.match(await runBackupCommand(node, "look"), /^newest [1-9]/m);
  assert.match(await runBackupCommand(node, "now"), /: taken on .* of data files of all databases/);
  assert.doesNotMatch(await runBackupCommand(node, "look"), /^(log|trouble|failed|gap-since) /m);
});

test("by default, a dropped table is restored to the second before, with exact FLOAT values", async () => {
  const findServer = async (role: "writer" | "taker") =>
    backupSite.machine(requireNodeWithRole(role, await backupSite.nodes()));
  const [writer, backupNode] = [await findServer("writer"), await findServer("taker")];
  // Only the backup node restarts for the binary log. The long tests cover a full rollout.
  backupSite.configureUsers(["blog"], { author: { writes: ["blog"] } });
  assertDone(await backupSite.push([backupSite.cluster.servers.indexOf(writer)]));
  await backupSite.configureDefaultBackup();
  backupSite.cluster.otherKeys = { ...backupSite.cluster.otherKeys, stores: { redis: {} } };
  assertDone(await backupSite.push([backupSite.cluster.servers.indexOf(backupNode)]));
  assert.equal(await backupNode.output("systemctl is-active ha-cluster-restic-proxy.socket"), "active");
  await backupSite.waitUntilServing();
  assert.equal(await backupSite.runScheduledBackups(), "");
  await assertDroppedTableIsRestored(backupSite);
  const nodes = await backupSite.nodes();
  // This tells a gap from a log that the node has yet to upload.
  const chainEnd = `chain-end ${(await listLogChains(nodes)).at(-1)!.until}`;
  const taker = requireNodeWithRole("taker", await backupSite.nodes());
  assert.ok(taker.flags.includes(chainEnd), taker.flags.join());
  assert.ok((await runBackupCommand(taker, "look")).split("\n").includes(chainEnd));
});
