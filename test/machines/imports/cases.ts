import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { after, before, test } from "node:test";
import { gzipSync } from "node:zlib";
import { unblockApplicationsAfterImport } from "../../../commands/import/importDump.ts";
import { runBackupCommand, requireNodeWithRole } from "../../../commands/backup/nodes.ts";
import { until } from "../../../clients/process/poll.ts";
import { parseBackupId } from "../backups/backupSite.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";
import { ImportSite } from "./importSite.ts";
import { SOURCES } from "./sources.ts";

const VALUES_THAT_DUMPS_LOSE = `CREATE TABLE \`it's \`\`odd\` (id INT PRIMARY KEY, total FLOAT) WITH SYSTEM VERSIONING;
INSERT INTO \`it's \`\`odd\` VALUES (1, 1234567); UPDATE \`it's \`\`odd\` SET total = 7654321;
CREATE TABLE remarks (id INT PRIMARY KEY, post INT, FOREIGN KEY (post) REFERENCES posts (id));
CREATE VIEW all_notes AS SELECT doubled(id) FROM notes; ALTER DATABASE COLLATE utf8mb4_bin`;

const READ_MARIADB_DATABASE = `SELECT CAST(total AS DOUBLE) FROM \`it's \`\`odd\` FOR SYSTEM_TIME ALL ORDER BY 1;
SHOW DATABASES; SHOW CREATE DATABASE app; SHOW FULL TABLES; SHOW CREATE TABLE remarks; SHOW CREATE TABLE log;
SHOW CREATE VIEW all_notes; SELECT * FROM all_notes; SELECT next_not_cached_value FROM numbers;
SELECT name, definer, body, sql_mode, db_collation FROM mysql.proc WHERE db = 'app' ORDER BY 1; SELECT name, status FROM mysql.event;
SELECT trigger_name, definer, TRIM(action_statement), sql_mode FROM information_schema.triggers WHERE trigger_schema = 'app'`;

/** Imports dumps of a standalone server into three nodes. The stack has no backups until the last test. */
export function importCases(engine: string): void {
  const source = SOURCES[engine]!;
  let site: Site;
  let backupSite: ImportSite;
  let dump: Buffer;
  let rows: string;

  before(async () => {
    site = Site.open();
    backupSite = new ImportSite(site, engine);
    // Only a superuser can create this extension, which the dump also has.
    if (engine === "postgresql") backupSite.cluster.keys = { extensions: ["pg_buffercache"] };
    await backupSite.build();
    await backupSite.backupHost.output(source.start);
    assertDone(await backupSite.backupHost.run(source.client, source.schema));
    rows = assertDone(await backupSite.backupHost.run(source.client, source.rows)).stdout.trim();
    dump = await createDump(source.dump);
  });
  after(() => site.close());

  async function createDump(command: string): Promise<Buffer> {
    return Buffer.from(await backupSite.backupHost.output(`${command} >/root/dump && base64 /root/dump`), "base64");
  }

  const findTarget = () => backupSite.findTarget();
  const runImport: ImportSite["import"] = (...args) => backupSite.import(...args);

  const smallDump = (statements = ""): string =>
    `CREATE TABLE small (id INT PRIMARY KEY);\nINSERT INTO small VALUES (7);\n${statements}\n${source.endMarker}\n`;

  async function assertRowsUnchanged(): Promise<void> {
    assert.equal(await backupSite.query(source.rows), rows);
    for (const server of backupSite.cluster.servers) {
      const read = async () => (await server.run(source.clusterAdminClient, source.rows)).stdout.trim() === rows;
      await until(`the rows on ${server.name}`, read, Boolean, { seconds: 30 });
      assert.equal(
        await server.output("ls /var/lib/ha-cluster/import /tmp/ran 2>/dev/null | grep -E 'gz|ran' || :"),
        "",
      );
    }
  }

  test("a gzipped dump loads into the empty database, with identical rows on every node", async () => {
    assert.equal(await backupSite.query("CREATE TABLE ha_cluster_sessions (id INT PRIMARY KEY)"), "");
    const printed = await runImport(gzipSync(dump), { replace: false });
    for (const change of source.changes) assert.match(printed, change);
    await assertRowsUnchanged();
  });

  test("a database that is not empty is replaced only with --replace and a confirmation", async () => {
    await assert.rejects(runImport(smallDump(), { replace: false }), /not empty.*--replace/);
    await assert.rejects(runImport(smallDump(), { confirm: () => Promise.resolve(false) }), /not confirmed/);
    await assertRowsUnchanged();
  });

  test("a truncated dump changes nothing", async () => {
    await assert.rejects(runImport(dump.subarray(0, dump.length >> 1)), /truncated/);
    await assert.rejects(runImport(dump.subarray(0, dump.indexOf(";\n", 2000) + 2)), /truncated/);
    await assert.rejects(runImport(gzipSync(smallDump()).subarray(0, -4)), /truncated/);
    await assertRowsUnchanged();
  });

  test("a dump has no rights outside its database, and errors name its line", async () => {
    for (const statement of source.forbidden)
      await assert.rejects(runImport(smallDump(statement)), /scratch instance.*(line |:)3\b.*(denied|superuser)/);
    await assertRowsUnchanged();
  });

  test("the server runs no client command, even if it is uploaded", async () => {
    const writer = requireNodeWithRole("writer", (await findTarget()).nodes);
    const input = Readable.from([gzipSync(smallDump("\\! touch /tmp/ran"))]);
    assert.equal((await writer.run("import upload 1", { input })).code, 0);
    const { code, stderr } = await writer.run("import test 1", { input: Readable.from([]) });
    assert.equal(code, 1);
    assert.match(stderr, /Unknown command|restricted/);
    await assertRowsUnchanged();
  });

  test("a dump that fails only in the cluster leaves the previous data, and applications connect again", async () => {
    await assert.rejects(
      runImport(smallDump(source.failsInCluster)),
      /has its previous data. Applications can connect/,
    );
    await assertRowsUnchanged();
  });

  if (engine === "galera") {
    const readEverything = () =>
      Promise.all(
        backupSite.cluster.servers.map(
          async (server) => assertDone(await server.run(source.clusterAdminClient, READ_MARIADB_DATABASE)).stdout,
        ),
      );

    test("a failed import keeps FLOAT values, row history and every stored object, on every node", async () => {
      assert.equal(await backupSite.query(VALUES_THAT_DUMPS_LOSE), "");
      const before = await readEverything();
      assert.match(before[0]!, /^1234567\n7654321$/m);
      await assert.rejects(runImport(smallDump(source.failsInCluster)), /has its previous data/);
      assert.deepEqual(await readEverything(), before);
    });

    test("after the writer loses power during an import, a second failed import and --reopen keep the previous data", async () => {
      // An event is enabled on the node that created it last.
      assert.equal(await backupSite.query("DROP EVENT nightly"), "");
      const before = await readEverything();
      const writer = backupSite.machine(requireNodeWithRole("writer", (await findTarget()).nodes));
      const findSleeper = () =>
        writer.output(`mariadb -Ne "SELECT id FROM information_schema.processlist WHERE state = 'User sleep'"`);
      const failure = assert.rejects(runImport(smallDump("DO SLEEP(300 * @@wsrep_on);")), /stay locked out/);
      await until("the dump to hang", findSleeper, Boolean, { seconds: 180, intervalMs: 1000 });
      writer.powerOff();
      await failure;
      await writer.powerOn();
      await backupSite.cluster.waitForWriter();
      await assert.rejects(runImport(smallDump(source.failsInCluster)), /previous data. Applications stay locked/);
      await unblockApplicationsAfterImport(await findTarget());
      assert.deepEqual(await readEverything(), before);
      await assertRowsUnchanged();
    });
  }

  test("dumps made with other options replace the database, and the application can use and alter all objects", async () => {
    for (const command of source.variants) {
      assert.equal(await backupSite.query("CREATE TABLE leftover (id INT PRIMARY KEY)"), "");
      await runImport(await createDump(command));
      await assertRowsUnchanged();
      assert.equal(await backupSite.query(source.usage[0]), source.usage[1]);
    }
  });

  if (engine === "galera")
    test("import and verify name the tables without a primary key, and their fix works", async () => {
      const printed = await runImport(
        smallDump(
          "CREATE TABLE `page views` (n INT UNIQUE); INSERT INTO `page views` VALUES (1), (2);\nCREATE TABLE tags (n INT NOT NULL UNIQUE); CREATE VIEW everything AS SELECT * FROM tags; CREATE SEQUENCE numbers NOCACHE;",
        ),
      );
      const fixes = [...printed.matchAll(/^NOTE: .* has no primary key.*: (ALTER .*)$/gm)].map(([, fix]) => fix!);
      const readTables = async () =>
        (await backupSite.cluster.readStatus(await backupSite.cluster.waitForWriter())).tablesWithoutPrimaryKey;
      assert.equal(fixes.length, 1, printed);
      assert.deepEqual(await readTables(), [{ name: "`app`.`page views`", fix: fixes[0] }]);
      const statements = `${fixes[0]!}; INSERT INTO \`page views\` VALUES (3); SELECT * FROM \`page views\``;
      assert.equal(await backupSite.query(statements), "1\n2\n3");
      assert.equal(await readTables(), undefined);
      const readKeys = "SET wsrep_sync_wait = 1; SELECT row_id, n FROM app.`page views`";
      const keys = await Promise.all(backupSite.cluster.servers.map((server) => server.run("mariadb", readKeys)));
      assert.equal(
        new Set(keys.map((result) => assertDone(result).stdout)).size,
        1,
        "all nodes generate the same keys",
      );
    });

  test("--reopen lets applications in after an interrupted import", async () => {
    await runBackupCommand(requireNodeWithRole("writer", (await findTarget()).nodes), "shut");
    assert.match(await backupSite.query("SELECT 1"), backupSite.dialect.lockoutError);
    await unblockApplicationsAfterImport(await findTarget());
    assert.equal(await backupSite.query("SELECT 1"), "1");
  });

  test("an additional database keeps its users, and its previous contents are backed up", async () => {
    backupSite.configureUsers(["my_blog"], { author: { writes: ["my_blog"] }, guest: { reads: ["my_blog"] } });
    await backupSite.configureBackup();
    assertDone(await backupSite.push());
    await backupSite.waitUntilServing();
    await assert.rejects(runImport(dump, {}, "unknown"), /no database unknown/);
    await runImport(smallDump("CREATE VIEW small_view AS SELECT * FROM small;"), {}, "my_blog");
    const printed = await runImport(dump, {}, "my_blog");
    assert.equal(await backupSite.queryAs("guest", "my_blog", "SELECT note FROM notes"), "first");
    // Only its definer may alter a MariaDB view.
    const usage = source.usage[0].replace("ALTER VIEW", "CREATE OR REPLACE VIEW");
    assert.equal(await backupSite.queryAs("author", "my_blog", usage), source.usage[1]);
    assert.deepEqual((await backupSite.cluster.readStatus(0)).drift, []);
    await backupSite.restore(parseBackupId(printed), { database: "my_blog", skipTestRestore: false });
    assert.equal(await backupSite.queryAs("guest", "my_blog", "SELECT id FROM small_view"), "7");
  });
}
