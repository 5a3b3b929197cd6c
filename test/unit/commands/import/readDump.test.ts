import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { gzipSync } from "node:zlib";
import { readDump } from "../../../../commands/import/readDump.ts";
import { DATABASE_ENGINES } from "../../../../core/tiers/database/engines.ts";
import { temporaryFolder } from "../../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());

/** Also checks that line numbers are kept, and that the result does not depend on where a chunk ends. */
function adapt(engine: string, dump: string): string {
  const inChunks = (...chunks: string[]): string => {
    const adapter = DATABASE_ENGINES[engine]!.dumpFormat.createAdapter("app");
    return chunks.map((chunk) => adapter.push(chunk)).join("") + adapter.finish();
  };
  const output = inChunks(dump);
  assert.equal(output.split("\n").length, dump.split("\n").length);
  for (let at = 1; at < dump.length; at++)
    assert.equal(inChunks(dump.slice(0, at), dump.slice(at)), output, `at ${at}`);
  return output;
}

const squeeze = (text: string): string => text.replace(/\s+/g, " ").trim();

async function read(engine: string, contents: string | Buffer, skipEndCheck = false): Promise<string> {
  const file = join(folder.path, "dump");
  writeFileSync(file, contents);
  const adapter = DATABASE_ENGINES[engine]!.dumpFormat.createAdapter("app");
  const chunks = readDump(file, DATABASE_ENGINES[engine]!, adapter, { skipEndCheck, onProgress: () => undefined });
  return squeeze((await buffer(Readable.from(chunks))).toString());
}

const ALL_BYTES = String.fromCharCode(...Array(256).keys());

test("MariaDB rows, defaults and comments stay byte-identical", () => {
  const text = `'${ALL_BYTES.replace(/['\\]/g, "\\$&")}'';\nUSE x;\n) ENGINE=MyISAM DEFINER=a@b utf8mb4_0900_ai_ci'`;
  const dump = `INSERT INTO t VALUES (_binary ${text},\\N),\n(-1,"a;\\"");
CREATE TABLE t (\`utf8mb4_0900_ai_ci\` TEXT DEFAULT ${text}, engine TEXT, definer INT CHECK (definer = 1)) COMMENT=${text};\n`;
  assert.equal(adapt("galera", dump), dump);
});

test("PostgreSQL rows and function bodies stay byte-identical", () => {
  const dump = `COPY t (a) FROM stdin;\nGRANT ALL ON t TO x;\n\\\\.\n\\N\t'\xff\n\\.
INSERT INTO t VALUES ('\\', E'\\';\n\\! x', '${ALL_BYTES.replace("'", "''")}');
CREATE FUNCTION f() RETURNS void AS $_$ SELECT $$;\nGRANT ALL ON t TO x; $_$ /* a /* ' */ ; */ LANGUAGE sql;\n`;
  assert.equal(adapt("postgresql", dump), dump);
});

const ADAPTED: [engine: string, dump: string, expected: string][] = [
  [
    "galera",
    "CREATE TABLE t (a TEXT COLLATE utf8mb4_0900_bin) ENGINE=Aria COLLATE=utf8mb4_0900_as_cs PAGE_CHECKSUM=1 ROW_FORMAT=PAGE;",
    "CREATE TABLE t (a TEXT COLLATE utf8mb4_nopad_bin) ENGINE=InnoDB COLLATE=utf8mb4_uca1400_nopad_as_cs ;",
  ],
  [
    "galera",
    "/*!50001 SET collation_connection = utf8mb4_0900_ai_ci */;",
    "/*!50001 SET collation_connection = utf8mb4_uca1400_nopad_ai_ci */;",
  ],
  [
    "galera",
    `/*M!999999\\- enable the sandbox mode */\nSET @@SESSION.SQL_LOG_BIN= 0;\nSET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ 'a:1,\nb:2';
CREATE DATABASE /*!32312 IF NOT EXISTS*/ \`shop\` /*!80016 DEFAULT ENCRYPTION='N' */;\nUSE \`shop\`;\nGRANT ALL ON *.* TO x;
ALTER DATABASE \`shop\` CHARACTER SET latin1;`,
    "ALTER DATABASE `app` CHARACTER SET latin1;",
  ],
  [
    "galera",
    "DELIMITER $$\nCREATE DEFINER='a'@'%' PROCEDURE p() BEGIN DO 1; # it's\nEND$$\nDELIMITER ;",
    "DELIMITER $$ CREATE PROCEDURE p() BEGIN DO 1; # it's END$$ DELIMITER ;",
  ],
  [
    "galera",
    "USE shop; CREATE TABLE shop (i INT DEFAULT nextval(`shop`.`s`)); CREATE VIEW v AS SELECT shop.i, shop.shop.i FROM shop;",
    "CREATE TABLE shop (i INT DEFAULT nextval(`app`.`s`));CREATE VIEW v AS SELECT shop.i, `app`.shop.i FROM shop;",
  ],
  [
    "galera",
    "CREATE PROCEDURE p() CREATE TEMPORARY TABLE t ENGINE=MEMORY SELECT engine = memory FROM cars;",
    "CREATE PROCEDURE p() CREATE TEMPORARY TABLE t ENGINE=InnoDB SELECT engine = memory FROM cars;",
  ],
  [
    "galera",
    "-- phpMyAdmin SQL Dump\n-- Datenbank: `shop`\nCREATE TRIGGER t AFTER INSERT ON a FOR EACH ROW INSERT INTO shop.b VALUES (shop.f(NEW.id));",
    "CREATE TRIGGER t AFTER INSERT ON a FOR EACH ROW INSERT INTO `app`.b VALUES (`app`.f(NEW.id));",
  ],
  [
    "galera",
    "CREATE TABLE t (a INT, n INT AUTO_INCREMENT, PRIMARY KEY (a, n), KEY k (N)) ENGINE=MyISAM; ALTER TABLE t COMMENT 'x' AUTO_INCREMENT=3;",
    "CREATE TABLE t (a INT, n INT AUTO_INCREMENT, PRIMARY KEY (a, n), KEY k (N)) ENGINE=InnoDB;ALTER TABLE t COMMENT 'x' AUTO_INCREMENT=3;",
  ],
  ["galera", "CREATE SEQUENCE s;", "CREATE SEQUENCE s NOCACHE;"],
  ["galera", "SET autocommit=0;", "SET autocommit=0; SET autocommit = 1, unique_checks = 1;"],
  [
    "postgresql",
    `\\restrict abc\nSET transaction_timeout = 0;\nDROP TABLE t;\nCREATE DATABASE shop;\n\\connect shop\nCREATE TABLE t ();
ALTER TABLE t OWNER TO "Shop Keeper";\nALTER TABLE t RENAME owner TO keeper;\nREVOKE ALL ON t FROM x;\n\\unrestrict abc`,
    "CREATE TABLE t (); ALTER TABLE t RENAME owner TO keeper;",
  ],
];
for (const [engine, dump, expected] of ADAPTED)
  test(`${engine} adapts to: ${expected}`, () => assert.equal(squeeze(adapt(engine, `${dump}\n`)), expected));

const REFUSED: [engine: string, dump: string, error: RegExp][] = [
  ["galera", "DO 1;\n\\! id\n", /line 2 .*client command/],
  ["galera", "SELECT 1 \\! id\n;", /client command/],
  ["galera", "system id\nDO 1;", /"system" is a client command/],
  ["galera", "source other.sql;", /"source" is a client command/],
  ["galera", "USE a;\nUSE mysql;", /more than one database \(a and mysql\)/],
  ["galera", "CREATE TABLE t (i INT) ENGINE=FEDERATED;", /ENGINE=FEDERATED cannot be converted/],
  ["galera", "INSERT INTO t VALUES ('a;\n-- Dump completed", /truncated/],
  ["galera", "DO 1;\n", /truncated.*--skip-end-check/],
  ["galera", "-- Dump completed\nINSERT INTO t VALUES (1);\n", /truncated/],
  [
    "galera",
    "CREATE TABLE t (a INT, n INT AUTO_INCREMENT, PRIMARY KEY (a, n)) ENGINE=MyISAM;",
    /ALTER TABLE `t` ADD KEY \(`n`\)/,
  ],
  [
    "galera",
    "CREATE TABLE t (a INT, n INT) ENGINE=MyISAM; ALTER TABLE t ADD PRIMARY KEY (a, n); ALTER TABLE t MODIFY n INT AUTO_INCREMENT, AUTO_INCREMENT=3;",
    /ALTER TABLE `t` ADD KEY \(`n`\)/,
  ],
  ["galera", "DO 1;\nCOMMIT;\n-- 2027-01-02 04:17:08\n", /truncated/],
  ["galera", "", /truncated/],
  ["galera", "--\n-- PostgreSQL database dump\n", /PostgreSQL dump, but this stack runs MariaDB/],
  ["galera", "Rar!", /format is not supported/],
  ["postgresql", "\\! id\n", /client command/],
  ["postgresql", "SELECT 1 \\g | id\n", /client command/],
  ["postgresql", "\\connect a\n\\connect postgres\n", /more than one database/],
  ["postgresql", "COPY t FROM stdin;\n1\n-- PostgreSQL database dump complete\n", /truncated/],
  ["postgresql", "PGDMP\x01", /pg_restore/],
];
for (const [engine, dump, error] of REFUSED)
  test(`${engine} refuses ${JSON.stringify(dump)}`, () => assert.rejects(read(engine, dump), error));

const NOT_DUMPS = {
  CSV: "id,name\n1,Zoe\n",
  "quoted CSV": '"id";"name"\n',
  "CSV whose first column is named like a command": "comment,author\n",
  JSON: '{"id": 1}\n',
  "a warning of mysqldump": "mysqldump: [Warning] Using a password on the command line\n",
  "binary data": "\0".repeat(100),
};
for (const engine of Object.keys(DATABASE_ENGINES)) {
  const push = (text: string) => DATABASE_ENGINES[engine]!.dumpFormat.createAdapter("app").push(text);
  for (const [name, text] of Object.entries(NOT_DUMPS))
    test(`${engine} refuses ${name} in its first chunk`, () =>
      assert.throws(() => push(`-- a comment\n${text}`), /not an SQL dump: line 2 starts with /));
  test(`${engine} does not wait for the end of CSV rows that follow SQL`, () =>
    assert.throws(() => push(`SET a = 1;\n${"1,Zoe\n".repeat(200_000)}`), /line 2 .*does not end/));
}

test("a gzipped dump is read, unless its trailer is missing", async () => {
  const file = gzipSync("DO 1;\n-- Dump completed on 2026-01-01");
  assert.equal(await read("galera", file), "DO 1;");
  await assert.rejects(read("galera", file.subarray(0, -1)), /truncated or damaged/);
});

test("--skip-end-check accepts a dump without the closing comment, but not half a statement", async () => {
  assert.equal(await read("galera", "DO 1;", true), "DO 1;");
  await assert.rejects(read("galera", "DELETE FROM t", true), /ends inside a statement/);
});

test("exports of phpMyAdmin and Adminer are complete only with their last line", async () => {
  for (const [engine, start, end] of [
    ["galera", "-- phpMyAdmin SQL Dump", "COMMIT;"],
    ["galera", "-- phpMyAdmin SQL Dump", "/*!40101 SET COLLATION_CONNECTION=@OLD_COLLATION_CONNECTION */;"],
    ["galera", "-- Adminer 5.3.0 MySQL 8.4.2 dump", "-- 2027-01-02 04:17:08 UTC"],
    ["postgresql", "\ufeff-- Adminer 4.8.1 PostgreSQL 15.4 dump\nDELIMITER ;;", "-- 2027-01-02 04:17:08.588276+00"],
  ] as const) {
    assert.match(await read(engine, `${start}\nSELECT 1;\n${end}\n`), /^SELECT 1;/);
    await assert.rejects(read(engine, `${start}\nSELECT 1;\n`), /truncated/);
  }
});

const createTables = (...collations: string[]): string =>
  collations.map((name, at) => `CREATE TABLE t${at} (a TEXT COLLATE utf8mb4_czech_ci) COLLATE=${name};`).join("");

const REPORTED: [engine: string, dump: string, setupAndWarnings: RegExp][] = [
  [
    "galera",
    createTables("utf8mb4_danish_ci", "utf8mb4_unicode_ci", "utf8mb4_unicode_ci"),
    /utf8mb4_unicode_ci;\n.*--databases/,
  ],
  ["galera", createTables("latin1_swedish_ci", "utf8mb4_bin"), /COLLATE utf8mb4_general_ci;$/],
  ["galera", `CREATE DATABASE a CHARACTER SET latin1;${createTables("utf8mb4_unicode_ci")}`, /SET latin1;$/],
  ["galera", createTables("utf8mb4_sv_0900_ai_ci"), /loses its language's rules/],
  ["galera", "CREATE TABLE t (a INT, CHECK (a) /*!80016 NOT ENFORCED */);", /table t loses its clause NOT ENFORCED/],
  ["galera", "CREATE TRIGGER t AFTER INSERT ON a FOR EACH ROW DELETE FROM crm.b;", /trigger t .*database crm/],
  ["galera", "USE shop; CREATE PROCEDURE p() PREPARE s FROM 'TRUNCATE shop.a';", /procedure p .*database shop/],
  ["postgresql", "CREATE DATABASE a LOCALE_PROVIDER = libc LOCALE = 'sv_SE.UTF-8';", /UTF-8 sv-SE\n[^]*becomes ICU/],
  ["postgresql", "CREATE DATABASE a ENCODING = 'LATIN1' LC_COLLATE = 'C' LC_CTYPE = 'C';", /=C C\n[^]*from LATIN1/],
  ["postgresql", "CREATE DATABASE a LOCALE = 'English_United States.1252';", /UTF-8 und\n[^]*language-neutral/],
];
for (const [engine, dump, expected] of REPORTED)
  test(`${engine} reports ${String(expected)}`, () => {
    const adapter = DATABASE_ENGINES[engine]!.dumpFormat.createAdapter("app");
    adapter.push(dump);
    adapter.finish();
    assert.match([adapter.databaseSetup, ...adapter.warnings, ...adapter.notes].join("\n"), expected);
  });
