import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { requireNodeWithRole, runBackupCommand } from "../../../commands/backup/nodes.ts";
import { createPointInTimeBackup } from "../../../commands/backup/pointInTime.ts";
import { chooseBootstrapNode } from "../../../commands/restore/restorePhysical.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { waitForNextSecond } from "../../support/nextSecond.ts";
import { parseBackupId } from "../backups/backupSite.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";
import { UpgradeSite } from "./UpgradeSite.ts";

const NEW_NODE = 0;
const OLD_NODES = [1, 2];

/** What a dump reorders, computes again, or keeps outside the tables. */
const AWKWARD_SCHEMA = String.raw`
CREATE TABLE parent (a INT); CREATE TABLE child (c TEXT COLLATE "de-x-icu" UNIQUE) INHERITS (parent); ALTER TABLE parent ADD b FLOAT8;
INSERT INTO child VALUES (1, 'ä', 0.1), (2, 'CREATE ROLE "postgres";', 1e-300);
CREATE TABLE nothing (); INSERT INTO nothing DEFAULT VALUES;
CREATE MATERIALIZED VIEW moment AS SELECT now();
SELECT lo_put(lo_create(4711), 100000, 'sparse');`;

const ADMIN_SCHEMA = String.raw`
CREATE DATABASE "by hand's" TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'sv' CONNECTION LIMIT 7;
ALTER DATABASE "by hand's" SET default_transaction_read_only = on;
CREATE ROLE manual LOGIN PASSWORD 'set-by-hand'; ALTER ROLE manual SET work_mem = '9MB';`;

const SELECT_PROPERTIES = String.raw`
SELECT rolname, CASE rolname WHEN 'manual' THEN rolpassword END, rolcanlogin FROM pg_authid WHERE rolname !~ '^pg_' ORDER BY 1;
SELECT datname, datdba::regrole, datconnlimit, datlocprovider FROM pg_database ORDER BY 1;
SELECT setrole::regrole::text, setconfig FROM pg_db_role_setting WHERE setconfig::text !~ 'dataset_id' ORDER BY 1, 2;
SHOW work_mem; SHOW max_locks_per_transaction; SHOW data_checksums; SHOW fsync; SHOW shared_preload_libraries;
\c app
SELECT extname, extowner::regrole FROM pg_extension ORDER BY 1;
SELECT a, b, c FROM child ORDER BY c; SELECT md5(lo_get(4711));`;

/** An etcd that has run for some hours sends a new member a snapshot instead of its log. */
const AGE_ETCD = `. /etc/ha-cluster/postgresql; python3 -c "
import concurrent.futures, http.client, ssl
tls = ssl.create_default_context(cafile='/run/etcd-tls/ca.pem')
tls.load_cert_chain('/run/etcd-tls/node.pem')
def write(_):
    etcd = http.client.HTTPSConnection('$NODE', 2379, context=tls)
    for _ in range(650):
        etcd.request('PUT', '/v2/keys/aged?value=1'); etcd.getresponse().read()
list(concurrent.futures.ThreadPoolExecutor(16).map(write, range(16)))"`;

describe("upgrading PostgreSQL to Debian 13", () => {
  let site: Site;
  let world: UpgradeSite;
  let original: string[];
  let oldBackup: string;
  const server = (at: number) => world.cluster.servers[at]!;
  const asAdmin = async (at: number, sql: string) =>
    assertDone(await server(at).run(world.dialect.adminClient, sql)).stdout;
  const waitForVersion = (version: number) =>
    until(
      `version ${version} to serve`,
      () => world.query("SHOW server_version"),
      (found) => found.startsWith(`${version}.`),
      { seconds: 60 },
    );
  const readEverything = async (serving: number[]) => [
    await asAdmin(await world.cluster.waitForWriter(serving), SELECT_PROPERTIES),
    await world.query(world.dialect.selectAll),
    await world.queryAs("author", "blog", "SELECT current_user"),
  ];
  const takeBackup = async () => runBackupCommand(requireNodeWithRole("taker", await world.nodes()), "now");
  const decommission = (at: number) => server(at).run("/opt/ha-cluster/farewell.sh database");

  async function reboot(indexes: number[]): Promise<void> {
    for (const at of indexes) server(at).powerOff();
    await Promise.all(indexes.map((at) => server(at).powerOn()));
    for (const at of indexes) {
      const check = `cd /run/etcd-tls && curl -fs -m 2 --cacert ca.pem --cert node.pem https://${world.cluster.address(at)}:2379/health`;
      await until(
        "etcd's quorum",
        () => server(at).run(check),
        ({ code }) => code === 0,
        { seconds: 60 },
      );
    }
    await world.stopTimers();
  }

  before(async () => {
    site = Site.open({ image: "debian-12" });
    world = new UpgradeSite(site);
    world.cluster.keys = {
      extensions: ["pg_stat_statements"],
      settings: { work_mem: "7MB", max_locks_per_transaction: 100 },
    };
    world.configureUsers(["blog"], { author: { writes: ["blog"] } });
    await world.build();
    await world.configureBackup({ logDays: 1 });
    assertDone(await world.push());
    await world.waitUntilServing();
    assert.equal(await world.query(world.dialect.schema), "");
    oldBackup = parseBackupId(await takeBackup());
    assert.equal(await world.query(AWKWARD_SCHEMA), "");
    await asAdmin(await world.cluster.waitForWriter(), ADMIN_SCHEMA);
    await server(0).output(AGE_ETCD);
    original = await readEverything([0, 1, 2]);
    assert.match(original[0]!, /^7MB\n100\n[^]*pgcrypto\|app/m);
  });
  after(() => site.close());

  test("the first new server stays out of Patroni, and no second server may then leave", async (t) => {
    await assert.rejects(world.upgrade(), /All database servers run version 15/);
    const lost = await countLostWrites(t, "postgresql", world.cluster.runAsClient, async () => {
      assert.match(await world.recreate(NEW_NODE, "debian-13"), /stays stopped/);
    });
    assert.equal(lost, 0);
    await world.cluster.waitForWriter();
    for (const at of OLD_NODES) assert.match((await decommission(at)).stderr, /during an upgrade/);
    const adapt = `HERE=/opt/ha-cluster; . $HERE/postgresql-versions.sh; echo postgresql-15-postgis-3 | pg_adapt_package_names`;
    assert.equal(await server(NEW_NODE).output(adapt), "postgresql-17-postgis-3");
  });

  test("a schema that cannot be loaded stops the test load; without one, the old version restarts", async () => {
    await world.query(`CREATE FUNCTION tripled(n INT) RETURNS INT IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN doubled(n) + n; END';
      CREATE INDEX broken ON child (tripled(a))`);
    await assert.rejects(world.upgrade({ skipTestLoad: false }), /doubled[^]*tripled[^]*Nothing was changed/);
    await assert.rejects(world.upgrade(), /tripled[^]*The old version runs again/);
    await waitForVersion(15);
    assert.equal(await world.query("DROP INDEX broken"), "");
  });

  test("a copy whose rows differ is refused", async () => {
    await world.query(`
      CREATE FUNCTION tamper() RETURNS INT LANGUAGE sql AS 'SELECT nextval(''public.orders_id_seq'')::int';
      CREATE FUNCTION is_fine() RETURNS BOOL LANGUAGE sql AS 'SELECT current_setting(''server_version'') < ''16'' OR public.tamper() > 0';
      CREATE MATERIALIZED VIEW tampering AS SELECT is_fine()`);
    await assert.rejects(world.upgrade(), /differs from the original[^]*orders_id_seq[^]*The old version runs again/);
    await waitForVersion(15);
    assert.equal(await world.query("DROP MATERIALIZED VIEW tampering"), "");
  });

  test("a run that is killed after the load can go back, also after a power failure, and loses no write", async (t) => {
    const lost = await countLostWrites(t, "postgresql", world.cluster.runAsClient, async () => {
      await world.killBefore("start", () => world.upgrade());
      assert.notEqual(await world.query("SELECT 1"), "1");
      assert.match((await decommission(OLD_NODES[0]!)).stderr, /an upgrade has paused the database/);
      await reboot([0, 1, 2]);
      assert.doesNotMatch(await world.rollBack(), /LOSES/);
    });
    assert.equal(lost, 0);
    await waitForVersion(15);
    assert.deepEqual(await readEverything([0, 1, 2]), original);
  });

  test("going back without the old standby accepts writes", async () => {
    const standby = 3 - (await world.cluster.waitForWriter(OLD_NODES));
    await world.killBefore("start", () => world.upgrade());
    world.unreachable = [world.databaseServers[standby]!.name];
    await world.rollBack();
    world.unreachable = [];
    await waitForVersion(15);
    assert.equal(await world.query("CREATE TABLE alone (); DROP TABLE alone"), "");
    await world.rollBack();
    await world.cluster.waitForWriter(OLD_NODES);
  });

  test("a run that is killed after the load resumes with that copy, and loses no write", async (t) => {
    const lost = await countLostWrites(t, "postgresql", world.cluster.runAsClient, async () => {
      await world.killBefore("start", () => world.upgrade({ skipTestLoad: false }));
      assert.match(await world.upgrade(), /earlier copy is still current[^]*backup \w+: taken/);
    });
    assert.equal(lost, 0);
    await waitForVersion(17);
    assert.deepEqual(await readEverything([0, 1, 2]), original);
  });

  test("the old servers stay stopped through a reboot, a push and a manual start, and nothing may erase them", async () => {
    await reboot([OLD_NODES[0]!]);
    world.cluster.keys = { ...world.cluster.keys, leaderTtl: 30 };
    assertDone(await world.push());
    for (const at of OLD_NODES) {
      assert.notEqual((await server(at).run("systemctl start patroni")).code, 0);
      await server(at).output("systemctl stop patroni; ! pgrep -x postgres");
    }
    assert.match((await decommission(NEW_NODE)).stderr, /during an upgrade/);
    const nodes = await world.queryNodes();
    assert.throws(() => chooseBootstrapNode(nodes, true), /stopped for an upgrade/);
  });

  test("going back after a write needs --discard, and continues after an interruption", async () => {
    assert.equal(await world.query("CREATE TABLE only_on_17 ()"), "");
    await assert.rejects(world.rollBack(), /LOSES EVERY WRITE .* since 20\d\d-[^]*Nothing was changed/);
    world.unreachable = [server(NEW_NODE).name];
    await assert.rejects(world.rollBack({ discard: true }), /may still accept writes/);
    world.unreachable = [];
    await world.killBefore("resume", () => world.rollBack({ discard: true }));
    await assert.rejects(world.upgrade(), /no longer has its data/);
    assert.match(await world.rollBack({ discard: true }), /backup \w+: taken/);
    await waitForVersion(15);
    assert.equal(await world.query("SELECT to_regclass('only_on_17') IS NULL"), "t");
    assert.deepEqual(await readEverything([0, 1, 2]), original);
  });

  test("a whole upgrade loses no write, and ends with three healthy servers", async (t) => {
    const lost = await countLostWrites(t, "postgresql", world.cluster.runAsClient, async (writes) => {
      t.diagnostic(await world.upgrade());
      await writes();
      await world.recreate(OLD_NODES[0]!, "debian-13");
      await assert.rejects(world.rollBack({ discard: true }), /already run the new version/);
      await world.recreate(OLD_NODES[1]!, "debian-13");
      await world.cluster.waitForWriter();
      await reboot([NEW_NODE]);
    });
    assert.equal(lost, 0);
    assert.deepEqual(await readEverything([0, 1, 2]), original);
    for (const at of [0, 1, 2]) {
      const { problems, drift } = await world.cluster.readStatus(at);
      assert.deepEqual([problems, drift], [[], []]);
    }
  });

  test("a dump of the old version restores, and point-in-time recovery works on the new one", async () => {
    assert.equal(new Set((await world.snapshots()).map(({ data }) => data)).size, 1);
    await world.query("DROP TABLE none");
    await world.restore(oldBackup);
    assert.equal(await world.query(world.dialect.selectAll), original[1]);
    await takeBackup();
    await world.query("CREATE TABLE later AS SELECT 17");
    const second = await waitForNextSecond();
    await world.query("DROP TABLE later");
    await world.restore(await createPointInTimeBackup(await world.nodes(), second, undefined, () => undefined));
    assert.equal(await world.query("TABLE later"), "17");
  });
});
