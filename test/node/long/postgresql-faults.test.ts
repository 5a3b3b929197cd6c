import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../operate/poll";
import { lostWrites } from "../../witnesses/writes";
import { faultsOf, others } from "../harness/database-faults";
import { assertDone } from "../harness/databases";
import { Postgres } from "../harness/postgresql";
import { Site } from "../harness/site";

let site: Site;
let cluster: Postgres;

before(async () => {
  site = Site.open();
  cluster = await Postgres.build(site);
});
after(() => site.close());

const DATA = "/var/lib/postgresql/ha-cluster";

const { on, powerOff, powerOn, cut, uncut, peersOf, common, lostBy, losesNothing } = faultsOf(
  () => cluster,
  "patroni etcd",
);

losesNothing({
  ...common,
  "all lose their power, and the writer stays away": {
    begin: (at) => {
      powerOff(at, ...others(at));
      return powerOn(...others(at));
    },
    heal: powerOn,
  },
  "the writer's PostgreSQL is killed": { begin: (at) => on(at, `kill -KILL $(head -n 1 ${DATA}/postmaster.pid)`) },
  "the writer's Patroni is killed": { begin: (at) => on(at, "systemctl kill --kill-whom=main -s KILL patroni") },
  "the synchronous standby loses its power": { whom: () => cluster.synchronous(), begin: powerOff, heal: powerOn },
  "the other standby loses its power": {
    whom: async () => 3 - (await cluster.writer()) - (await cluster.synchronous()),
    begin: powerOff,
    heal: powerOn,
  },
});

test("a writer that clients alone can't reach stays the writer, and they wait for it", async (t) => {
  const writer = await cluster.writer();
  const lost = await lostWrites(t, "postgresql", cluster.client, async () => {
    await cut(writer, cluster.planned.internal);
    await until(
      "clients to be refused",
      () => cluster.ask("SELECT 1"),
      (said) => said.includes("closed the connection"),
      { seconds: 60 },
    );
    await uncut(writer);
  });
  assert.equal(lost, 0);
  assert.equal(await cluster.writer(), writer);
});

test("the writer's disk fills", async (t) => {
  const at = await cluster.writer();
  // Its log alone, on a file system that is small.
  const wal = `${DATA}/pg_wal`;
  await on(
    at,
    `/opt/ha-cluster/farewell.sh database && cp -a ${wal} /var/tmp/wal
mount -t tmpfs -o size=1g,mode=700,uid=$(id -u postgres) none ${wal} && cp -a /var/tmp/wal/. ${wal}`,
  );
  assertDone(await cluster.push(at));
  const name = cluster.plan.database!.nodes.find(({ address }) => address === cluster.address(at))!.name;
  for (let writer = await cluster.writer(); writer !== at; writer = await cluster.writer()) {
    if ((await cluster.synchronous()) !== at) await on(await cluster.synchronous(), "systemctl restart patroni");
    else await on(at, `patronictl -c /etc/patroni/config.yml switchover --force --candidate ${name}`);
  }
  const lost = await lostBy(t, {
    begin: async () => {
      await on(at, `cat /dev/zero >${wal}/filler || :`);
      const full = async (): Promise<string> => {
        await cluster.sql(at, "SELECT pg_switch_wal()").catch(String);
        return on(at, "journalctl -q -o cat -u patroni --since -20s | grep 'PANIC.*No space left' || :");
      };
      await until("it to need room", full, Boolean, { seconds: 90 });
    },
    heal: () => on(at, `rm ${wal}/filler`),
  });
  assert.equal(lost, 0);
});

test("each commit is flushed by the writer, and by its synchronous standby", async (t) => {
  const commits = 200;
  const places = [await cluster.writer(), await cluster.synchronous()];
  await cluster.ask("CREATE TABLE flushed (i int)");
  const flushes = async (setting: string): Promise<number[]> => {
    const session = `{ echo 'SET synchronous_commit = ${setting};'; yes 'INSERT INTO flushed VALUES (1);' | head -n ${commits}; }`;
    // The kernel's own count, which power that is cut in the lab could not show.
    const trace = `strace -qq -f -e trace=fdatasync -o /run/flushes -p "$(pgrep -d , -u postgres -x postgres)" >/dev/null 2>&1 & echo $!`;
    const tracers = await Promise.all(places.map((at) => on(at, trace)));
    for (const at of places)
      await until(
        "strace",
        () => on(at, "grep -l 'TracerPid:.0' $(pgrep -x postgres | sed 's|.*|/proc/&/status|') || :"),
        (said) => said === "",
      );
    await cluster.client(
      `${session} | PGPASSWORD=$DATABASE_PASSWORD psql -Xqw -h $DATABASE_HOST -U $DATABASE_USER app`,
    );
    return Promise.all(
      places.map(async (at, index) =>
        Number(
          await on(
            at,
            `kill ${tracers[index]!}; tail -s 0.1 --pid ${tracers[index]!} -f /dev/null; grep -c 'fdatasync(' /run/flushes || :`,
          ),
        ),
      ),
    );
  };
  const [always, off] = [await flushes("DEFAULT"), await flushes("off")];
  t.diagnostic(`${commits} commits: ${always.join(" and ")} flushes; with synchronous_commit off ${off.join(" and ")}`);
  assert.ok(always.every((each) => each >= commits));
  assert.ok(off.every((each) => each < commits / 2));
});

test("without synchronous mode a writer that is cut off loses writes, and they are counted", async (t) => {
  const writer = await cluster.writer();
  await on(writer, "patronictl -c /etc/patroni/config.yml edit-config --force --quiet --set synchronous_mode=false");
  await until(
    "it to be off",
    () => cluster.sql(writer, "SHOW synchronous_standby_names"),
    (said) => said === "",
  );
  const lost = await lostWrites(t, "postgresql", cluster.client, async () => {
    await cut(writer, ...peersOf(writer));
    await until(
      "another writer",
      () => cluster.writer([]),
      (at) => at !== writer,
      { seconds: 60 },
    );
  });
  assert.ok(lost > 0);
  await uncut(writer);
  assert.match(assertDone(await cluster.push(writer)).stdout, /patroni: has synchronous_mode=true/);
  await cluster.writer();
});
