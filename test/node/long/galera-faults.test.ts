import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { localRepository } from "../../../harness/packages";
import { until } from "../../../operate/poll";
import { lostWrites } from "../../witnesses/writes";
import { ALL, faultsOf, others } from "../harness/database-faults";
import { assertDone } from "../harness/databases";
import { RenderedDatabases } from "../harness/rendered-databases";
import { Site } from "../harness/site";

let site: Site;
let cluster: RenderedDatabases;

before(async () => {
  site = Site.open();
  cluster = await new RenderedDatabases(site, "galera").found();
});
after(() => site.close());

const { on, powerOff, powerOn, cut, uncut, peersOf, common, lostBy, losesNothing } = faultsOf(() => cluster, "mariadb");
const sql = (at: number, statement: string): Promise<string> => on(at, `mariadb -N -e "${statement}"`);

losesNothing({
  ...common,
  "the writer's MariaDB is killed": { begin: (at) => on(at, "systemctl kill --kill-whom=main -s KILL mariadb") },
  "the writer is cut off from clients alone": { begin: (at) => cut(at, cluster.planned.internal), heal: uncut },
  "another node loses its power": { whom: () => Promise.resolve(0), begin: powerOff, heal: powerOn },
});

test("after all of that every node has the same rows", async () => {
  await cluster.writer();
  const rows =
    "mariadb -e 'SET wsrep_sync_wait = 1; SELECT 1 FROM mysql.db' >/dev/null && mariadb-dump --compact app | sha256sum";
  assert.equal(new Set(await Promise.all(ALL.map((at) => on(at, rows)))).size, 1);
  assert.ok(Number(await sql(0, "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = 'app'")) > 0);
});

test("each commit is flushed by the writer", async (t) => {
  const [commits, at] = [200, await cluster.writer()];
  await sql(at, "CREATE TABLE app.flushed (i INT AUTO_INCREMENT PRIMARY KEY)");
  /** The kernel's own count, which power that is cut in the lab could not show. */
  const flushes = async (): Promise<number> => {
    const trace = "strace -qq -f -y -e trace=fdatasync,fsync,pwrite64 -o /run/flushes -p $(pgrep -x mariadbd)";
    const tracer = await on(at, `${trace} >/dev/null 2>&1 & echo $!`);
    const untraced = () => on(at, "grep -l 'TracerPid:.0' /proc/$(pgrep -x mariadbd)/task/*/status || :");
    await until("strace", untraced, (said) => said === "");
    await cluster.client(
      `yes 'INSERT INTO flushed () VALUES ();' | head -n ${commits} | MYSQL_PWD=$DATABASE_PASSWORD mariadb -h $DATABASE_HOST -u app app`,
    );
    return Number(
      await on(
        at,
        `kill ${tracer}; tail -s 0.1 --pid ${tracer} -f /dev/null; grep -c 'sync(.*ib_logfile' /run/flushes || :`,
      ),
    );
  };
  const always = await flushes();
  await sql(at, "SET GLOBAL innodb_flush_log_at_trx_commit = 0");
  const off = await flushes();
  await sql(at, "SET GLOBAL innodb_flush_log_at_trx_commit = DEFAULT");
  t.diagnostic(`${commits} commits: ${always} flushes; with innodb_flush_log_at_trx_commit = 0, ${off}`);
  assert.ok(always >= commits);
  assert.ok(off < commits / 2);
});

test("all are updated in turn, and no package starts anything", async (t) => {
  await cluster.writer();
  const packages = ["mariadb-server", "galera-4"];
  const lost = await lostWrites(t, "galera", cluster.client, async () => {
    for (const machine of cluster.servers) {
      await machine.output(localRepository(packages.map((name) => ({ package: name, suffix: "+next" }))));
      const cursor = await machine.output("journalctl -q -n 0 --show-cursor | sed 's/.* //'");
      assert.match(assertDone(await machine.patch("database", "run", "never")).stdout, /updated[^]*serves again/);
      assert.equal(await machine.output(`dpkg-query -W ${packages.join(" ")} | grep -c +next`), "2");
      assert.equal(
        await machine.output(`journalctl -q -o cat --after-cursor '${cursor}' | grep -c '^Starting mariadb'`),
        "1",
      );
    }
  });
  assert.equal(lost, 0);
});

test("the writer's disk fills", async (t) => {
  const at = await cluster.writer();
  const data = "/var/lib/mysql";
  await on(
    at,
    `/opt/ha-cluster/farewell.sh database && cp -a ${data} /var/tmp/data
mount -t tmpfs -o size=1g,mode=755,uid=$(id -u mysql) none ${data} && cp -a /var/tmp/data/. ${data}`,
  );
  assertDone(await cluster.push(at));
  await sql(at, "CREATE TABLE app.large (i INT AUTO_INCREMENT PRIMARY KEY, words TEXT)");
  const lost = await lostBy(t, {
    begin: async () => {
      await on(at, `cat /dev/zero >${data}/filler || :`);
      const full = async (): Promise<string> => {
        // Written elsewhere: the writer itself would refuse it, and go on.
        await sql(others(at)[0]!, "INSERT INTO app.large (words) VALUES (REPEAT('x', 60000))").catch(String);
        return on(at, "journalctl -q -o cat -u mariadb --since -20s | grep -i 'is full\\|disk space' || :");
      };
      await until("it to need room", full, Boolean, { seconds: 90 });
      await cluster.writer(others(at));
    },
    heal: async () => {
      await on(at, `rm ${data}/filler`);
      assertDone(await cluster.push(at));
    },
  });
  assert.equal(lost, 0);
  await cluster.foundAnew();
});

test("known-bad: a writer that goes on without a majority loses writes, and they are counted", async (t) => {
  const writer = await cluster.writer();
  await sql(writer, "SET GLOBAL wsrep_provider_options = 'pc.ignore_quorum=true'");
  const lost = await lostWrites(t, "galera", cluster.client, async (writes) => {
    await cut(writer, ...peersOf(writer));
    await writes();
    powerOff(writer);
  });
  assert.ok(lost > 0);
});
