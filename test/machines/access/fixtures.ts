/** The engine-specific SQL and commands of the tests of `export` and `sql`. */
export interface AccessFixture {
  /** Adds to the schema of the backup tests. */
  schema: string;
  /** Uses what `schema` creates, with the output that this gives. */
  usage: [statements: string, output: string];
  /** The values of `--table` that select the tables of `tableRows`. */
  tables: string;
  tableRows: string;
  /** Recreates the empty database `shop` on the operator's own server. */
  resetPlainDatabase: string;
  /** Runs its standard input in `shop` on that server, and stops at the first error. */
  plainClient: string;
  /** Fills `big` with 512 MiB of text that takes little room in the database. */
  createBigTable: string;
  bigChecksum: string;
  /** The client's options for rows without decoration. */
  bareOutput: string;
  currentUser: string;
  serverAddress: string;
  superuser: string;
  tunnelPort: number;
  /** A client on the operator's machine, which logs in through the tunnel. */
  tunnelClient: (user: string, password: string) => string;
  loginError: RegExp;
}

export const ACCESS_FIXTURES: Record<string, AccessFixture> = {
  galera: {
    schema: `CREATE TRIGGER shouts BEFORE INSERT ON none FOR EACH ROW SET NEW.id = doubled(NEW.id);
CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DO DELETE FROM none;
CREATE SEQUENCE numbers NOCACHE; CREATE TABLE tickets (id INT PRIMARY KEY DEFAULT NEXTVAL(numbers));
CREATE TABLE gone (id INT PRIMARY KEY); CREATE VIEW broken AS SELECT * FROM gone; DROP TABLE gone;
CREATE TABLE \`it's $odd*\` (id INT PRIMARY KEY); INSERT INTO \`it's $odd*\` VALUES (7);`,
    usage: [
      "BEGIN; INSERT INTO none VALUES (21); SELECT id FROM none; ROLLBACK; SELECT status FROM information_schema.events WHERE event_schema = DATABASE();",
      "42\nENABLED",
    ],
    tables: String.raw`--table 'line items' --table "it's \$odd*"`,
    tableRows: "SELECT * FROM `line items` ORDER BY 1; SELECT * FROM `it's $odd*`;",
    resetPlainDatabase: "mariadb -e 'SET GLOBAL max_allowed_packet = 1 << 30; CREATE OR REPLACE DATABASE shop'",
    plainClient: "mariadb --default-character-set=utf8mb4 --max-allowed-packet=1G --skip-print-query-on-error -N shop",
    createBigTable: `CREATE TABLE big (id INT PRIMARY KEY, body MEDIUMTEXT COMPRESSED);
INSERT INTO big SELECT seq, REPEAT(MD5(seq), 2048) FROM seq_1_to_8192;`,
    bigChecksum: "SELECT COUNT(*), SUM(CRC32(body)) FROM big;",
    bareOutput: "-N",
    currentUser: "SELECT SUBSTRING_INDEX(CURRENT_USER(), '@', 1);",
    serverAddress: "SELECT @@wsrep_node_address;",
    superuser: "root",
    tunnelPort: 13306,
    tunnelClient: (user, password) =>
      `MYSQL_PWD='${password}' mariadb --no-defaults --skip-ssl-verify-server-cert -N -h 127.0.0.1 -P 13306 -u ${user} app`,
    loginError: /Access denied for user/,
  },
  postgresql: {
    schema: `SET search_path = public;
CREATE SCHEMA audit;
CREATE TABLE audit.events (id SERIAL, day INT) PARTITION BY LIST (day);
CREATE TABLE audit.monday PARTITION OF audit.events DEFAULT;
INSERT INTO audit.events (day) VALUES (1), (2);
CREATE FUNCTION quadrupled(n INT) RETURNS INT LANGUAGE sql IMMUTABLE AS 'SELECT n * 4 + length(digest('''', ''md5'')) * 0';
CREATE TABLE computed (n INT, result INT GENERATED ALWAYS AS (quadrupled(n)) STORED); INSERT INTO computed VALUES (5);
CREATE TABLE "It's $odd*" (id INT PRIMARY KEY); INSERT INTO "It's $odd*" VALUES (7);`,
    usage: ["SELECT result FROM computed; SELECT max(id) FROM audit.events;", "20\n2"],
    tables: String.raw`--table audit.events --table "It's \$odd*"`,
    tableRows: `SELECT * FROM audit.events ORDER BY 1; SELECT * FROM "It's $odd*";`,
    resetPlainDatabase: "cd / && runuser -u postgres -- psql -c 'DROP DATABASE shop' -c 'CREATE DATABASE shop'",
    plainClient: "cd / && runuser -u postgres -- psql -XqtA -v ON_ERROR_STOP=1 shop",
    createBigTable: "CREATE TABLE big AS SELECT id, repeat(md5(id::text), 2048) body FROM generate_series(1, 8192) id;",
    bigChecksum: "SELECT count(*), sum(hashtext(body)) FROM big;",
    bareOutput: "-qAt",
    currentUser: "SELECT current_user;",
    serverAddress: "SELECT host(inet_server_addr());",
    superuser: "postgres",
    tunnelPort: 15432,
    tunnelClient: (user, password) => `PGPASSWORD='${password}' psql -XqtAw -h 127.0.0.1 -p 15432 -U ${user} app`,
    loginError: /password authentication failed|no password supplied|pg_hba.conf rejects/,
  },
};
