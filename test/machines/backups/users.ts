import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { selectLatestBackups } from "../../../commands/backup/list.ts";
import { scopeNodesToDatabase, runBackupCommand, requireNodeWithRole } from "../../../commands/backup/nodes.ts";
import { onDemandScriptPath } from "../../../core/push/readNodeFiles.ts";
import { until } from "../../../clients/process/poll.ts";
import { getDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";
import { passwordOf, BackupSite } from "./backupSite.ts";

const DENIED = /denied|must be owner/;
const LOCKED = /account is locked|not permitted to log in/;
const WRONG_PASSWORD = /Access denied for user|password authentication failed/;

/** Awkward names: `order` and `user` are SQL keywords, and in MariaDB's GRANT the pattern `a_p` also matches `app`. */
const DATABASES = ["a_p", "order"];
const USERS = { user: { writes: DATABASES }, reports: { reads: ["app", "order"] } };

/** For each engine, manual changes to a user that `verify` must report. */
const DRIFT: Record<string, string> = {
  galera:
    "GRANT INSERT ON app.* TO reports; ALTER USER reports IDENTIFIED BY 'other' ACCOUNT LOCK; REVOKE ALL ON `order`.* FROM reports",
  postgresql: "GRANT app TO reports; ALTER ROLE reports NOLOGIN PASSWORD 'other'; REVOKE order_reader FROM reports",
};

/** Tests adding, backing up and removing databases and users on a running cluster. The tests build on each other. */
export function registerDatabaseUserTests(engine: string): void {
  let site: Site;
  let backupSite: BackupSite;
  before(async () => {
    site = Site.open();
    backupSite = new BackupSite(site, engine);
    await backupSite.build();
  });
  after(() => site.close());

  const createTableSql = (name: string): string =>
    `CREATE TABLE ${name} (id INT PRIMARY KEY); INSERT INTO ${name} VALUES (1);`;
  const writer = async () => backupSite.cluster.servers[await backupSite.cluster.waitForWriter()]!;
  const newestBackupId = async (name: string) =>
    selectLatestBackups(await backupSite.snapshots()).find(({ database }) => database === name)!.id;
  async function findUserDrift(): Promise<string | undefined> {
    const output = await backupSite.cluster.servers[1]!.output(
      readFileSync(onDemandScriptPath(engine, "inspect.sh"), "utf8"),
    );
    const pairs = output.split("\n").map((line) => /^(\S*) ?(.*)$/.exec(line)!.slice(1) as [string, string]);
    return getDatabaseEngine({ engine }).parseStatus(new Map(pairs))!.drift[0]?.found;
  }
  /** Starts a long query, and resolves once it is running. */
  async function openSession(user: string, database: string): Promise<{ ended: Promise<string> }> {
    const ended = backupSite.queryAs(user, database, backupSite.dialect.longQuery);
    const sessions = engine === "galera" ? "SHOW PROCESSLIST" : "SELECT query FROM pg_stat_activity";
    const machine = await writer();
    await until(
      "the user's query to start",
      () => machine.run(backupSite.dialect.adminClient, sessions),
      ({ stdout }) => stdout.includes(backupSite.dialect.longQuery),
    );
    return { ended };
  }
  /** Pushes to all nodes. Asserts that only the first push changes users, so that no later one briefly reverts them. */
  async function rollOut(): Promise<void> {
    assert.match(assertDone(await backupSite.push([0])).stdout, /^users: /m);
    assert.doesNotMatch(assertDone(await backupSite.push([1, 2])).stdout, /^users: /m);
    assert.equal(await findUserDrift(), undefined);
  }

  test("databases and users are added without a restart, with exactly the configured privileges", async () => {
    assert.equal(await backupSite.query(createTableSql("early")), "");
    const pids = () =>
      Promise.all(backupSite.cluster.servers.map((each) => each.output("pgrep -o -x 'mariadbd|postgres'")));
    const running = await pids();
    backupSite.configureUsers(DATABASES, USERS);
    await backupSite.configureBackup();
    await rollOut();
    assert.deepEqual(await pids(), running);
    assert.equal(await backupSite.query(createTableSql("late")), "");
    for (const name of DATABASES)
      assert.equal(
        await backupSite.queryAs("user", name, `${createTableSql("t")} CREATE VIEW v AS SELECT * FROM t;`),
        "",
      );
    assert.equal(await backupSite.queryAs("reports", "app", "SELECT * FROM early; SELECT * FROM late"), "1\n1");
    assert.equal(await backupSite.queryAs("reports", "order", "SELECT * FROM v"), "1");
    for (const statement of ["INSERT INTO t VALUES (2)", "DROP TABLE t", createTableSql("own")])
      assert.match(await backupSite.queryAs("reports", "order", statement), DENIED);
    assert.match(await backupSite.queryAs("reports", "a_p", "SELECT * FROM t"), DENIED);
    assert.match(await backupSite.queryAs("user", "app", "SELECT * FROM early"), DENIED);
    assert.match(await backupSite.query("SELECT * FROM t", "order"), DENIED);
    assert.match(await backupSite.queryAs("user", "order", "SELECT 1", passwordOf("reports")), WRONG_PASSWORD);
  });

  test("manual changes to a user are reported, and a push to any node reverts them", async () => {
    assertDone(await (await writer()).run(backupSite.dialect.adminClient, DRIFT[engine]));
    assert.equal(
      await findUserDrift(),
      "reports has a different password; reports cannot read order; reports is locked; reports can change app but should not",
    );
    assertDone(await backupSite.cluster.push(2));
    assert.equal(await findUserDrift(), undefined);
    assert.equal(await backupSite.queryAs("reports", "order", "SELECT * FROM v"), "1");
    assert.match(await backupSite.queryAs("reports", "app", "INSERT INTO early VALUES (2)"), DENIED);
  });

  test("each database is backed up and restored separately", async () => {
    for (let round = 0; round < 2; round++) assert.equal(await backupSite.runScheduledBackups(), "");
    assert.deepEqual(
      (await backupSite.snapshots()).map(({ database }) => database),
      ["app", ...DATABASES],
    );
    for (const name of DATABASES) assert.equal(await backupSite.queryAs("user", name, "DELETE FROM t"), "");
    const { ended } = await openSession("user", "order");
    await backupSite.restore(await newestBackupId("order"), { skipTestRestore: false, database: "order" });
    assert.match(await ended, /Lost connection|was killed|terminating connection/);
    assert.equal(await backupSite.queryAs("user", "order", createTableSql("since")), "");
    assert.equal(await backupSite.queryAs("reports", "order", "SELECT * FROM v; SELECT * FROM since"), "1\n1");
    assert.equal(await backupSite.queryAs("user", "a_p", "SELECT * FROM t"), "");
    const id = await newestBackupId("a_p");
    await runBackupCommand(
      requireNodeWithRole("writer", scopeNodesToDatabase("a_p", await backupSite.nodes())),
      `beside ${id}`,
    );
    assert.equal(await findUserDrift(), undefined);
    assert.equal(await backupSite.queryAs("user", `a_p_${id}`, "SELECT * FROM v"), "1");
  });

  test("the lockout of one database survives a push, and does not affect access to or backups of the others", async () => {
    const nodes = scopeNodesToDatabase("a_p", await backupSite.nodes());
    await runBackupCommand(requireNodeWithRole("writer", nodes), "shut");
    assertDone(await backupSite.push([1]));
    assert.match(await backupSite.queryAs("user", "a_p", "SELECT 1"), backupSite.dialect.lockoutError);
    assert.equal(await backupSite.query("SELECT 1"), "1");
    assert.ok(
      requireNodeWithRole("writer", scopeNodesToDatabase("a_p", await backupSite.nodes())).flags.includes("shut"),
    );
    assert.match(
      await runBackupCommand(requireNodeWithRole("taker", nodes), "look"),
      /^shut a_p$[^]*^newest-order \d{10}$/m,
    );
    await assert.rejects(
      runBackupCommand(requireNodeWithRole("taker", nodes), "now"),
      /SQL of app\n.*SQL of order\nCannot back up a_p: a restore/,
    );
    await runBackupCommand(requireNodeWithRole("writer", nodes), "open");
    assert.equal(await backupSite.queryAs("user", "a_p", "SELECT 1"), "1");
  });

  if (engine === "postgresql")
    test("a database owner's operators and functions never run as the superuser", async () => {
      const raiseCurrentUser = "LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''as %'', current_user; END'";
      const trap = `CREATE FUNCTION same(oid, regrole) RETURNS bool ${raiseCurrentUser}; CREATE FUNCTION format(text, name) RETURNS text ${raiseCurrentUser};
        CREATE OPERATOR public.= (LEFTARG = oid, RIGHTARG = regrole, FUNCTION = same);`;
      assert.equal(await backupSite.queryAs("user", "a_p", trap), "");
      const unprotectedQuery = await (
        await writer()
      ).run(`${backupSite.dialect.adminClient} a_p`, "SELECT 1::oid = to_regrole('app')");
      assert.match(unprotectedQuery.text, /as postgres/);
      await runBackupCommand(requireNodeWithRole("taker", await backupSite.nodes()), "now");
      assert.doesNotMatch(
        await runBackupCommand(
          requireNodeWithRole("writer", scopeNodesToDatabase("a_p", await backupSite.nodes())),
          "open",
        ),
        /WARNING/,
      );
    });
  else
    test("a restore is refused while a manually created account has write access", async () => {
      const machine = await writer();
      assertDone(await machine.run("mariadb", "GRANT INSERT ON `order`.* TO byhand IDENTIFIED BY 'x'"));
      await assert.rejects(
        backupSite.restore(await newestBackupId("order"), { database: "order" }),
        /byhand can write to order[^]*can connect again/,
      );
      assertDone(await machine.run("mariadb", "DROP USER byhand"));
    });

  test("a privilege change that would break existing objects is refused, and leaves the users unchanged", async () => {
    const machine = await writer();
    if (engine === "galera") {
      assert.equal(
        await backupSite.queryAs("user", "a_p", "CREATE TRIGGER more BEFORE INSERT ON t FOR EACH ROW SET NEW.id = 7"),
        "",
      );
      backupSite.configureUsers(DATABASES, { ...USERS, user: { writes: ["order"], reads: ["a_p"] } });
    } else {
      assertDone(
        await machine.run(
          `${backupSite.dialect.adminClient} app`,
          "CREATE TABLE own (); ALTER TABLE own OWNER TO reports",
        ),
      );
      backupSite.configureUsers(DATABASES, { reports: { ...USERS.reports, writes: ["app"] } });
    }
    assert.match(
      (await backupSite.push()).stderr,
      /(would stop working|REASSIGN OWNED BY reports TO app).*\nThe previous files were restored and applied/,
    );
    assert.equal(await backupSite.queryAs("user", "a_p", "INSERT INTO t VALUES (5)"), "");
    backupSite.configureUsers(DATABASES, USERS);
    assert.doesNotMatch(assertDone(await backupSite.push([0])).stdout, /^users: /m);
  });

  test("a user removed from the stack file is locked, and its views keep working for its replacement", async () => {
    const { ended } = await openSession("user", "order");
    backupSite.configureUsers(DATABASES, { second: USERS.user, reports: { writes: ["order"] } });
    await rollOut();
    assert.match(await ended, /Lost connection|was killed|terminating connection/);
    assert.match(await backupSite.queryAs("user", "order", "SELECT 1"), LOCKED);
    assert.equal(await backupSite.queryAs("second", "order", "DROP TABLE since; SELECT * FROM v"), "1");
    assert.equal(await backupSite.queryAs("reports", "order", "INSERT INTO t VALUES (2)"), "");
    assert.match(await backupSite.queryAs("reports", "app", "SELECT * FROM early"), DENIED);
  });

  test("privileges can be reduced and a password changed, and no password is logged", async () => {
    const password = passwordOf("another");
    backupSite.configureUsers(DATABASES, { second: { ...USERS.user, password }, reports: { reads: ["order"] } });
    await rollOut();
    assert.match(
      await backupSite.queryAs("reports", "order", "SELECT MAX(id) FROM t; DELETE FROM t"),
      /^2\n[^]*denied|denied[^]*\n2$/,
    );
    assert.match(await backupSite.queryAs("second", "order", "SELECT 1"), WRONG_PASSWORD);
    assert.equal(await backupSite.queryAs("second", "order", "SELECT 1", password), "1");
    for (const machine of backupSite.cluster.servers)
      assert.equal(await machine.output("journalctl -q | grep -rl Hidden9 - /var/log || :"), "");
  });

  test("removing all databases and users from the stack file and adding them again loses no rows", async () => {
    backupSite.configureUsers([], {});
    await rollOut();
    assert.match(await backupSite.queryAs("reports", "order", "SELECT 1"), LOCKED);
    await assert.rejects(
      backupSite.restore(await newestBackupId("order"), { database: "order" }),
      /add it to `database.databases`/,
    );
    backupSite.configureUsers(DATABASES, { second: USERS.user });
    await rollOut();
    assert.equal(await backupSite.queryAs("second", "order", "SELECT COUNT(*) FROM t"), "2");
  });

  test("a rebuilt cluster creates the databases and users, and restores a view whose definer is no longer in the stack file", async () => {
    const id = await newestBackupId("order");
    await backupSite.cluster.bootstrapOnNewMachines();
    await backupSite.stopTimers();
    await backupSite.waitUntilServing();
    await backupSite.restore(id, { database: "order" });
    assert.equal(await backupSite.queryAs("second", "order", "SELECT * FROM v"), "1");
    assert.match(await backupSite.queryAs("user", "order", "SELECT 1", ""), /Access denied|no password supplied/);
    assert.equal(await findUserDrift(), undefined);
  });
}
