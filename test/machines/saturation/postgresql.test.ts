import assert from "node:assert/strict";
import { availableParallelism, loadavg } from "node:os";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { requireNodeWithRole, runBackupCommand } from "../../../commands/backup/nodes.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { bootInternalBalancer } from "../harness/internalBalancer.ts";
import { Site } from "../harness/site.ts";
import { SqlSession } from "../harness/sql-sessions.ts";
import { ImportSite } from "../imports/importSite.ts";
import { SOURCES } from "../imports/sources.ts";

const MINUTES = 10;
const ROWS = 500_000;

let site: Site;
let world: ImportSite;

before(async () => {
  site = Site.open();
  world = new ImportSite(site, "postgresql");
  // An import locks the applications out of its database, and the writing client must continue.
  world.configureUsers(["archive"], { archivist: { writes: ["archive"] } });
  await world.bootBackupHost(site);
  await world.configureDefaultBackup();
  const { cluster } = world;
  cluster.balancer = await bootInternalBalancer(site, cluster.planned, cluster.plan.internal.vip, "database");
  await world.bootstrapWithoutTimers();
  await world.useFastKey();
});
after(() => site.close());

/** Returns about 200 bytes for each row. */
function createDump(): string {
  const rows = Array.from({ length: ROWS }, (_, id) => `${id}\t${`${id} `.repeat(28)}\n`);
  return `CREATE TABLE lines (id int, words text);
COPY lines (id, words) FROM stdin;
${rows.join("")}\\.
ALTER TABLE lines ADD PRIMARY KEY (id);
${SOURCES["postgresql"]!.endMarker}
`;
}

test(`nothing fails over in ${MINUTES} minutes of saturated cores, with a large import and a backup`, async (t) => {
  const { cluster } = world;
  const primary = cluster.servers[await cluster.waitForWriter()]!;
  const readRole = () =>
    primary.output(
      "cd / && runuser -u postgres -- psql -XAtc 'SELECT pg_postmaster_start_time(), left(pg_walfile_name(pg_current_wal_lsn()), 8)'",
    );
  const role = await readRole();
  const session = await SqlSession.open(cluster.balancer, cluster);
  assert.equal(await session.query("SELECT 1"), "1");

  async function importAndBackUp(): Promise<void> {
    await world.import(createDump(), {}, "archive");
    assert.equal(await world.queryAs("archivist", "archive", "SELECT count(*) FROM lines"), `${ROWS}`);
    const count = (await world.snapshots()).length;
    await runBackupCommand(requireNodeWithRole("taker", await world.nodes()), "now");
    assert.ok((await world.snapshots()).length > count);
  }

  const lost = await countLostWrites(t, "postgresql", cluster.runAsClient, async () => {
    for (let core = 0; core < Math.max(3, availableParallelism()); core++)
      await cluster.servers[core % 3]!.output("systemd-run -q sh -c 'while :; do :; done'");
    await Promise.all([importAndBackUp(), sleep(MINUTES * 60_000)]);
  });
  t.diagnostic(`load averages: ${loadavg().join(", ")}`);
  assert.equal(lost, 0);
  assert.equal(await readRole(), role);
  assert.equal(await session.query("SELECT 2"), "2");
});
