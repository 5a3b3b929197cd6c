import assert from "node:assert/strict";
import { selectRestoreSource } from "../../../commands/restore/selectRestoreSource.ts";
import { waitForNextSecond } from "../../support/nextSecond.ts";
import type { BackupSite } from "./backupSite.ts";

/** Drops a table, and undoes that as `restore --at TIME --database blog` does. Needs a log chain, and the user `author`. */
export async function assertDroppedTableIsRestored(site: BackupSite): Promise<void> {
  const { engine } = site.cluster;
  const query = (sql: string) => site.queryAs("author", "blog", sql);
  const readLevels = () =>
    query(`SELECT CAST(level AS ${engine === "galera" ? "DOUBLE" : "FLOAT8"}) FROM gauges ORDER BY id`);
  assert.equal(
    await query(
      "CREATE TABLE gauges (id INT PRIMARY KEY, level FLOAT4); INSERT INTO gauges VALUES (1, 1234567), (2, 0.1)",
    ),
    "",
  );
  const time = await waitForNextSecond();
  assert.equal(await query("DROP TABLE gauges"), "");
  const select = async (scope: object) =>
    selectRestoreSource(await site.nodes(), engine, { time, ...scope }, () => undefined);
  await assert.rejects(select({}), /has several: app, .*blog.*--all-databases/);
  const { id, database } = await select({ database: "blog" });
  await site.restore(id, { database });
  assert.equal(await readLevels(), "1234567\n0.10000000149011612");
}
