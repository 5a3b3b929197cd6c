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

test("another user's database has, at the second before a mistake, the rows that it had then", async () => {
  world.has(["blog"], { author: { writes: ["blog"] } });
  await world.wants({ logDays: 1 });
  // It has the turn, and users are the whole cluster's. The long tests have the rest.
  assertDone(await world.push([0]));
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
