import { parseArgs } from "node:util";
import { until } from "../../clients/process/poll.ts";
import { UpgradeSite } from "../../test/machines/debian-13/UpgradeSite.ts";
import { assertDone } from "../../test/machines/harness/databases.ts";
import { Site } from "../../test/machines/harness/site.ts";
import { describeBenchmarkEnvironment } from "./facts.ts";
import { computeMinMedianMax, formatMarkdownTable } from "./report.ts";

const USAGE = `npm run bench:upgrade -- [--size MIB] [--runs N]
Compares the write pause of \`ha-cluster upgrade-database\` with a bare pg_dump | pg_restore between the same servers. Needs root.
  --size MIB  the size of the database, with its indexes (default: 2048)
  --runs N    runs of each; the table shows medians (default: 3)`;

const TIMEOUT_SECONDS = 3600;
const TABLES = 8;
/** With its two indexes, a row takes about 300 bytes. */
const ROWS_PER_MIB = 3500;
const BARE_DATA = "/var/lib/postgresql/bare";
const AS_POSTGRES = "cd / && PATH=$PATH:/usr/lib/postgresql/17/bin runuser -u postgres -- sh -e";

const generateTable = (name: string, rows: number): string => `SET ROLE app;
CREATE TABLE ${name} AS SELECT id::bigint, id % 1000 AS customer, now() - id * interval '1 s' AS at, id / 7.0 AS price,
  repeat(md5(id::text), 6) AS words FROM generate_series(1, ${rows}) id;
ALTER TABLE ${name} ADD PRIMARY KEY (id); CREATE INDEX ON ${name} (customer); VACUUM ANALYZE ${name};`;

/** Loads into a server with PostgreSQL's default settings. Creating and starting that server is not counted. */
async function measureBareTools(world: UpgradeSite): Promise<number> {
  const source = world.cluster.address(await world.cluster.waitForWriter());
  const run = async (script: string) =>
    assertDone(await world.cluster.servers[0]!.run(AS_POSTGRES, script, undefined, TIMEOUT_SECONDS));
  await run(`initdb --data-checksums --locale C.UTF-8 ${BARE_DATA}
pg_ctl -D ${BARE_DATA} -l ${BARE_DATA}/log -o '-c listen_addresses=' start; createuser app; createdb app`);
  const startedAt = performance.now();
  await run(`pg_dump -h ${source} --format custom --compress 0 app | pg_restore --exit-on-error -d app`);
  const seconds = (performance.now() - startedAt) / 1000;
  await run(`pg_ctl -D ${BARE_DATA} -m immediate stop; rm -r ${BARE_DATA}`);
  return seconds;
}

/** Measures from just before the old servers stop until a write through the load balancer succeeds. */
async function measurePause(world: UpgradeSite): Promise<number> {
  let startedAt: number | undefined;
  let writable: Promise<number> | undefined;
  world.beforeStep = (step) => {
    if (step === "stop") startedAt ??= performance.now();
    if (step === "start")
      writable = until(
        "a write",
        () => world.query("CREATE TABLE written ()"),
        (error) => error === "",
        { seconds: 300 },
      ).then(() => performance.now());
    return Promise.resolve();
  };
  await world.upgrade();
  const seconds = ((await writable!) - startedAt!) / 1000;
  await world.rollBack({ discard: true });
  await world.cluster.servers[0]!.output("rm -r /var/lib/postgresql/discarded");
  return seconds;
}

async function measure(site: Site, size: number, runs: number): Promise<string[]> {
  const world = new UpgradeSite(site);
  await world.cluster.bootstrap();
  await world.recreate(0, "debian-13");
  const writer = world.cluster.servers[await world.cluster.waitForWriter()]!;
  const runSql = async (sql: string) =>
    assertDone(await writer.run(`${world.dialect.adminClient} app`, sql, undefined, TIMEOUT_SECONDS)).stdout.trim();
  for (let table = 0; table < TABLES; table++)
    await runSql(generateTable(`orders_${table}`, Math.ceil((size * ROWS_PER_MIB) / TABLES)));
  const mib = await runSql("CHECKPOINT; SELECT pg_database_size('app') / 1048576");
  const [bare, ours]: [number[], number[]] = [[], []];
  for (let run = 0; run < runs; run++) {
    bare.push(await measureBareTools(world));
    ours.push(await measurePause(world));
  }
  const [pause, rival] = [ours, bare].map((seconds) => computeMinMedianMax(seconds).median) as [number, number];
  return [mib, pause.toFixed(1), rival.toFixed(1), (pause / rival).toFixed(2)];
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      size: { type: "string", default: "2048" },
      runs: { type: "string", default: "3" },
      help: { type: "boolean", short: "h" },
    },
  });
  const [size, runs] = [Number(values.size), Number(values.runs)];
  if (values.help || ![size, runs].every((each) => Number.isInteger(each) && each > 0)) {
    console.log(USAGE);
    return values.help ? 0 : 2;
  }
  console.log(formatMarkdownTable(["", "value"], Object.entries(await describeBenchmarkEnvironment())));
  const site = Site.open({ image: "debian-12" });
  const row = await measure(site, size, runs).finally(() => site.close());
  console.log(`\n${formatMarkdownTable(["MiB", "write pause (s)", "bare tools (s)", "ratio"], [row])}`);
  return 0;
}

main().then(
  (code) => {
    process.exitCode = code;
  },
  (error: unknown) => {
    console.error(error instanceof Error ? error.message : error);
    process.exitCode = 1;
  },
);
