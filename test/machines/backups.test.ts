import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { createPointInTimeBackup, listLogChains } from "../../operations/backup/pointInTime";
import { scopeNodesToDatabase, runBackupCommand, requireNodeWithRole } from "../../operations/backup/nodes";
import { waitForNextSecond } from "../support/nextSecond";
import { registerBasicBackupTests } from "./backups/basicSuite";
import { BackupSite } from "./backups/backupSite";
import { assertDone } from "./harness/databases";
import { Site } from "./harness/site";

let site: Site;
let backupSite: BackupSite;

before(async () => {
  site = Site.open();
  backupSite = new BackupSite(site, "galera");
  await backupSite.build();
});
after(() => site.close());

registerBasicBackupTests(() => backupSite);

test("point-in-time recovery restores an additional database to the second before an accidental DELETE", async () => {
  backupSite.configureUsers(["blog"], { author: { writes: ["blog"] } });
  await backupSite.configureBackup({ logDays: 1 });
  // Pushing to the backup node is enough, because users replicate to the others. The long tests cover a full rollout.
  const backupNode = backupSite.machine(requireNodeWithRole("taker", await backupSite.nodes()));
  assertDone(await backupSite.push([backupSite.cluster.servers.indexOf(backupNode)]));
  await backupSite.waitUntilServing();
  assert.equal(await backupSite.runScheduledBackups(), "");
  const write = async (statements: string) => assert.equal(await backupSite.queryAs("author", "blog", statements), "");
  await write("CREATE TABLE posts (id INT PRIMARY KEY); INSERT INTO posts VALUES (1), (2)");
  const second = await waitForNextSecond();
  await write("DELETE FROM posts");
  assert.match(await backupSite.queryAs("author", "app", "SELECT 1"), /denied/);
  const nodes = scopeNodesToDatabase("blog", await backupSite.nodes());
  const id = await createPointInTimeBackup(nodes, second, undefined, () => undefined);
  assert.match(await runBackupCommand(requireNodeWithRole("taker", nodes), `try ${id}`), /^ +2 rows +\w+ +posts$/m);
  // This tells a gap from a log that the node has yet to upload.
  const chainEnd = `chain-end ${(await listLogChains(nodes)).at(-1)!.until}`;
  const taker = requireNodeWithRole("taker", await backupSite.nodes());
  assert.ok(taker.flags.includes(chainEnd), taker.flags.join());
  assert.ok((await runBackupCommand(taker, "look")).split("\n").includes(chainEnd));
});
