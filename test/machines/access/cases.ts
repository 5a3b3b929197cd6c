import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { quoteForShell } from "../../../core/base/shell.ts";
import { requireNodeWithRole, runBackupCommand } from "../../../commands/backup/nodes.ts";
import type { StartedProcess } from "../../support/startProcess.ts";
import { parseBackupId, passwordOf } from "../backups/backupSite.ts";
import { assertDone } from "../harness/databases.ts";
import type { Machine } from "../harness/machine.ts";
import { Site } from "../harness/site.ts";
import { SOURCES } from "../imports/sources.ts";
import { ACCESS_FIXTURES } from "./fixtures.ts";
import { OperatorSite } from "./operatorSite.ts";

const [EXPORT, IMPORT, SQL] = ["export", "import --replace --yes", "sql"].map(
  (words) => `ha-cluster ${words} --stack dev --config-file "$PWD/../Pulumi.dev.yaml"`,
) as [string, string, string];

/** Runs the real `export` and `sql` against three nodes. The stack has no backups until the last tests. */
export function accessCases(engine: string): void {
  const fixture = ACCESS_FIXTURES[engine]!;
  const { endMarker, start: startPlainServer } = SOURCES[engine]!;
  // The engines share the code that ends an export and opens a terminal, so one of them tests it.
  const testSharedCode = (title: string, run: () => Promise<void>): void => {
    if (engine === "galera") test(title, run);
  };
  let site: Site;
  let operator: OperatorSite;
  let rows: string;

  const output = async (commandLine: string, input?: string) =>
    assertDone(await operator.shell(commandLine, input)).stdout.trim();
  const runScript = (statements: string, options = "") =>
    output(`${SQL} ${options} -- ${fixture.bareOutput}`, statements);
  const queryPlainServer = async (statements: string) =>
    assertDone(await operator.backupHost.run(fixture.plainClient, statements)).stdout.trim();
  const queryCopy = (statements: string) => operator.queryAs("author", "staging", statements);
  const findNode = async (role: "writer" | "taker") => requireNodeWithRole(role, (await operator.findTarget()).nodes);

  function setTls(tls: string): void {
    operator.cluster.keys = { ...operator.cluster.keys, tls };
  }

  async function loadIntoPlainServer(file: string): Promise<void> {
    await operator.backupHost.output(fixture.resetPlainDatabase);
    await operator.backupHost.output(`gzip -dcf /dumps/${file} | (${fixture.plainClient})`);
  }

  async function assertFails(commandLine: string, message: RegExp, input?: string): Promise<void> {
    const { code, stderr } = await operator.shell(commandLine, input);
    assert.match(stderr, message);
    assert.notEqual(code, 0);
  }

  /** Starts an export, and runs `action` while the server holds the dump up after its first MiB. */
  async function stallExport(args: string, action: (run: StartedProcess) => Promise<void>): Promise<StartedProcess> {
    const server = operator.machine(await findNode("taker"));
    const wrapper = `#!/bin/sh\n{ head -c 1M; touch /run/stalled; while [ -e /run/stalled ]; do sleep 0.2; done; cat; } | /usr/bin/gzip "$@"`;
    assertDone(await server.run("cat >/usr/sbin/gzip && chmod +x /usr/sbin/gzip", wrapper));
    const started = operator.start(`exec ${EXPORT} ${args}`);
    try {
      await waitForSuccess("the dump to stall", server, "test -e /run/stalled");
      await action(started);
    } finally {
      await server.output("rm -f /run/stalled /usr/sbin/gzip");
    }
    return started;
  }

  function waitForSuccess(what: string, server: Machine, command: string): Promise<unknown> {
    return until(
      what,
      () => server.run(command),
      ({ code }) => code === 0,
      { seconds: 90, intervalMs: 500 },
    );
  }

  before(async () => {
    site = Site.open();
    operator = new OperatorSite(site, engine);
    operator.configureUsers(["staging"], { author: { writes: ["staging"] }, reports: { reads: ["app"] } });
    setTls("used");
    await operator.build();
    await operator.backupHost.output(startPlainServer);
    assert.equal(await operator.query(`${operator.dialect.schema}\n${fixture.schema}`), "");
    rows = await operator.query(operator.dialect.selectAll);
    assert.match(rows, /Zoë 🙂/);
  });
  after(() => site.close());

  test("a dump is private, comes from a replica, and loads into a plain server", async () => {
    const { stderr } = assertDone(await operator.shell(`umask 0 && ${EXPORT} app.sql`));
    const replica = operator.cluster.servers.indexOf(operator.machine(await findNode("taker")));
    assert.notEqual(replica, await operator.cluster.waitForWriter());
    assert.match(stderr, new RegExp(`from ${operator.getNode(replica).hostname}`));
    if (engine === "galera") assert.match(stderr, /^WARNING: .* invalid views: broken$/m);
    assert.equal(await output("stat -c '%a %n' *"), "600 app.sql");
    assert.equal(await output(`grep -ac -- '^${endMarker}' app.sql`), "1");
    await loadIntoPlainServer("app.sql");
    assert.equal(await queryPlainServer(operator.dialect.selectAll), rows);
    assert.equal(await queryPlainServer(fixture.usage[0]), fixture.usage[1]);
  });

  test("`import` loads a compressed dump into a database with another name", async () => {
    const printed = await output(
      `${EXPORT} app.sql.gz && gzip -t app.sql.gz && ${IMPORT} --database staging app.sql.gz`,
    );
    assert.doesNotMatch(printed, /locale|skipped|--routines/);
    assert.equal(await queryCopy(operator.dialect.selectAll), rows);
    assert.equal(await queryCopy(fixture.usage[0]), fixture.usage[1]);
  });

  test("--table selects tables by their literal names", async () => {
    const { stderr } = assertDone(await operator.shell(`${EXPORT} ${fixture.tables} - >tables.sql`));
    assert.doesNotMatch(stderr, /already has/);
    const expected = await operator.query(fixture.tableRows);
    await loadIntoPlainServer("tables.sql");
    assert.equal(await queryPlainServer(fixture.tableRows), expected);
    await output(`${IMPORT} --database staging tables.sql`);
    assert.equal(await queryCopy(fixture.tableRows), expected);
    assert.match(await queryCopy("SELECT * FROM orders"), /orders.* (does not|doesn't) exist/);
  });

  if (engine === "postgresql") {
    test("--table names the objects that its tables need", async () => {
      const { stderr } = assertDone(await operator.shell(`${EXPORT} --table 'line items' --table computed - | wc`));
      assert.match(stderr, /^WARNING: .* already has function public.quadrupled\(integer\), table public.orders$/m);
    });

    test("a copy keeps the locale, and only --writer exports an unlogged table", async () => {
      await operator.import(
        `CREATE DATABASE shop LOCALE_PROVIDER = icu ICU_LOCALE = 'sv';
CREATE UNLOGGED TABLE names (name TEXT); INSERT INTO names VALUES ('Zoe'), ('apple');\n${endMarker}\n`,
        {},
        "staging",
      );
      const { stderr } = assertDone(await operator.shell(`${EXPORT} --database staging names.sql`));
      assert.match(stderr, /^WARNING: table names is not replicated/m);
      await output(`${EXPORT} --database staging --writer names.sql && ${IMPORT} --database staging names.sql`);
      assert.equal(await queryCopy("SELECT * FROM names ORDER BY 1"), "apple\nZoe");
    });
  }

  test("a failed export keeps the previous file", async () => {
    await output("rm * && echo previous >kept.sql");
    await assertFails(`${EXPORT} kept.sql --table Orders`, /Orders[^]*kept.sql was not written/);
    await assertFails(`${EXPORT} kept.sql --database missing`, /Database missing does not exist/);
    await assertFails(`${EXPORT} kept.sql --from 0123abcd`, /no backups/);
    assert.equal(await output("grep -r ."), "kept.sql:previous");
  });

  test("writes go on during a stalled export, which does not see them", async () => {
    // This table is dumped last.
    assert.equal(
      await operator.query(
        "CREATE TABLE zebras (name VARCHAR(20) PRIMARY KEY); INSERT INTO zebras VALUES ('early zebra')",
      ),
      "",
    );
    const stalled = await stallExport("app.sql", async () =>
      assert.equal(await operator.query("INSERT INTO zebras VALUES ('late zebra')"), ""),
    );
    await stalled.ends("ok");
    assert.equal(await output("grep -aoE '(early|late) zebra' app.sql"), "early zebra");
  });

  testSharedCode("output that a restore has overtaken lacks the closing comment", async () => {
    const writer = await findNode("writer");
    const stalled = await stallExport("- >app.sql", async () => {
      await runBackupCommand(writer, "shut");
      await until(
        "the lockout to replicate",
        () => findNode("taker"),
        ({ flags }) => flags.includes("shut"),
        { seconds: 60 },
      );
    });
    const printed = await stalled.ends("failed").finally(() => runBackupCommand(writer, "open"));
    assert.match(printed, /a restore or import is running[^]*output is incomplete/);
    assert.equal(await output(`grep -aoE -- 'twice|^${endMarker}' app.sql | uniq`), "twice");
  });

  testSharedCode("Ctrl-C and a closed pipe end the dump on the server, and leave no file", async () => {
    await output("rm *");
    await stallExport("app.sql", async (started) => {
      assert.match(await output("stat -c '%a %n' *"), /^600 app\.sql\.\w+\.partial$/);
      started.signal("SIGINT");
      assert.match(await started.ends("failed"), /interrupted/);
    });
    assert.equal(await output("ls"), "");
    await assertFails(`${EXPORT} - | head -n 1`, /output is incomplete/);
    const hasEnded = `! pgrep -x ${operator.dialect.dumpProcess} && ! ls -d /run/ha-cluster-export.*`;
    await waitForSuccess("the dumps to end", operator.machine(await findNode("taker")), hasEnded);
  });

  test("`sql` runs a script on the writer, as the account that the options select", async () => {
    const writer = operator.cluster.address(await operator.cluster.waitForWriter());
    const script = `${fixture.currentUser}\n${fixture.serverAddress}\nCREATE TABLE notes (note VARCHAR(9) PRIMARY KEY); INSERT INTO notes VALUES ('Zoë 🙂');`;
    assert.equal(await runScript(script), `app\n${writer}`);
    assert.equal(
      await operator.query("SELECT note, char_length(note) FROM notes"),
      engine === "galera" ? "Zoë 🙂\t5" : "Zoë 🙂|5",
    );
    assert.equal(await runScript(fixture.currentUser, "--admin"), fixture.superuser);
    assert.match(await runScript(fixture.currentUser, "--database staging"), /^(author|staging_owner)$/);
    await assertFails(`${SQL} --user reports`, /denied/, "DELETE FROM notes;");
    await assertFails(`${SQL} --user nobody`, /User nobody is not in `database.users`/);
    await assertFails(SQL, /missing/, "SELECT * FROM missing;\nDELETE FROM notes;");
    assert.equal(await operator.query("SELECT COUNT(*) FROM notes"), "1");
  });

  test("a script that is cut off does not run its unfinished statement", async () => {
    const writer = operator.machine(await findNode("writer"));
    // Random comments push the unfinished statement through the buffers of gzip.
    const script = `echo "INSERT INTO notes VALUES ('started');"; echo 'DELETE FROM notes'; head -c 2M /dev/urandom | base64 | sed 's/^/-- /'; echo sent >&2; cat`;
    const session = operator.start(`{ ${script}; } | ${SQL}`);
    await session.waitFor(/sent/);
    await until(
      "the script to start",
      () => operator.query("SELECT COUNT(*) FROM notes"),
      (count) => count === "2",
      { seconds: 60 },
    );
    session.signal("SIGINT");
    await session.ends("failed");
    await waitForSuccess("the client to end", writer, "! pgrep -f -- '--d(atabase|bname).app'");
    assert.equal(await operator.query("SELECT COUNT(*) FROM notes"), "2");
  });

  testSharedCode("`sql` is interactive on a terminal, and survives an error", async () => {
    const typed = "SELECT * FROM missing;\nSELECT 6 * 7 AS answer;\n\\q\n";
    const waitForPrompt = "for _ in {1..450}; do grep -qsE 'app(\\]|=)>' screen && break; sleep 0.2; done";
    const screen = await output(
      `TERM=xterm timeout 90 script -qefc 'stty rows 50 cols 120; ${SQL}' screen < <(${waitForPrompt}; printf %s ${quoteForShell(typed)})`,
    );
    assert.match(screen, /ERROR[^]*answer[^]* 42\b/);
  });

  test("the tunnel needs a password, listens only on loopback, and avoids a dead load balancer", async (t) => {
    await operator.saveState(true);
    const tunnel = operator.start(`exec ${SQL} --tunnel`);
    t.after(() => tunnel.signal("SIGKILL"));
    await tunnel.waitFor(/Cannot connect to \S+-lb-dc1[^]*Press Ctrl-C/);
    const logIn = (user: string, password: string) =>
      operator.backupHost.run(fixture.tunnelClient(user, password), "SELECT COUNT(*) FROM notes;");
    assert.equal(assertDone(await logIn("reports", passwordOf("reports"))).stdout, "2\n");
    for (const user of ["reports", fixture.superuser])
      for (const password of ["", "wrong"]) assert.match((await logIn(user, password)).stderr, fixture.loginError);
    const listListeners = () => output(`ss -Hltn 'sport = ${fixture.tunnelPort}' | awk '{ print $4 }'`);
    assert.equal(await listListeners(), `127.0.0.1:${fixture.tunnelPort}`);
    await assertFails(`${SQL} --tunnel`, /already in use[^]*--port/);
    tunnel.signal("SIGTERM");
    await tunnel.ends("failed");
    assert.equal(await listListeners(), "");
    await operator.saveState();
  });

  test("export and import move 512 MiB with equal checksums in 320 MiB of memory", async () => {
    assert.equal(await operator.query(fixture.createBigTable), "");
    assert.notEqual((await operator.shellWithMemoryLimit(320, "head -c 512M /dev/zero | tail | wc -c")).code, 0);
    const commands = `${EXPORT} --table big - | gzip -1 >big.sql.gz && ${IMPORT} --database staging big.sql.gz`;
    assertDone(await operator.shellWithMemoryLimit(320, commands));
    const checksum = await operator.query(fixture.bigChecksum);
    assert.match(checksum, /^8192\b/);
    assert.equal(await queryCopy(fixture.bigChecksum), checksum);
    assert.equal((await operator.query("DROP TABLE big")) + (await queryCopy("DROP TABLE big")), "");
  });

  test("both commands and the tunnel work when the database requires TLS", async (t) => {
    setTls("required");
    assertDone(await operator.push());
    await operator.saveState();
    assert.equal(await runScript("SELECT COUNT(*) FROM notes;"), "2");
    assert.match(await output(`${EXPORT} --table notes -`), /started/);
    const tunnel = operator.start(`exec ${SQL} --tunnel`);
    t.after(() => tunnel.signal("SIGTERM"));
    await tunnel.waitFor(/requires TLS/);
    const client = fixture.tunnelClient("reports", passwordOf("reports"));
    const logIn = (command: string) => operator.backupHost.run(command, "SELECT COUNT(*) FROM notes;");
    assert.equal(assertDone(await logIn(client)).stdout, "2\n");
    const withoutTls = await logIn(engine === "galera" ? `${client} --skip-ssl` : `PGSSLMODE=disable ${client}`);
    assert.match(withoutTls.stderr, /insecure transport|Access denied|no encryption/);
  });

  for (const method of ["dump", "physical"])
    test(`--from exports the data of a ${method} backup`, async () => {
      // The MariaDB client of `operator.query` has TLS turned off.
      setTls("used");
      await operator.configureBackup({ method, logDays: 0 });
      assertDone(await operator.push());
      await operator.waitUntilServing();
      await operator.saveState();
      const id = parseBackupId(await runBackupCommand(await findNode("taker"), "now"));
      assert.equal(await operator.query("UPDATE orders SET price = price + 1"), "");
      await output(`${EXPORT} --from ${id} backup.sql.gz`);
      await loadIntoPlainServer("backup.sql.gz");
      assert.equal(await queryPlainServer(operator.dialect.selectAll), rows);
      assert.equal(await queryPlainServer(fixture.usage[0]), fixture.usage[1]);
      await output(`${EXPORT} --from ${id} ${fixture.tables} tables.sql`);
      await loadIntoPlainServer("tables.sql");
      assert.equal(await queryPlainServer(fixture.tableRows), await operator.query(fixture.tableRows));
      await assertFails(`${EXPORT} --from ${id} --database missing -`, /no database missing|not missing/);
      assert.equal(await operator.query("UPDATE orders SET price = price - 1"), "");
    });
}
