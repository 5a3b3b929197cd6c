/** One engine's commands for the physical backup tests. They use data that a dump would not restore exactly. */
export interface PhysicalFixture {
  /** Creates the data, as the administrator. */
  schema: string;
  /** Prints the data and its definitions, as the administrator. */
  describe: string;
  /** The start of the output of `describe`. */
  expected: RegExp;
  /** Changes the data and its definitions, as the administrator. */
  damage: string;
  /** Changes the table `ballast` to have a column `extra`, in a way that rewrites its data file. */
  rebuildTable: string;
  backupProcess: string;
  unit: string;
}

export const PHYSICAL_FIXTURES: Record<string, PhysicalFixture> = {
  galera: {
    schema: `USE app;
CREATE TABLE gauges (id INT PRIMARY KEY, level FLOAT, checked DATETIME, idle BIGINT AS (DATEDIFF(NOW(), checked)) VIRTUAL);
INSERT INTO gauges (id, level, checked) VALUES (1, 1234567, '2020-02-02');
CREATE DEFINER = app EVENT nightly ON SCHEDULE EVERY 1 DAY DO SET @ran = 1;
CREATE EVENT paused ON SCHEDULE EVERY 1 DAY DISABLE DO SET @ran = 1;
CREATE TABLE removed (id INT PRIMARY KEY); CREATE VIEW dangling AS SELECT id FROM removed; DROP TABLE removed;
CREATE TABLE ballast (id INT PRIMARY KEY, filler TEXT); INSERT INTO ballast SELECT seq, REPEAT(MD5(seq), 30) FROM seq_1_to_5000;
CREATE DATABASE undeclared;`,
    describe: `SET wsrep_sync_wait = 15; USE app;
SELECT CONCAT_WS(' ', level + 0, idle > 0) AS gauge FROM gauges;
SHOW TABLES; SHOW CREATE TABLE gauges; CHECKSUM TABLE ballast; SHOW DATABASES LIKE 'undeclared';
SELECT view_definition FROM information_schema.views WHERE table_schema = 'app';
SELECT name, definer, body, starts, interval_value FROM mysql.event ORDER BY name;`,
    expected: /^gauge\n1234567 1\nTables_in_app\nballast\ndangling\n/,
    damage: "USE app; DROP TABLE gauges; DROP EVENT nightly; DROP VIEW dangling; DROP DATABASE undeclared;",
    rebuildTable: "ALTER TABLE app.ballast ADD extra INT DEFAULT 1, FORCE",
    backupProcess: "mariadb-backup",
    unit: "mariadb",
  },
  postgresql: {
    schema: String.raw`CREATE DATABASE undeclared TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'sv' LOCALE 'C';
ALTER DATABASE undeclared SET statement_timeout = '1ms';
ALTER DATABASE app SET statement_timeout = '45s'; ALTER DATABASE app SET timezone = 'Asia/Tokyo';
REVOKE CONNECT ON DATABASE app FROM PUBLIC;
\c app
SET ROLE app; CREATE EXTENSION unaccent;
CREATE FUNCTION plain(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT public.unaccent($1)';
CREATE TABLE guests (id INT PRIMARY KEY, name TEXT, arrived TIMESTAMPTZ); CREATE INDEX ON guests (plain(name));
INSERT INTO guests VALUES (1, 'Zoë', '2020-02-02 00:00+00');
CREATE TABLE ballast AS SELECT id, repeat(md5(id::text), 30) filler FROM generate_series(1, 5000) id;`,
    describe: String.raw`\c app
SET enable_seqscan = off; SELECT name, arrived FROM guests WHERE plain(name) = 'Zoe';
SELECT extowner::regrole, has_database_privilege('public', 'app', 'CONNECT') FROM pg_extension WHERE extname = 'unaccent';
SELECT to_jsonb(d) - 'datfrozenxid' - 'datminmxid', setconfig FROM pg_database d JOIN pg_db_role_setting ON setdatabase = oid
  WHERE datname IN ('app', 'undeclared') AND setrole = 0 ORDER BY datname;
SELECT indexdef FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1; SELECT md5(string_agg(filler, '' ORDER BY id)) FROM ballast;`,
    expected: /^Zoë\|2020-02-02 09:00:00\+09\napp\|f\n.*statement_timeout=45s.*\n.*"sv".*statement_timeout=1ms/,
    damage: String.raw`DROP DATABASE undeclared; ALTER DATABASE app RESET ALL; GRANT CONNECT ON DATABASE app TO PUBLIC;
\c app
DROP TABLE guests; DROP EXTENSION unaccent;`,
    rebuildTable: "\\c app\nALTER TABLE ballast ADD extra FLOAT DEFAULT random()",
    backupProcess: "pg_basebackup",
    unit: "patroni",
  },
};
