import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { createPointInTimeBackup } from "../../operations/backup/pointInTime";
import { scopeToDatabase, runBackupCommand, requireNodeWithRole } from "../../operations/backup/nodes";
import { moment } from "../support/nextSecond";
import { everyday } from "./backups/everyday";
import { World } from "./backups/backupSite";
import { assertDone } from "./harness/databases";
import { Site } from "./harness/site";

let site: Site;
let world: World;

before(async () => {
  site = Site.open();
  world = new World(site, "galera");
  await world.build();
});
after(() => site.close());

everyday(() => world);

test("point-in-time recovery restores an additional database to the second before an accidental DELETE", async () => {
  world.has(["blog"], { author: { writes: ["blog"] } });
  await world.wants({ logDays: 1 });
  // Pushing to the backup node is enough, because users replicate to the others. The long tests cover a full rollout.
  const backupNode = world.machine(requireNodeWithRole("taker", await world.nodes()));
  assertDone(await world.push([world.cluster.servers.indexOf(backupNode)]));
  await world.serves();
  assert.equal(await world.tick(), "");
  const write = async (statements: string) => assert.equal(await world.askAs("author", "blog", statements), "");
  await write("CREATE TABLE posts (id INT PRIMARY KEY); INSERT INTO posts VALUES (1), (2)");
  const second = await moment();
  await write("DELETE FROM posts");
  assert.match(await world.askAs("author", "app", "SELECT 1"), /denied/);
  const nodes = scopeToDatabase("blog", await world.nodes());
  const id = await createPointInTimeBackup(nodes, second, undefined, () => undefined);
  assert.match(await runBackupCommand(requireNodeWithRole("taker", nodes), `try ${id}`), /^ +2 rows +\w+ +posts$/m);
});
