import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { ALL_NODES, otherNodes } from "./database-faults.ts";
import { assertDone } from "./databases.ts";
import { TestDatabaseCluster } from "./rendered-databases.ts";
import { Site } from "./site.ts";
import { sqlCommand, SqlSession } from "./sql-sessions.ts";

/** What the full-disk tests need to know about a database engine. */
export interface FullDiskDialect {
  engine: string;
  /** The folders that share the small disk. */
  folders: string[];
  /** A shell command that prints the process IDs of the daemons. */
  listDaemons: string;
  /** A shell command that runs the SQL on its standard input as the superuser, in the application's database. */
  superuser: string;
  /** SQL that adds this many rows of 1 kB to the table `big`. */
  insertRows: (count: number) => string;
  /** A query that needs gigabytes of temporary files. */
  hugeSort: string;
  /** SQL with which a session asks for write access. */
  override: string;
  refusal: RegExp;
  /** A query for the MiB that `big` takes. Only for an engine that reclaims the space of a rolled-back statement. */
  tableSize?: string;
}

const DISK = "/mnt/disk";
const DEFAULT_RESERVE_MIB = 768;
const POLLING = { seconds: 90, intervalMs: 500 };

/** Fills the disks of a cluster in several ways. A tmpfs stands in for each disk, and fills faster than a real one. */
export function testFullDisks({ engine, folders, listDaemons, superuser, ...sql }: FullDiskDialect): void {
  let site: Site;
  let cluster: TestDatabaseCluster;
  let daemons: string[];

  const on = (at: number, script: string): Promise<string> => cluster.servers[at]!.output(script);
  const onAll = (script: string): Promise<string[]> => Promise.all(ALL_NODES.map((at) => on(at, script)));
  const query = (text: string): Promise<string> =>
    cluster.runAsClient(`echo "${text}" | ${sqlCommand(cluster)} 2>&1 || :`);
  const write = (): Promise<string> => query("INSERT INTO small VALUES (DEFAULT)");
  const readProblem = "cat /run/ha-cluster-reserve/problem";
  const waitForRefusal = () => until("writes to be refused", write, (said) => sql.refusal.test(said), POLLING);
  const waitForWrites = () => until("writes to resume", write, (said) => said === "", POLLING);

  /** A script that resizes the disk, so that this much is left above the reserve. A quarter of the reserve is in use. */
  const leave = (mebibytes: number): string =>
    `mount -o remount,size=$(($(df -m --output=used ${DISK} | tail -n 1) + ${(DEFAULT_RESERVE_MIB * 3) / 4 + mebibytes}))m ${DISK}`;

  async function growDisks(): Promise<void> {
    await onAll(leave(4000));
    await waitForWrites();
    await until(
      "the problem to clear",
      () => onAll(readProblem),
      (said) => said.join("") === "",
      POLLING,
    );
  }

  async function assertSurvived(): Promise<number> {
    assert.deepEqual(await onAll(listDaemons), daemons);
    assert.match(await query("SELECT count(*) FROM small"), /^\d+$/);
    return cluster.waitForWriter();
  }

  before(async () => {
    site = Site.open();
    cluster = await new TestDatabaseCluster(site, engine).bootstrap();
    for (const at of ALL_NODES) {
      await on(
        at,
        `set -e; /opt/ha-cluster/farewell.sh database; systemctl stop ha-cluster-reserve
mkdir ${DISK}; mount -t tmpfs -o size=5g disk ${DISK}
for folder in ${folders.join(" ")} /var/tmp; do cp -a $folder ${DISK}/; mount --bind ${DISK}/\${folder##*/} $folder; done`,
      );
      assertDone(await cluster.push(at));
    }
    await cluster.waitForWriter();
    const tables = "CREATE TABLE small (id SERIAL PRIMARY KEY); CREATE TABLE big (id SERIAL PRIMARY KEY, words TEXT)";
    assert.equal(await query(tables), "");
    daemons = await onAll(listDaemons);
  });
  after(() => site.close());

  test("steady writes stop at the reserve, lose nothing, and resume on larger disks", async (t) => {
    const session = await SqlSession.open(cluster.balancer, cluster);
    assert.equal(await session.query("SELECT 1"), "1");
    const lost = await countLostWrites(t, engine, cluster.runAsClient, async () => {
      await onAll(leave(100));
      let inserts = 0;
      while ((await query(sql.insertRows(4000))) === "") assert.ok(++inserts < 200);
      assert.ok(inserts > 0);
      await waitForRefusal();
      assert.match(await session.query("INSERT INTO small VALUES (DEFAULT)"), sql.refusal);
      await assertSurvived();
      for (const problem of await onAll(readProblem))
        assert.match(problem, /^writes are refused: the disk of .* is full/);
      for (const at of ALL_NODES) assert.deepEqual((await cluster.readStatus(at)).problems, []);
      await growDisks();
      assert.ok(Number(await query("SELECT count(*) FROM big")) >= inserts * 4000);
    });
    assert.equal(lost, 0);
  });

  test("one huge statement fails, even in a session that overrides the default", async () => {
    await onAll(leave(100));
    assert.match(await query(`${sql.override}; ${sql.insertRows(3_000_000)}`), /ERROR|FATAL/);
    await assertSurvived();
    await growDisks();
  });

  const { tableSize } = sql;
  if (tableSize !== undefined)
    test("writes resume by themselves after a huge statement was rolled back", async () => {
      const rows = await query("SELECT count(*) FROM big");
      const readSize = async () => Number(await query(tableSize));
      const size = await readSize();
      await onAll(leave(500));
      assert.match(await query(sql.insertRows(3_000_000)), /ERROR|FATAL/);
      await until("the dead rows to be removed", readSize, (now) => now < size + 32, { ...POLLING, seconds: 240 });
      await waitForWrites();
      assert.equal(await query("SELECT count(*) FROM big"), rows);
      assert.equal(await query(sql.insertRows(50_000)), "");
      await assertSurvived();
      await growDisks();
    });

  test("a query whose temporary files fill the disk is stopped", async () => {
    await onAll(leave(100));
    assert.match(await query(sql.hugeSort), /terminating connection|interrupted|aborted/);
    await assertSurvived();
    await growDisks();
  });

  test("writers that override the default and reconnect cannot fill the disk", async (t) => {
    await onAll(leave(50));
    const insert = `echo "${sql.override}; ${sql.insertRows(8000)}" | ${sqlCommand(cluster)}`;
    const untilRefused = `failures=0; while [ $failures -lt 15 ]; do if ${insert}; then failures=0; else failures=$((failures + 1)); fi; done`;
    await cluster.runAsClient(`for each in 1 2 3; do (${untilRefused}) 2>/dev/null & done; wait`);
    t.diagnostic((await onAll(readProblem)).join("; "));
    assert.deepEqual(await onAll(listDaemons), daemons);
    await growDisks();
    await assertSurvived();
  });

  test("after another program has filled the disks, the operator can drop a table and restart each node", async () => {
    await onAll(`${leave(-300)}; cat /dev/zero >${DISK}/filler || :`);
    await waitForRefusal();
    const writer = await assertSurvived();
    // For a few seconds after the last loss of space, the superuser's statements are ended too.
    await until(
      "the table to be dropped",
      () => on(writer, `cd / && echo 'DROP TABLE IF EXISTS big' | ${superuser}`),
      () => true,
      { seconds: 15 },
    );
    assert.match(await query("SELECT count(*) FROM big"), /does(n't| not) exist/);
    await onAll(leave(-300));
    // As in a resize. The first node has more room afterwards, but writes wait for the last.
    for (const at of [writer, ...otherNodes(writer)]) {
      await waitForRefusal();
      await on(at, `/opt/ha-cluster/farewell.sh database && rm ${DISK}/filler && ${leave(1000)}`);
      assertDone(await cluster.push(at));
    }
    await growDisks();
  });

  test("a writer whose disk alone is full leaves the cluster, and returns when it has room", async (t) => {
    const writer = await cluster.waitForWriter();
    const lost = await countLostWrites(t, engine, cluster.runAsClient, async (writes) => {
      await on(writer, leave(-300));
      await waitForRefusal();
      await writes();
      await cluster.waitForWriter(otherNodes(writer));
      assert.match(await on(writer, readProblem), /^the disk of this server is full/);
      await growDisks();
      await cluster.waitForWriter();
    });
    assert.equal(lost, 0);
  });

  if (tableSize !== undefined)
    test("a standby that stays away does not prevent the cleanup after a huge statement", async () => {
      const writer = await cluster.waitForWriter();
      const standby = otherNodes(writer)[0]!;
      await query("CREATE TABLE IF NOT EXISTS big (id SERIAL PRIMARY KEY, words TEXT)");
      await on(standby, "/opt/ha-cluster/farewell.sh database");
      await onAll(leave(500));
      assert.match(await query(sql.insertRows(3_000_000)), /ERROR|FATAL/);
      await waitForRefusal();
      const backdate = () => on(writer, "find /run/ha-cluster-reserve/refusing -exec touch -d '-11 min' {} +");
      await until("the start of the refusal to be recorded", backdate, () => true);
      await until("writes to resume", write, (said) => said === "", { ...POLLING, seconds: 240 });
      await growDisks();
      assertDone(await cluster.push(standby));
      await cluster.waitForWriter();
    });

  test("database.diskReserve: 0 allows writes again, without a restart", async () => {
    await onAll(leave(-300));
    await waitForRefusal();
    daemons = await onAll(listDaemons);
    cluster.keys = { diskReserve: 0 };
    for (const at of ALL_NODES) assertDone(await cluster.push(at));
    await waitForWrites();
    await assertSurvived();
  });
}
