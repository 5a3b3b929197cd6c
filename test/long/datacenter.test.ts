import { test } from "node:test";
import { loseWritersDatacenter } from "../lab/application";
import { open, stackFile } from "../lab/support";
import { temporaryFolder } from "../support/folder";

test("the datacenter of Galera's writer loses its power, and no write is lost", async (t) => {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  await loseWritersDatacenter(t, await open(stackFile(), folder.path), "galera");
});
