import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { PhpSessionSite } from "./harness/PhpSessionSite.ts";

const COUNT = 'echo $_SESSION["visits"] = ($_SESSION["visits"] ?? 0) + 1;';
const STRICT = 'ini_set("session.use_strict_mode", 1);';
const CONNECT = `$db = new PDO((getenv("DATABASE_ENGINE") ? "pgsql" : "mysql") . ":dbname=app;host=198.51.100.200",
  getenv("DATABASE_USER"), getenv("DATABASE_PASSWORD"),
  getenv("DATABASE_ENGINE") ? [] : [PDO::MYSQL_ATTR_SSL_CA => getenv("DATABASE_CA_FILE")]);`;

const SCRIPTS = {
  "index.php": 'echo "home";',
  "count.php": `session_start(); ${COUNT}`,
  "slow.php": `session_start(); usleep(100000); ${COUNT}`,
  "peek.php": 'session_start(["read_and_close" => true]); echo $_SESSION["visits"] ?? "none";',
  "strict.php": `${STRICT} session_start(); echo session_id();`,
  "login.php": `${STRICT} session_start(); session_regenerate_id(true); session_create_id(); ${COUNT}`,
  "logout.php": "session_start(); session_destroy();",
  "brief.php": `session_start(["gc_maxlifetime" => 3]); ${COUNT}`,
  "path.php": `session_save_path(__DIR__ . "/missing"); session_start(); ${COUNT}`,
  "binary.php": `session_start(); $bytes = str_repeat(implode(array_map("chr", range(0, 255))), 4000);
    echo ($_SESSION["bytes"] ?? "") === $bytes ? "intact" : "new"; $_SESSION["bytes"] = $bytes;`,
  "destructor.php": `session_start(); $late = new class { function __destruct() { ${COUNT} } };`,
  "crash.php": 'session_start(); ini_set("memory_limit", "8M"); for ($list = []; ; ) $list = [$list];',
  "rollback.php": `${CONNECT} $db->beginTransaction(); session_start(); ${COUNT} session_write_close(); $db->rollBack();`,
  "sql.php": `${CONNECT} $rows = $db->query($_GET["sql"]); echo $rows->columnCount() ? $rows->fetchColumn() : "";`,
  // Holds its session until the test creates a file.
  "held.php": `session_start(); syslog(LOG_INFO, "holding " . session_id());
    while (!file_exists("/run/" . session_id())) usleep(50000); ${COUNT}`,
  "own.php": `${STRICT} restore_error_handler(); $yes = fn () => true;
    session_set_save_handler($yes, $yes, fn () => "visits|i:7;", function () { echo " written"; return true; }, $yes, $yes);
    session_start(); session_create_id() or die(); echo session_id(), " ", $_SESSION["visits"]; session_write_close();`,
  "wrapper.php": `session_set_save_handler(new SessionHandler()); session_start(); ${COUNT}`,
  "waf.php": '$firewall = "checked ";',
  "shop/count.php": `echo $firewall; ${COUNT}`,
  "auto.php": `echo $firewall; ${COUNT}`,
};

const RELEASE = {
  ...Object.fromEntries(
    Object.entries(SCRIPTS).map(([name, code]) => [
      name,
      `<?php set_error_handler(fn ($level, $text) => throw new ErrorException($text)); ${code}`,
    ]),
  ),
  "shop/.user.ini": `auto_prepend_file = '/srv/app/current/waf.php'\nsession.auto_start = On\nopen_basedir = "/srv/app"`,
};

for (const engine of ["galera", "postgresql"])
  describe(engine, () => {
    let php: PhpSessionSite;

    const curl = (options: string) => php.database.balancer.output(`curl -sS -m 100 ${options}`);
    /** Requests a script from one server, as the visitor who has this session. */
    const visit = (server: number, script: string, id: string) =>
      curl(`-b PHPSESSID=${id} '${php.getUrl(server, `/${script}.php`)}'`);
    const query = (sql: string) => curl(`-f -G --data-urlencode 'sql=${sql}' ${php.getUrl(0, "/sql.php")}`);

    /** Requests the scripts from the two servers in turn. */
    async function alternate(id: string, ...scripts: string[]): Promise<string[]> {
      const bodies = [];
      for (const [index, script] of scripts.entries()) bodies.push(await visit(index % 2, script, id));
      return bodies;
    }

    async function hold(server: number, id: string): Promise<{ response: Promise<string> }> {
      const response = visit(server, "held", id).catch(String);
      const readLog = () => php.apps[server]!.output("journalctl -o cat -u app-php");
      await until("the request to hold its session", readLog, (log) => log.includes(`holding ${id}`));
      return { response };
    }

    before(async () => {
      php = new PhpSessionSite(engine, { tls: "required" });
      await php.boot(2, { environment: { DATABASE_HOST: "192.0.2.1", DATABASE_NAME: "other" } });
      await php.release("one", RELEASE);
    });
    after(() => php.site.close());

    test("servers share a session, even if the application has another database", async () => {
      assert.deepEqual(await alternate("a", "count", "count", "peek", "destructor", "rollback", "peek"), [
        ...["1", "2", "2", "3", "4", "4"],
      ]);
      assert.deepEqual(await alternate("b", "binary", "binary"), ["new", "intact"]);
    });

    test("concurrent requests take turns, and a fatal error releases the lock", async () => {
      const counts = await Promise.all([0, 1, 0, 1, 0, 1].map((server) => visit(server, "slow", "c")));
      assert.deepEqual(counts.sort(), ["1", "2", "3", "4", "5", "6"]);
      assert.deepEqual(await alternate("c", "crash", "count"), ["", "7"]);
    });

    test("strict mode accepts only known IDs, and a regenerated ID replaces the old one", async () => {
      const issued = await visit(0, "strict", "invented");
      assert.notEqual(issued, "invented");
      assert.deepEqual(await alternate(issued, "count", "strict"), ["1", issued]);
      const headers = await curl(`-i -b PHPSESSID=${issued} ${php.getUrl(0, "/login.php")}`);
      assert.equal(await visit(1, "count", /PHPSESSID=([^;]+)/.exec(headers)![1]!), "3");
      assert.notEqual(await visit(1, "strict", issued), issued);
    });

    test("a session expires after the site's own lifetime, and its row is deleted", async () => {
      assert.equal(await visit(0, "brief", "d"), "1");
      await until(
        "the session to expire",
        () => visit(1, "peek", "d"),
        (visits) => visits === "none",
      );
      const countExpired = () =>
        query(`SELECT count(*) FROM ha_cluster_sessions WHERE expires < ${Math.ceil(Date.now() / 1000)}`);
      assert.equal(await countExpired(), "1");
      const addSessions = () => curl(`'${php.getUrl(0, "/count.php?[1-20]")}'`).then(countExpired);
      await until("the row to be deleted", addSessions, (count) => count === "0", { seconds: 120 });
    });

    test("a session file is adopted, unless it has expired or its visitor has logged out", async () => {
      await php.apps[0]!.output(`cd /var/lib/php/sessions; for id in e f g; do
        printf 'visits|i:41;' | install -o www-data -m 600 /dev/stdin sess_$id; done; touch -d '1 hour ago' sess_f`);
      assert.deepEqual([await visit(1, "peek", "e"), ...(await alternate("e", "peek", "count"))], ["none", "41", "42"]);
      await visit(1, "logout", "g");
      assert.deepEqual([await visit(0, "peek", "f"), await visit(0, "peek", "g")], ["none", "none"]);
      assert.equal(await php.apps[0]!.output("cd /var/lib/php/sessions; echo *"), "sess_f sess_g");
    });

    test("an application's own handler and .user.ini work", async () => {
      assert.equal(await visit(0, "own", "h"), "h 7 written");
      assert.deepEqual(await alternate("h", "wrapper", "wrapper", "wrapper"), ["1", "1", "2"]);
      assert.deepEqual(await alternate("i", "shop/count", "shop/count"), ["checked 1", "checked 2"]);
    });

    test("the table is created again after it has been dropped", async () => {
      await query("DROP TABLE ha_cluster_sessions");
      assert.deepEqual(await alternate("a", "count", "count"), ["1", "2"]);
    });

    test("a login survives a second release, and each save path has its own", async () => {
      assert.deepEqual(await alternate("j", "count", "count", "path"), ["1", "2", "1"]);
      await php.release("two", RELEASE);
      assert.deepEqual(await alternate("j", "count", "path"), ["3", "2"]);
    });

    test("a login survives the power loss of the writer and of a server, each in the middle of a request", async () => {
      assert.equal(await visit(0, "count", "k"), "1");
      const { response } = await hold(0, "k");
      php.database.servers[await php.database.waitForWriter()]!.powerOff();
      await php.apps[0]!.output("touch /run/k");
      assert.equal(await response, "2");
      await until(
        "the write to reach the new writer",
        () => visit(1, "peek", "k"),
        (visits) => visits === "2",
        { seconds: 90 },
      );

      await hold(1, "k");
      php.apps[1]!.powerOff();
      assert.equal(await visit(0, "count", "k"), "3");
    });

    test("phpSettings apply, and another group in the same database has its own sessions", async () => {
      const phpSettings = {
        auto_prepend_file: "/srv/app/current/waf.php",
        open_basedir: "/srv/app",
        "session.auto_start": true,
      };
      await php.push(0, { phpSettings, ...(engine === "galera" && { readsPasswordFile: true }) }, "blog");
      assert.deepEqual([await visit(0, "auto", "k"), await visit(0, "auto", "k")], ["checked 1", "checked 2"]);
      assert.equal(await php.apps[0]!.output("find /var/lib/php/sessions -name sess_k"), "");
    });

    test("without the database, other pages work, and a session fails without losing its cookie", async () => {
      await php.push(0, {});
      await php.database.balancer.output("systemctl stop haproxy");
      assert.equal(await visit(0, "index", "k"), "home");
      const headers = await curl(`-i -b PHPSESSID=k ${php.getUrl(0, "/strict.php")}`);
      assert.match(headers, /^HTTP\/1.1 500/);
      assert.doesNotMatch(headers, /set-cookie/i);
    });
  });
