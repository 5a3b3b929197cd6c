import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";
import { runDrill, drillWriter } from "../harness/runDrill.ts";
import { cluster, lab, openTestStack, stackFile } from "../harness/support.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

describe("a drill of the database's writer", () => {
  const folder = temporaryFolder();
  const opened = () => openTestStack(stackFile(), folder.path);
  const sql = (statement: string, server = "test-db-dc3"): Promise<string> =>
    lab.sshOrThrow(server, `mariadb -N app -e "${statement}"`);

  before(() => ensureDeployed(stackFile(), folder.path));
  afterEach(async () => assert.doesNotMatch(await sql("SET wsrep_sync_wait = 15; SHOW TABLES"), /drill/));
  after(() => folder.remove());

  // The next test kills the writer, and the PostgreSQL area cuts it off.
  test("writes resume while the writer is stopped, and none is lost", async (t) =>
    drillWriter(t, await opened(), "database", "writer-stopped"));

  test("the drill fails if an acknowledged write is missing", async () => {
    let deleted: Promise<string> | undefined;
    const { code, stdout } = await runDrill(await opened(), ["--fault", "writer-killed"], (text) => {
      const writer = /writer-killed: .*\((test-db-dc\d)\)/.exec(text)?.[1];
      if (writer === undefined) return;
      const survivor = cluster.databases.findLast((name) => name !== writer);
      deleted = sql("DELETE FROM ha_cluster_drill ORDER BY number LIMIT 1", survivor);
    });
    await deleted;
    assert.match(stdout, /^Lost writes +1 of [^]*^FAILED {2}Every acknowledged write/m);
    assert.equal(code, 1);
  });
});
