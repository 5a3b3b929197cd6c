import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { ALL_NODES } from "../harness/database-faults.ts";
import { fakeMemory } from "../harness/databaseObservations.ts";
import { assertDone } from "../harness/databases.ts";
import { PostgresCluster } from "../harness/postgresql.ts";
import { POSTGRESQL_VERSION } from "../harness/image.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let cluster: PostgresCluster;

const KEYS = { databases: ["blog"], extensions: ["pg_stat_statements", "earthdistance", "uuid-ossp"] };
const EDIT_CONFIG = "patronictl -c /etc/patroni/config.yml edit-config --force --quiet";

before(async () => {
  site = Site.open();
  cluster = await PostgresCluster.build(site, KEYS);
  await cluster.waitForWriter();
  for (const server of cluster.servers) await fakeMemory(server, 2);
});
after(() => site.close());

const queryAll = (query: string) => Promise.all(ALL_NODES.map((index) => cluster.sql(index, query)));
const readStartTimes = () => queryAll("SELECT pg_postmaster_start_time()");

async function assertSetting(name: string, value: string): Promise<void> {
  assert.deepEqual(await queryAll(`SHOW ${name}`), [value, value, value]);
}

async function rollOut(settings: object): Promise<void> {
  cluster.keys = { ...KEYS, settings };
  for (const index of ALL_NODES) assertDone(await cluster.push(index));
}

test("a new cluster has the extensions in every database", async () => {
  const query = "SELECT count(*) > 0, earth() > 0, uuid_nil() IS NOT NULL FROM pg_stat_statements";
  assert.equal(await cluster.query(query), "t|t|t");
  assert.equal(await cluster.servers[1]!.output(`cd / && runuser -u postgres -- psql -XtAc "${query}" blog`), "t|t|t");
});

test("settings are set, repaired and removed without a restart, and the operator's own settings stay", async () => {
  const startTimes = await readStartTimes();
  await rollOut({ work_mem: "9MB", jit: false, random_page_cost: 1.1, search_path: '"$user", public, extra' });
  await assertSetting("search_path", '"$user", public, extra');
  await assertSetting("jit", "off");

  await cluster.servers[0]!.output(`${EDIT_CONFIG} -p work_mem=5MB -p temp_buffers=9MB`);
  await cluster.servers[await cluster.waitForWriter()]!.output(
    "cd / && runuser -u postgres -- psql -Xc 'DROP EXTENSION earthdistance' app",
  );
  const readDrift = async () => (await cluster.readStatus(0)).drift.map(({ found }) => found).join();
  await until("the drift", readDrift, (drift) => drift === "changed: work_mem,missing: app.earthdistance");
  assertDone(await cluster.push(0));
  assert.equal(await readDrift(), "");
  await assertSetting("work_mem", "9MB");

  await rollOut({});
  await assertSetting("work_mem", "4MB");
  await assertSetting("temp_buffers", "9MB");
  assert.deepEqual(await readStartTimes(), startTimes);
  assert.match(assertDone(await cluster.push(0)).stdout, /nothing to change/);
});

test("invalid settings and extensions are refused before any file changes", async () => {
  for (const [keys, cause] of [
    [{ settings: { no_such_option: 1 } }, /unrecognized configuration parameter "no_such_option"/],
    [{ settings: { work_mem: "lots" } }, /invalid value for parameter "work_mem"/],
    [{ settings: { shared_preload_libraries: "absent" } }, /could not access file "absent"/],
    [{ extensions: ["absent"] }, /has no extension absent/],
  ] as const) {
    cluster.keys = { ...KEYS, ...keys };
    const { stderr } = await cluster.push(0);
    assert.match(stderr, /refused, nothing was touched/);
    assert.match(stderr, cause);
  }
});

test("max_connections is raised and lowered on all nodes without losing a write", async (t) => {
  const lost = await countLostWrites(t, "postgresql", cluster.runAsClient, async () => {
    await rollOut({ max_connections: 300, shared_buffers: "160MB" });
    await assertSetting("max_connections", "300");
    await rollOut({});
  });
  assert.equal(lost, 0);
  await assertSetting("max_connections", "200");
  await assertSetting("shared_buffers", "512MB");
});

test("a library is preloaded only when the last node has it", async () => {
  const library = `/usr/lib/postgresql/${POSTGRESQL_VERSION}/lib/auth_delay.so`;
  await cluster.servers[2]!.output(`mv ${library} /root/library`);
  cluster.keys = { ...KEYS, settings: { session_preload_libraries: "auth_delay" } };
  assertDone(await cluster.push(0));
  await assertSetting("session_preload_libraries", "");
  await cluster.servers[2]!.output(`mv /root/library ${library}`);
  assertDone(await cluster.push(2));
  await assertSetting("session_preload_libraries", "auth_delay");
  await rollOut({});
});

test("a setting that keeps a standby from starting is rolled back before the primary restarts", async () => {
  const writer = await cluster.waitForWriter();
  const startTime = (await readStartTimes())[writer];
  // Only the primary, which validates the setting, keeps an intact library.
  for (const index of ALL_NODES.filter((each) => each !== writer))
    await cluster.servers[index]!.output("truncate -s 0 /usr/lib/postgresql/*/lib/auto_explain.so");
  cluster.keys = { ...KEYS, settings: { shared_preload_libraries: "auto_explain" } };
  assert.match((await cluster.push(writer)).stderr, /did not restart with the new database\.settings/);
  assert.equal(await cluster.waitForWriter(), writer);
  await assertSetting("shared_preload_libraries", "pg_stat_statements");
  assert.equal((await readStartTimes())[writer], startTime);
});
