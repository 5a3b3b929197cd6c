import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { run } from "../harness/shell.ts";
import { Site } from "../harness/site.ts";
import { ImportSite } from "./importSite.ts";

const CONNECTION = "--no-defaults --socket=/tmp/mysql.sock --default-character-set=utf8mb4";

const SCHEMA = `CREATE DATABASE shop COLLATE utf8mb4_unicode_ci; USE shop;
CREATE FUNCTION legacy(a VARCHAR(9)) RETURNS INT DETERMINISTIC RETURN a = 'x ';
ALTER DATABASE COLLATE utf8mb4_0900_ai_ci;
CREATE TABLE archive (id INT PRIMARY KEY, sku VARCHAR(20)) COLLATE utf8mb4_bin;
CREATE TABLE stock (sku VARCHAR(20) PRIMARY KEY, n INT, loud VARCHAR(30) AS (CONCAT(sku, '!')), CHECK (sku <> 'none'));
INSERT INTO stock (sku, n) VALUES ('apple', 5), ('Zoe', 0), ('Émile', 3), ('🍎', 1), ('🍏', 2), ('straße', 4), ('7', 7), ('apple ', 9);
SET sql_generate_invisible_primary_key = ON;
CREATE TABLE tag (a INT, b INT); INSERT INTO tag VALUES (7, 8);
CREATE VIEW state AS SELECT sku, IF(n > 0, 'available', 'sold out') AS label, CAST(n AS CHAR) AS amount, CONVERT(n USING utf8mb4) AS number FROM stock;
CREATE VIEW icons AS SELECT sku, '🍎' AS icon FROM stock;
DELIMITER //
CREATE TRIGGER sold AFTER INSERT ON archive FOR EACH ROW BEGIN DECLARE s VARCHAR(20); SET s = NEW.sku; UPDATE shop.stock SET n = n - 1 WHERE sku = s; END//
CREATE FUNCTION tidy(s VARCHAR(20)) RETURNS VARCHAR(20) DETERMINISTIC RETURN TRIM(s)//
CREATE PROCEDURE find(s VARCHAR(20), t VARCHAR(20) CHARSET utf8mb4) SELECT n FROM stock WHERE sku IN (s, t, shop.tidy(' zoe'), CAST(7 AS CHAR)) ORDER BY n//`;

/** Leaves the data unchanged. */
const QUERIES = `BEGIN; INSERT INTO archive VALUES (1, 'EMILE'); INSERT INTO tag VALUES (1, 2);
SELECT * FROM stock ORDER BY sku; SELECT * FROM tag ORDER BY a; ROLLBACK;
CALL find('STRASSE', '🍏'); SELECT n, legacy('x') FROM stock WHERE sku = tidy(' Apple ');
SELECT sku FROM state WHERE label = 'Sold out' OR amount = sku OR number = sku ORDER BY sku;
SELECT * FROM icons WHERE sku = icon AND icon <> 'x';
CREATE TABLE invoice (sku VARCHAR(20) PRIMARY KEY, FOREIGN KEY (sku) REFERENCES stock (sku));
INSERT INTO invoice VALUES ('zoe'); SELECT n FROM invoice JOIN stock USING (sku); DROP TABLE invoice;`;

/** Created on the cluster, with MariaDB's default sql_mode. */
const MARIADB_OBJECTS = `CREATE TABLE meters (id INT PRIMARY KEY, total FLOAT, note TEXT DEFAULT 'it''s new', day DATE DEFAULT CURDATE());
INSERT INTO meters (id, total) VALUES (1, 1234567);
create trigger doubled BEFORE INSERT ON meters FOR EACH ROW
  SET NEW.total = NEW.total * 2, NEW.note = CONCAT(NEW.note, '!') COLLATE utf8mb4_uca1400_ai_ci;
CREATE PROCEDURE add_meter() INSERT INTO meters (id, total) VALUES (2, 4);
CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DO DELETE FROM meters WHERE id = 0;
CREATE TABLE ha_cluster_sessions (id INT PRIMARY KEY)`;
const READ_METERS = `BEGIN; CALL add_meter(); SELECT CAST(total AS DOUBLE), note FROM meters ORDER BY id; ROLLBACK;
SELECT status FROM information_schema.events WHERE event_schema = DATABASE(); SHOW TABLES LIKE 'ha_cluster%';`;

let site: Site;
let target: ImportSite;
let mysql: Machine;
let expected: string;

const queryMysql = (statements: string) => mysql.run(`/opt/mysql/bin/mysql ${CONNECTION} -N`, statements);
const dump = (options: string) => mysql.output(`/opt/mysql/bin/mysqldump ${CONNECTION} ${options}`);

before(async () => {
  site = Site.open();
  target = new ImportSite(site, "galera");
  await target.buildSingleServer(site);
  mysql = target.cluster.balancer;
  const installed = assertDone(await run([join(ROOT, "test/support/vendor-packages/mysql.sh")], "", 600));
  await mysql.mount(installed.stdout.trim(), "/opt/mysql");
  const server =
    "/opt/mysql/bin/mysqld --no-defaults --user=root --basedir=/opt/mysql --datadir=/srv/mysql --performance-schema=OFF";
  await mysql.output(
    `${server} --initialize-insecure && systemd-run -q ${server} --skip-networking --mysqlx=OFF --socket=/tmp/mysql.sock`,
  );
  await until(
    "MySQL to start",
    () => queryMysql("DO 1"),
    ({ code }) => code === 0,
    { seconds: 60, intervalMs: 500 },
  );
  assertDone(await queryMysql(SCHEMA));
  expected = assertDone(await queryMysql(`USE shop; ${QUERIES}`)).stdout.trim();
  assert.match(expected, /^Émile\t2/m);
});
after(() => site.close());

test("a dump with default options gets the collation of its tables, and a note that it has no routines", async () => {
  const options = { confirm: () => Promise.resolve(false) };
  assert.match(await target.import(await dump("shop"), options), /NOTE: .*without --routines/);
  assert.equal(
    await target.query("INSERT INTO archive VALUES (1, 'EMILE'); SELECT n FROM stock WHERE sku = 'emile'"),
    "2",
  );
});

test("tables, triggers, views and routines give the same results as on MySQL 8", async () => {
  await target.import(await dump("--routines shop"));
  assert.equal(await target.query(QUERIES), expected);
  assert.equal(
    await target.query(
      `SET NAMES utf8mb4 COLLATE utf8mb4_uca1400_nopad_ai_ci; SELECT sku FROM state WHERE label = 'sold out'`,
    ),
    "Zoe",
  );
});

test("an export gives the same results on MySQL 8 and after an import, and omits ha-cluster's tables", async () => {
  assert.equal(await target.query(`SET NAMES utf8mb4; ${MARIADB_OBJECTS}`), "");
  const readModes = () => target.query("SELECT sql_mode FROM information_schema.routines ORDER BY routine_name");
  const modes = await readModes();
  assert.match(modes, /NO_AUTO_CREATE_USER/);
  const exported = await target.cluster.servers[0]!.output(
    "/opt/ha-cluster/backup.sh --engine galera export live | gzip -d",
  );
  const results = `${expected}\n1234567\tit's new\n8\tit's new!\nENABLED`;
  assertDone(await queryMysql(`CREATE DATABASE app; USE app;\n${exported}`));
  assert.equal(
    assertDone(
      await queryMysql(`USE app; SET NAMES utf8mb4 COLLATE utf8mb4_general_ci; ${QUERIES} ${READ_METERS}`),
    ).stdout.trim(),
    results,
  );
  assert.doesNotMatch(await target.import(exported), /WARNING/);
  assert.deepEqual([await target.query(QUERIES + READ_METERS), await readModes()], [results, modes]);
});

test("a dump that doesn't fit on the disk is refused", async () => {
  const [server, folder] = [target.cluster.servers[0]!, "/var/lib/ha-cluster/import"];
  await server.output(`mount -t tmpfs -o size=1m small ${folder}`);
  const rows = Array.from({ length: 200 }, () => `INSERT INTO t VALUES ('${randomBytes(50_000).toString("hex")}');\n`);
  await assert.rejects(target.import(`${rows.join("")}-- Dump completed`), /disk is too small[^]*was not changed/);
  assert.equal(await server.output(`ls ${folder} && umount ${folder}`), "");
});

test("the results stay the same after a deployment, a backup and a restore", async () => {
  const { id } = await target.deployAndBackUp();
  assert.equal(await target.query("DROP TABLE tag"), "");
  await target.restore(id, { discard: true });
  assert.equal(await target.query(QUERIES), expected);
});
