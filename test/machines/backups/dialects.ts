/** The engine-specific commands and SQL of the backup tests. */
export interface Dialect {
  /** A shell command that runs its standard input in the database, using the application's environment variables. */
  client: (database: string) => string;
  /** A shell command that runs its standard input as the administrator, on a database server. */
  adminClient: string;
  /** Creates tables with values that are hard to dump correctly, a view, a function and a database setting. */
  schema: string;
  /** Creates further objects that need administrator privileges. */
  adminSchema: string;
  /** Prints every row of the schema's tables, and the results of its view and function. */
  selectAll: string;
  /** Creates a table `local`, whose rows are not replicated. Needs administrator privileges. */
  createUnreplicatedTable: string;
  /** A query that keeps its session open for minutes. */
  longQuery: string;
  /** The process name of the dump program. */
  dumpProcess: string;
  /** The error that a client gets during a lockout. */
  lockoutError: RegExp;
  /** A dump that deletes its only row while loading, so that the restored table differs from the dump. */
  rowLosingDump: string;
}

export const ORDER_COUNT = 3000;

export const DIALECTS: Record<string, Dialect> = {
  galera: {
    client: (database) =>
      `MYSQL_PWD=$DATABASE_PASSWORD mariadb --no-defaults --skip-ssl --default-character-set=utf8mb4 -N -h $DATABASE_HOST -u $DATABASE_USER ${database}`,
    adminClient: "mariadb",
    schema: String.raw`
CREATE TABLE orders (id BIGINT AUTO_INCREMENT PRIMARY KEY, words TEXT, price DECIMAL(9, 2), at DATETIME(6), bytes LONGBLOB);
CREATE TABLE ${"`line items`"} (of_order BIGINT, words TEXT, FOREIGN KEY (of_order) REFERENCES orders (id));
CREATE TABLE none (id INT PRIMARY KEY);
INSERT INTO orders SELECT seq, CONCAT('Zoë 🙂 ''', seq, '),\n(\\;'), seq / 7, '2026-03-29 02:30:00.123456', UNHEX(SHA1(seq)) FROM seq_1_to_${ORDER_COUNT};
UPDATE orders SET words = NULL, bytes = REPEAT(x'00ff0a', 3000000) WHERE id = 1;
INSERT INTO ${"`line items`"} VALUES (2, 'twice'), (2, 'twice'), (3, '\n-- Dumping data for table\n');
CREATE VIEW dear AS SELECT COUNT(*) AS many FROM orders WHERE price > 100;
CREATE FUNCTION doubled(n INT) RETURNS INT DETERMINISTIC RETURN n * 2;
ALTER DATABASE COLLATE utf8mb4_bin;`,
    adminSchema:
      "USE app; CREATE DEFINER = app TRIGGER app.shouts BEFORE INSERT ON app.orders FOR EACH ROW SET NEW.words = UPPER(NEW.words)",
    selectAll: `SELECT id, words, price, at, MD5(bytes) FROM orders ORDER BY id; SELECT * FROM \`line items\` ORDER BY 1;
SELECT doubled(many), @@collation_database FROM dear; SELECT COUNT(*) FROM none; SELECT trigger_name FROM information_schema.triggers WHERE trigger_schema = DATABASE();`,
    createUnreplicatedTable: "SET enforce_storage_engine = NULL; CREATE TABLE app.local (i INT) ENGINE=MyISAM",
    longQuery: "SELECT SLEEP(300)",
    dumpProcess: "mariadb-dump",
    lockoutError: /account is locked/,
    rowLosingDump:
      "CREATE TABLE t (i INT);\n-- Dumping data for table `t`\nINSERT INTO `t` VALUES\n(1);\n-- \nDELETE FROM t;",
  },
  postgresql: {
    client: (database) =>
      `PGPASSWORD=$DATABASE_PASSWORD psql -XqtAw -v ON_ERROR_STOP=1 -h $DATABASE_HOST -U $DATABASE_USER ${database}`,
    adminClient: "cd / && runuser -u postgres -- psql -XqtA -v ON_ERROR_STOP=1",
    schema: String.raw`
CREATE EXTENSION pgcrypto;
CREATE TABLE orders (id BIGSERIAL PRIMARY KEY, words TEXT, price DECIMAL(9, 2), at TIMESTAMPTZ, bytes BYTEA);
CREATE TABLE "line items" (of_order BIGINT REFERENCES orders, words TEXT);
CREATE TABLE "none" (id INT PRIMARY KEY);
INSERT INTO orders (words, price, at, bytes)
    SELECT E'Zoë 🙂 ''' || n || E'\n\\.\n', n / 7.0, '2026-03-29 02:30:00.123456+01', digest(n::text, 'sha1') FROM generate_series(1, ${ORDER_COUNT}) n;
UPDATE orders SET words = NULL, bytes = decode(repeat('00ff0a', 3000000), 'hex') WHERE id = 1;
INSERT INTO "line items" VALUES (2, 'twice'), (2, 'twice'), (3, 'COPY x (y) FROM stdin;');
CREATE VIEW dear AS SELECT COUNT(*)::int AS many FROM orders WHERE price > 100;
CREATE FUNCTION doubled(n INT) RETURNS INT RETURN n * 2;
ALTER DATABASE app SET search_path = "Other, one", public;`,
    adminSchema: '\\c app\nCREATE EXTENSION pg_buffercache; CREATE ROLE "Reports"; GRANT SELECT ON orders TO "Reports"',
    selectAll: `SELECT id, to_json(words), price, at, MD5(bytes) FROM orders ORDER BY id; SELECT * FROM "line items" ORDER BY 1;
SELECT doubled(many), current_setting('search_path') FROM dear; SELECT COUNT(*) FROM "none"; SELECT last_value >= ${ORDER_COUNT} FROM orders_id_seq;`,
    createUnreplicatedTable: "\\c app\nSET ROLE app; CREATE UNLOGGED TABLE local (i INT)",
    longQuery: "SELECT pg_sleep(300)",
    dumpProcess: "pg_dump",
    lockoutError: /too many connections for database/,
    rowLosingDump: "CREATE TABLE t (i INT);\nCOPY public.t (i) FROM stdin;\n1\n\\.\nDELETE FROM t;",
  },
};
