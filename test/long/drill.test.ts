import assert from "node:assert/strict";
import { after, afterEach, describe, test } from "node:test";
import { runDrill, drillWriter } from "../lab/runDrill";
import { lab, openTestStack, stackFile } from "../lab/support";
import { temporaryFolder } from "../support/folder";

describe("a drill of the database's writer", () => {
  const folder = temporaryFolder();
  const opened = () => openTestStack(stackFile(), folder.path);
  const sql = (statement: string): Promise<string> => lab.sshOrThrow("test-db-dc3", `mariadb -N app -e "${statement}"`);

  afterEach(async () => assert.doesNotMatch(await sql("SET wsrep_sync_wait = 15; SHOW TABLES"), /drill/));
  after(() => folder.remove());

  test("no writer fault loses an acknowledged write", async (t) => drillWriter(t, await opened(), "database"));

  test("the drill fails if an acknowledged write is missing", async () => {
    let deleted: Promise<string> | undefined;
    const { code, stdout } = await runDrill(await opened(), ["--fault", "writer-killed"], (text) => {
      if (text.includes("writer-killed: ")) deleted = sql("DELETE FROM ha_cluster_drill ORDER BY number LIMIT 1");
    });
    await deleted;
    assert.match(stdout, /^Lost writes +1 of [^]*^FAILED {2}Every acknowledged write/m);
    assert.equal(code, 1);
  });
});
