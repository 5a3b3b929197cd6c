import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { requireNodeWithRole, runBackupCommand } from "../../../commands/backup/nodes.ts";
import { assertDone } from "../harness/databases.ts";
import { POSTGRESQL_VERSION } from "../harness/image.ts";
import { type BackupSite, parseBackupId } from "./backupSite.ts";

/** Tests that a dump restores ordinary schemas unchanged, or warns. Needs an empty database with backups enabled. */
export function registerDumpFidelityTests(engine: string, site: () => BackupSite): void {
  const findNode = async (role: "writer" | "taker") => requireNodeWithRole(role, await site().nodes());
  const runOnBackupNode = async (command: string) => runBackupCommand(await findNode("taker"), command);
  const execute = async (statements: string) => assert.equal(await site().query(statements), "");
  const queryAsAdmin = async (statements: string, role: "writer" | "taker" = "writer") =>
    assertDone(
      await site()
        .machine(await findNode(role))
        .run(site().dialect.adminClient, statements),
    ).stdout.trim();
  const restore = (backupOutput: string) =>
    site().restore(parseBackupId(backupOutput), { skipTestRestore: false, discard: true });

  /** Takes a backup, and runs `action` while restic does not read the dump. @returns the backup's output */
  async function takeStalledBackup(action: () => Promise<unknown>): Promise<string> {
    const node = await findNode("taker");
    const machine = site().machine(node);
    const wrapper = `#!/bin/sh\ncase "$*" in *--stdin*) while [ -e /run/stall ]; do sleep 0.2; done ;; esac\nexec /usr/bin/restic "$@"`;
    assertDone(await machine.run("touch /run/stall && cat >/usr/sbin/restic && chmod +x /usr/sbin/restic", wrapper));
    const backup = node.run("now");
    try {
      await waitForStalledDump(1);
      await action();
    } finally {
      await machine.output("rm /run/stall /usr/sbin/restic");
    }
    const { code, stdout, stderr } = await backup;
    assert.equal(code, 0, stderr);
    return stdout;
  }

  async function waitForStalledDump(seconds: number): Promise<void> {
    const machine = site().machine(await findNode("taker"));
    const query =
      engine === "galera"
        ? `SELECT 1 FROM information_schema.processlist WHERE info LIKE 'SELECT /*%attachments%' AND time >= ${seconds}`
        : `SELECT 1 FROM pg_stat_activity WHERE query LIKE 'COPY%attachments%' AND query_start <= now() - interval '${seconds} s'`;
    const observe = async () => (await machine.run(site().dialect.adminClient, query)).stdout;
    await until(`a dump that is stalled for ${seconds} s`, observe, Boolean, {
      seconds: seconds + 60,
      intervalMs: 2000,
    });
  }

  test("a backup survives a repository that stalls for 70 s", async () => {
    // The table is larger than the socket buffers, so that the database server has to wait.
    await execute(`CREATE TABLE attachments (id INT PRIMARY KEY, body TEXT); CREATE TABLE notes (id INT PRIMARY KEY); INSERT INTO notes VALUES (1);
INSERT INTO attachments SELECT seq, REPEAT('x', 50000) FROM ${engine === "galera" ? "seq_1_to_400" : "generate_series(1, 400) seq"}`);
    await takeStalledBackup(() => waitForStalledDump(70));
    if (engine === "galera") assert.match(await queryAsAdmin("SELECT @@GLOBAL.net_write_timeout", "taker"), /\n60$/);
  });

  test("a backup survives ALTER TABLE, and contains the new column", async () => {
    if (engine === "postgresql")
      await queryAsAdmin("ALTER SYSTEM SET max_standby_streaming_delay = 0; SELECT pg_reload_conf();", "taker");
    const output = await takeStalledBackup(async () => {
      await execute(`ALTER TABLE notes ADD COLUMN added_later INT${engine === "galera" ? ", FORCE" : ""}`);
      // A PostgreSQL standby cancels the dump to replay ALTER TABLE. If the dump's socket is completely full, the
      // cancellation takes effect only after the stall, and the replay waits for its lock until then.
      const query =
        engine === "galera"
          ? "SET wsrep_sync_wait = 1; SELECT added_later FROM app.notes"
          : "\\c app\nSELECT 1 FROM pg_attribute WHERE attname = 'added_later' UNION SELECT 1 FROM pg_locks WHERE NOT granted";
      await until("ALTER TABLE to reach the backup node", () => queryAsAdmin(query, "taker"), Boolean, {
        seconds: 90,
        intervalMs: 2000,
      });
    });
    assertDone(await site().restic(`dump ${parseBackupId(output)} /dump.sql | grep -c added_later`));
    await execute("DROP TABLE attachments, notes");
  });

  if (engine === "galera") {
    test("virtual columns that use NOW() are restored, without a warning", async () => {
      await execute(String.raw`
CREATE TABLE visits (id INT PRIMARY KEY, note TEXT, seen VARCHAR(60) AS (CONCAT('at, ', NOW(6))) VIRTUAL, tag BLOB, price FLOAT(9, 2));
CREATE TABLE calls (id INT AUTO_INCREMENT INVISIBLE PRIMARY KEY, seen DATETIME(6) AS (NOW(6)) VIRTUAL, note TEXT);
INSERT INTO visits (id, note, tag, price) VALUES (1, 'a,''b\\', x'2c27', 1234567), (2, NULL, '', NULL); INSERT INTO calls (note) VALUES ('),(')`);
      const read = () => site().query("SELECT id, note, HEX(tag), price FROM visits; SELECT id, note FROM calls");
      const [rows, output] = [await read(), await runOnBackupNode("now")];
      assert.doesNotMatch(output, /WARNING/);
      await restore(output);
      assert.equal(await read(), rows);
    });

    test("a restore keeps FLOAT values, bytes that have no character, and invalid dates", async () => {
      await execute(`SET sql_mode = ALLOW_INVALID_DATES;
CREATE TABLE gauges (id INT PRIMARY KEY, \`a, \`\`b\` FLOAT, hidden FLOAT INVISIBLE, czech TEXT CHARSET cp1250, japanese CHAR(2) CHARSET cp932, day DATE);
INSERT INTO gauges (id, \`a, \`\`b\`, hidden, czech, japanese, day) VALUES (1, 1234567, 3.4028234e38, x'c481', x'8790', '2024-02-31')`);
      await restore(await runOnBackupNode("now"));
      assert.equal(
        await site().query("SELECT `a, ``b` + 0, hidden + 0, HEX(czech), HEX(japanese), day FROM gauges"),
        "1234567\t3.4028234663852886e38\tC481\t8790\t2024-02-31",
      );
    });

    test("a dump from a release that rounded FLOAT values still restores", async () => {
      const dump = `CREATE TABLE \`t\` (\n  \`f\` float,\n  \`twice\` float GENERATED ALWAYS AS (\`f\` * 2) STORED\n); SET sql_mode = '';
-- Dumping data for table \`t\`\nINSERT INTO \`t\` VALUES\n(0.1,0.2);\n-- ha-cluster: this dump is whole\n`;
      await site().restore(await site().createFakeBackup(dump, "other"), { discard: true, skipTestRestore: false });
      assert.equal(await site().query("SELECT f FROM t"), "0.1");
    });

    test("a backup warns about events of unknown status, row history and invalid views, and restores the rest", async () => {
      await execute(`CREATE TABLE meters (id INT PRIMARY KEY, total FLOAT); INSERT INTO meters VALUES (1, 1234567);
CREATE EVENT expire ON SCHEDULE EVERY 1 HOUR DO DELETE FROM meters WHERE id = 0;
CREATE EVENT paused ON SCHEDULE EVERY 1 HOUR DISABLE DO DELETE FROM meters;
CREATE EVENT orphan ON SCHEDULE EVERY 1 HOUR DISABLE ON SLAVE DO DELETE FROM meters;
CREATE TABLE prices (id INT PRIMARY KEY) WITH SYSTEM VERSIONING; INSERT INTO prices VALUES (1);
CREATE VIEW totals AS SELECT * FROM meters;
CREATE TABLE gone (id INT PRIMARY KEY); CREATE VIEW \`old report\` AS SELECT * FROM gone; DROP TABLE gone`);
      const output = await runOnBackupNode("now");
      for (const text of ["disabled: orphan", "tables: prices", "views: old report"])
        assert.match(output, new RegExp(`^WARNING: .*${text}\\. Fix: `, "m"));
      assert.equal((await runOnBackupNode("look")).match(/^warning-app-\d .* => /gm)?.length, 3);
      assert.match(await restore(output), /WARNING: .*disabled: orphan\. Fix: /);
      assert.equal(await site().query("SELECT id FROM totals"), "1");
    });

    test("after that restore, an enabled event is enabled on exactly one node, and a disabled event on none", async () => {
      const query = `mariadb -Ne "SET wsrep_sync_wait = 1; SELECT name, status FROM mysql.event WHERE status <> 'SLAVESIDE_DISABLED' ORDER BY 1"`;
      const events = await Promise.all(site().cluster.servers.map((server) => server.output(query)));
      assert.equal(events.join(""), "expire\tENABLED\npaused\tDISABLED");
    });
    return;
  }

  test("a restore keeps an index on a wrapper of unaccent, the extension's owner, and the database's settings and privileges", async () => {
    // PostgreSQL 17 builds indexes without the session's search path.
    const unaccent = POSTGRESQL_VERSION < 17 ? "unaccent" : "addons.unaccent";
    await execute(`CREATE SCHEMA addons; CREATE EXTENSION unaccent SCHEMA addons; SET search_path = public, addons;
CREATE FUNCTION plain(word text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT lower(${unaccent}(word))';
CREATE TABLE guests (name text, arrived timestamptz, photo bytea); CREATE INDEX ON guests (plain(name));
INSERT INTO guests SELECT 'Zoë ' || n, '2026-06-01 12:00+00', '\\x00ff' FROM generate_series(1, 5000) n;
REVOKE CONNECT ON DATABASE app FROM PUBLIC; COMMENT ON DATABASE app IS 'Zoë''s'`);
    await queryAsAdmin(`CREATE ROLE "Auditors"; GRANT CONNECT ON DATABASE app TO "Auditors"; ALTER ROLE "Auditors" IN DATABASE app SET work_mem = '9MB';
ALTER DATABASE app SET search_path = public, addons; ALTER DATABASE app SET timezone = 'Asia/Tokyo'; ALTER DATABASE app SET shop.currency = 'JPY';
ALTER DATABASE app SET statement_timeout = 1; ALTER DATABASE app SET default_transaction_read_only = on;
ALTER ROLE postgres SET bytea_output = escape`);
    const read = () =>
      queryAsAdmin(String.raw`\c "dbname=app options=-cstatement_timeout=0"
SELECT unnest(datacl)::text, shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = 'app' ORDER BY 1;
SELECT setrole::regrole, unnest(setconfig) FROM pg_db_role_setting ORDER BY 1, 2;
SELECT extname, extowner::regrole FROM pg_extension ORDER BY 1; SELECT indexdef FROM pg_indexes WHERE tablename = 'guests';
SELECT * FROM guests WHERE plain(name) = 'zoe 7'`);
    const [before, output] = [await read(), await runOnBackupNode("now")];
    assert.match(before, /^unaccent\|app$[^]*^Zoë 7\|2026-06-01 21:00:00\+09/m);
    assert.doesNotMatch(output, /WARNING/);
    await restore(output);
    assert.equal(await read(), before);
  });

  test("a dump from a release that wrote rows in the database's time zone still restores", async () => {
    const dump = String.raw`CREATE TABLE public.visits (at timestamptz);
ALTER TABLE public.visits OWNER TO app;
COPY public.visits (at) FROM stdin;
2026-06-01 21:00:00+09
\.
BEGIN; SELECT set_config('TimeZone', 'Asia/Tokyo', true);
SELECT format('ALTER DATABASE %I SET TimeZone FROM CURRENT', current_database()) \gexec
COMMIT;
-- ha-cluster: this dump is whole
`;
    await site().restore(await site().createFakeBackup(dump, "other"), { discard: true });
    assert.equal(await site().query("SELECT * FROM visits"), "2026-06-01 21:00:00+09");
  });

  test("a backup warns about the database's locale, its connection limit and another role's extension", async () => {
    await queryAsAdmin(String.raw`DROP DATABASE app WITH (FORCE);
CREATE DATABASE app OWNER app TEMPLATE template0 ENCODING LATIN1 LOCALE 'C' CONNECTION LIMIT 50;
CREATE ROLE installer IN ROLE app;
\c app
SET ROLE installer; CREATE EXTENSION citext; SET ROLE app; CREATE TABLE guests AS SELECT 'Zo' || chr(235) AS name`);
    const output = await runOnBackupNode("now");
    for (const text of ["from LATIN1 C to UTF8 C.UTF-8", "CONNECTION LIMIT 50", "extensions: citext"])
      assert.match(output, new RegExp(`^WARNING: .*${text}`, "m"));
    await restore(output);
    assert.equal(await site().query("SELECT * FROM guests"), "Zoë");
  });
}
