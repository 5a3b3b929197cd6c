import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { selectLatestBackups } from "../../../operations/backup/list";
import { scopeToDatabase, runBackupCommand, requireNodeWithRole } from "../../../operations/backup/nodes";
import { onDemandScriptPath } from "../../../core/scripts/readNodeFiles";
import { until } from "../../../clients/poll";
import { engineOf } from "../../../core/tiers/database/engines";
import { assertDone } from "../harness/databases";
import { Site } from "../harness/site";
import { passwordOf, World } from "./backupSite";

const DENIED = /denied|must be owner/;
const LOCKED = /account is locked|not permitted to log in/;
const WRONG = /Access denied for user|password authentication failed/;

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
export function users(engine: string): void {
  let site: Site;
  let world: World;
  before(async () => {
    site = Site.open();
    world = new World(site, engine);
    await world.build();
  });
  after(() => site.close());

  const table = (name: string): string => `CREATE TABLE ${name} (id INT PRIMARY KEY); INSERT INTO ${name} VALUES (1);`;
  const writer = async () => world.cluster.servers[await world.cluster.writer()]!;
  const newest = async (name: string) =>
    selectLatestBackups(await world.snapshots()).find(({ database }) => database === name)!.id;
  async function astray(): Promise<string | undefined> {
    const said = await world.cluster.servers[1]!.output(readFileSync(onDemandScriptPath(engine, "inspect.sh"), "utf8"));
    const pairs = said.split("\n").map((line) => /^(\S*) ?(.*)$/.exec(line)!.slice(1) as [string, string]);
    return engineOf({ engine }).parseStatus(new Map(pairs))!.astray[0]?.found;
  }
  /** Starts a long query, and resolves once it is running. */
  async function session(user: string, database: string): Promise<{ ended: Promise<string> }> {
    const ended = world.askAs(user, database, world.dialect.stays);
    const sessions = engine === "galera" ? "SHOW PROCESSLIST" : "SELECT query FROM pg_stat_activity";
    const machine = await writer();
    await until(
      "the user's query to start",
      () => machine.run(world.dialect.operator, sessions),
      ({ stdout }) => stdout.includes(world.dialect.stays),
    );
    return { ended };
  }
  /** Pushes to all nodes. Asserts that only the first push changes users, so that no later one briefly reverts them. */
  async function rollOut(): Promise<void> {
    assert.match(assertDone(await world.push([0])).stdout, /^users: /m);
    assert.doesNotMatch(assertDone(await world.push([1, 2])).stdout, /^users: /m);
    assert.equal(await astray(), undefined);
  }

  test("databases and users are added without a restart, with exactly the configured privileges", async () => {
    assert.equal(await world.ask(table("early")), "");
    const pids = () => Promise.all(world.cluster.servers.map((each) => each.output("pgrep -o -x 'mariadbd|postgres'")));
    const running = await pids();
    world.has(DATABASES, USERS);
    await world.wants();
    await rollOut();
    assert.deepEqual(await pids(), running);
    assert.equal(await world.ask(table("late")), "");
    for (const name of DATABASES)
      assert.equal(await world.askAs("user", name, `${table("t")} CREATE VIEW v AS SELECT * FROM t;`), "");
    assert.equal(await world.askAs("reports", "app", "SELECT * FROM early; SELECT * FROM late"), "1\n1");
    assert.equal(await world.askAs("reports", "order", "SELECT * FROM v"), "1");
    for (const statement of ["INSERT INTO t VALUES (2)", "DROP TABLE t", table("own")])
      assert.match(await world.askAs("reports", "order", statement), DENIED);
    assert.match(await world.askAs("reports", "a_p", "SELECT * FROM t"), DENIED);
    assert.match(await world.askAs("user", "app", "SELECT * FROM early"), DENIED);
    assert.match(await world.ask("SELECT * FROM t", "order"), DENIED);
    assert.match(await world.askAs("user", "order", "SELECT 1", passwordOf("reports")), WRONG);
  });

  test("manual changes to a user are reported, and a push to any node reverts them", async () => {
    assertDone(await (await writer()).run(world.dialect.operator, DRIFT[engine]));
    assert.equal(
      await astray(),
      "reports has a different password; reports cannot read order; reports is locked; reports can change app but should not",
    );
    assertDone(await world.cluster.push(2));
    assert.equal(await astray(), undefined);
    assert.equal(await world.askAs("reports", "order", "SELECT * FROM v"), "1");
    assert.match(await world.askAs("reports", "app", "INSERT INTO early VALUES (2)"), DENIED);
  });

  test("each database is backed up and restored separately", async () => {
    for (let round = 0; round < 2; round++) assert.equal(await world.tick(), "");
    assert.deepEqual(
      (await world.snapshots()).map(({ database }) => database),
      ["app", ...DATABASES],
    );
    for (const name of DATABASES) assert.equal(await world.askAs("user", name, "DELETE FROM t"), "");
    const { ended } = await session("user", "order");
    await world.restore(await newest("order"), { untried: false, database: "order" });
    assert.match(await ended, /Lost connection|was killed|terminating connection/);
    assert.equal(await world.askAs("user", "order", table("since")), "");
    assert.equal(await world.askAs("reports", "order", "SELECT * FROM v; SELECT * FROM since"), "1\n1");
    assert.equal(await world.askAs("user", "a_p", "SELECT * FROM t"), "");
    const id = await newest("a_p");
    await runBackupCommand(requireNodeWithRole("writer", scopeToDatabase("a_p", await world.nodes())), `beside ${id}`);
    assert.equal(await astray(), undefined);
    assert.equal(await world.askAs("user", `a_p_${id}`, "SELECT * FROM v"), "1");
  });

  test("the lockout of one database survives a push, and does not affect access to or backups of the others", async () => {
    const nodes = scopeToDatabase("a_p", await world.nodes());
    await runBackupCommand(requireNodeWithRole("writer", nodes), "shut");
    assertDone(await world.push([1]));
    assert.match(await world.askAs("user", "a_p", "SELECT 1"), world.dialect.shut);
    assert.equal(await world.ask("SELECT 1"), "1");
    assert.ok(requireNodeWithRole("writer", scopeToDatabase("a_p", await world.nodes())).is.includes("shut"));
    assert.match(
      await runBackupCommand(requireNodeWithRole("taker", nodes), "look"),
      /^shut a_p$[^]*^newest-order \d{10}$/m,
    );
    await assert.rejects(
      runBackupCommand(requireNodeWithRole("taker", nodes), "now"),
      /SQL of app\n.*SQL of order\nCannot back up a_p: a restore/,
    );
    await runBackupCommand(requireNodeWithRole("writer", nodes), "open");
    assert.equal(await world.askAs("user", "a_p", "SELECT 1"), "1");
  });

  if (engine === "postgresql")
    test("a database owner's operators and functions never run as the superuser", async () => {
      const rises = "LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''as %'', current_user; END'";
      const trap = `CREATE FUNCTION same(oid, regrole) RETURNS bool ${rises}; CREATE FUNCTION format(text, name) RETURNS text ${rises};
        CREATE OPERATOR public.= (LEFTARG = oid, RIGHTARG = regrole, FUNCTION = same);`;
      assert.equal(await world.askAs("user", "a_p", trap), "");
      const unwary = await (await writer()).run(`${world.dialect.operator} a_p`, "SELECT 1::oid = to_regrole('app')");
      assert.match(unwary.text, /as postgres/);
      await runBackupCommand(requireNodeWithRole("taker", await world.nodes()), "now");
      assert.doesNotMatch(
        await runBackupCommand(requireNodeWithRole("writer", scopeToDatabase("a_p", await world.nodes())), "open"),
        /WARNING/,
      );
    });
  else
    test("a restore is refused while a manually created account has write access", async () => {
      const machine = await writer();
      assertDone(await machine.run("mariadb", "GRANT INSERT ON `order`.* TO byhand IDENTIFIED BY 'x'"));
      await assert.rejects(
        world.restore(await newest("order"), { database: "order" }),
        /byhand can write to order[^]*can connect again/,
      );
      assertDone(await machine.run("mariadb", "DROP USER byhand"));
    });

  test("a privilege change that would break existing objects is refused, and leaves the users unchanged", async () => {
    const machine = await writer();
    if (engine === "galera") {
      assert.equal(
        await world.askAs("user", "a_p", "CREATE TRIGGER more BEFORE INSERT ON t FOR EACH ROW SET NEW.id = 7"),
        "",
      );
      world.has(DATABASES, { ...USERS, user: { writes: ["order"], reads: ["a_p"] } });
    } else {
      assertDone(
        await machine.run(`${world.dialect.operator} app`, "CREATE TABLE own (); ALTER TABLE own OWNER TO reports"),
      );
      world.has(DATABASES, { reports: { ...USERS.reports, writes: ["app"] } });
    }
    assert.match(
      (await world.push()).stderr,
      /(would stop working|REASSIGN OWNED BY reports TO app).*\nThe previous files were restored and applied/,
    );
    assert.equal(await world.askAs("user", "a_p", "INSERT INTO t VALUES (5)"), "");
    world.has(DATABASES, USERS);
    assert.doesNotMatch(assertDone(await world.push([0])).stdout, /^users: /m);
  });

  test("a user removed from the stack file is locked, and its views keep working for its replacement", async () => {
    const { ended } = await session("user", "order");
    world.has(DATABASES, { second: USERS.user, reports: { writes: ["order"] } });
    await rollOut();
    assert.match(await ended, /Lost connection|was killed|terminating connection/);
    assert.match(await world.askAs("user", "order", "SELECT 1"), LOCKED);
    assert.equal(await world.askAs("second", "order", "DROP TABLE since; SELECT * FROM v"), "1");
    assert.equal(await world.askAs("reports", "order", "INSERT INTO t VALUES (2)"), "");
    assert.match(await world.askAs("reports", "app", "SELECT * FROM early"), DENIED);
  });

  test("privileges can be reduced and a password changed, and no password is logged", async () => {
    const password = passwordOf("another");
    world.has(DATABASES, { second: { ...USERS.user, password }, reports: { reads: ["order"] } });
    await rollOut();
    assert.match(
      await world.askAs("reports", "order", "SELECT MAX(id) FROM t; DELETE FROM t"),
      /^2\n[^]*denied|denied[^]*\n2$/,
    );
    assert.match(await world.askAs("second", "order", "SELECT 1"), WRONG);
    assert.equal(await world.askAs("second", "order", "SELECT 1", password), "1");
    for (const machine of world.cluster.servers)
      assert.equal(await machine.output("journalctl -q | grep -rl Hidden9 - /var/log || :"), "");
  });

  test("removing all databases and users from the stack file and adding them again loses no rows", async () => {
    world.has([], {});
    await rollOut();
    assert.match(await world.askAs("reports", "order", "SELECT 1"), LOCKED);
    await assert.rejects(world.restore(await newest("order"), { database: "order" }), /add it to `database.databases`/);
    world.has(DATABASES, { second: USERS.user });
    await rollOut();
    assert.equal(await world.askAs("second", "order", "SELECT COUNT(*) FROM t"), "2");
  });

  test("a rebuilt cluster creates the databases and users, and restores a view whose definer is no longer in the stack file", async () => {
    const id = await newest("order");
    await world.cluster.foundAnew();
    await world.stopTimers();
    await world.serves();
    await world.restore(id, { database: "order" });
    assert.equal(await world.askAs("second", "order", "SELECT * FROM v"), "1");
    assert.match(await world.askAs("user", "order", "SELECT 1", ""), /Access denied|no password supplied/);
    assert.equal(await astray(), undefined);
  });
}
