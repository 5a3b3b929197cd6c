import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { REPOSITORY } from "../../../test/machines/backups/backupHost.ts";
import { BackupSite, parseBackupId } from "../../../test/machines/backups/backupSite.ts";
import { assertDone } from "../../../test/machines/harness/databases.ts";
import { Site } from "../../../test/machines/harness/site.ts";
import { describeBenchmarkEnvironment } from "../facts.ts";
import { computeMinMedianMax, formatMarkdownTable } from "../report.ts";
import { measureLogArchive } from "./logArchive.ts";

const USAGE = `npm run bench:backups -- [--sizes MIB,…] [--runs N] [--logs N] [galera|postgresql]…
Compares a physical backup, and its load onto one node, with the vendor's tools piped to and from restic. Needs root.
  --sizes MIB,…  the amounts of table data (default: 512,2048)
  --runs N       runs of each case; the table shows medians (default: 3)
  --logs N       instead, measure the status with a week of log uploads, and the replay of a day in N uploads (144 in production)`;

const TIMEOUT_SECONDS = 3600;
const LOAD_DIR = "/var/lib/bench-load";
/** Gives the bare tools the same restic connection and CPU priority as backup.sh. */
const BARE_PRELUDE = `. /opt/ha-cluster/common.sh; . /opt/ha-cluster/backup-repository.sh; renice -n 10 $$
PATH=$PATH:$(echo /usr/lib/postgresql/*/bin); mkdir ${LOAD_DIR}; cd ${LOAD_DIR}`;

interface BenchmarkEngine {
  databaseKeys: object;
  /** Returns SQL that adds this many MiB of random hexadecimal text, which compresses to about half. */
  generate: (table: string, mib: number) => string;
  backUp: string;
  load: string;
}

const ENGINES: Record<string, BenchmarkEngine> = {
  galera: {
    databaseKeys: {},
    generate: (table, mib) => `USE app; SET wsrep_on = OFF; CREATE TABLE ${table} (id INT PRIMARY KEY, filler BLOB);
INSERT INTO ${table} SELECT seq, HEX(RANDOM_BYTES(925)) FROM seq_1_to_${mib * 512};
FLUSH TABLES ${table} FOR EXPORT; UNLOCK TABLES;`,
    backUp: "mariadb-backup --backup --stream=xbstream --user=root --target-dir=.",
    load: "mbstream --extract; mariadb-backup --prepare --target-dir=.",
  },
  postgresql: {
    databaseKeys: { strict: false },
    generate: (table, mib) => `\\c app\nCREATE EXTENSION IF NOT EXISTS pgcrypto;
CREATE TABLE ${table} WITH (autovacuum_enabled = off) AS
  SELECT id, encode(gen_random_bytes(980), 'hex') FROM generate_series(1, ${mib * 512}) id; CHECKPOINT;`,
    backUp: 'pg_basebackup -h "$(setting /etc/ha-cluster/postgresql NODE)" -U replicator -D - -F tar -X fetch -c fast',
    load: "tar -x; pg_verifybackup .",
  },
};

interface Measurement {
  seconds: number;
  cpuSeconds: number;
  peakMib: number;
  output: string;
}

type BackupAndLoad = Record<"backup" | "load", Measurement>;

/** Measures a backup into an empty repository, so that restic cannot deduplicate, and then the load of that backup. */
async function measureBackupAndLoad(
  { cluster, backupHost }: BackupSite,
  backUp: string,
  buildLoadCommand: (backupOutput: string) => string,
): Promise<BackupAndLoad> {
  const server = cluster.servers[0]!;
  const measure = async (command: string): Promise<Measurement> => {
    const { stdout, stderr } = assertDone(
      await server.run(
        "cat >/root/command && systemd-run -q --pipe --wait --collect python3 /root/measure.py /root/command",
        command,
        undefined,
        TIMEOUT_SECONDS,
      ),
    );
    await server.output(`rm -rf ${LOAD_DIR}; /opt/ha-cluster/backup.sh physical unstage`);
    return { ...(JSON.parse(stdout) as Measurement), output: stderr };
  };
  await backupHost.output(`cd ${REPOSITORY} && find data index snapshots -type f -delete`);
  const backup = await measure(backUp);
  return { backup, load: await measure(buildLoadCommand(backup.output)) };
}

function formatComparison(ours: Measurement[], bare: Measurement[]): string[] {
  return (["seconds", "cpuSeconds", "peakMib"] as const).map((key) => {
    const [own, other] = [ours, bare].map((runs) => computeMinMedianMax(runs.map((run) => run[key])).median);
    return `${own!.toFixed(1)} / ${other!.toFixed(1)} = ${(own! / other!).toFixed(2)}`;
  });
}

async function buildSingleServer(site: Site, name: string, logDays: number): Promise<BackupSite> {
  const backupSite = new BackupSite(site, name);
  Object.assign(backupSite.cluster.keys, ENGINES[name]!.databaseKeys);
  await backupSite.bootBackupHost(site);
  await backupSite.configureBackup({ method: "physical", logDays });
  // The node bootstraps only if its peers are reachable and run no database, so the backup host takes their addresses.
  for (const peer of [1, 2])
    await backupSite.backupHost.output(`ip addr add ${backupSite.cluster.address(peer)}/26 dev eth0`);
  await backupSite.bootstrapWithoutTimers([0]);
  return backupSite;
}

async function measureEngine(backupSite: BackupSite, sizes: number[], runs: number): Promise<string[][]> {
  const name = backupSite.cluster.engine;
  const engine = ENGINES[name]!;
  const server = backupSite.cluster.servers[0]!;
  assertDone(await server.run("cat >/root/measure.py", readFileSync(join(import.meta.dirname, "measure.py"), "utf8")));
  const rows: string[][] = [];
  for (const [index, size] of sizes.entries()) {
    process.stderr.write(`bench: ${name}, ${size} MiB …\n`);
    const sql = engine.generate(`data_${index}`, size - (sizes[index - 1] ?? 0));
    assertDone(await server.run(backupSite.dialect.adminClient, sql, undefined, TIMEOUT_SECONDS));
    const ours: BackupAndLoad[] = [];
    const bare: BackupAndLoad[] = [];
    for (let run = 0; run < runs; run++) {
      ours.push(
        await measureBackupAndLoad(
          backupSite,
          "/opt/ha-cluster/backup.sh now",
          (output) => `/opt/ha-cluster/backup.sh physical stage ${parseBackupId(output)}`,
        ),
      );
      bare.push(
        await measureBackupAndLoad(
          backupSite,
          `${BARE_PRELUDE}\n${engine.backUp} | repository_run_restic 0 backup --stdin`,
          () => `${BARE_PRELUDE}\nrepository_run_restic 0 --no-lock dump latest /stdin | ${engine.load}`,
        ),
      );
    }
    for (const step of ["backup", "load"] as const)
      rows.push([
        `${name} ${step}`,
        `${size}`,
        ...formatComparison(
          ours.map((run) => run[step]),
          bare.map((run) => run[step]),
        ),
      ]);
  }
  return rows;
}

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      sizes: { type: "string", default: "512,2048" },
      runs: { type: "string", default: "3" },
      logs: { type: "string" },
      help: { type: "boolean", short: "h" },
    },
  });
  const sizes = [...new Set(values.sizes.split(",").map(Number))].sort((a, b) => a - b);
  const runs = Number(values.runs);
  const isValid =
    [runs, Number(values.logs ?? 1), ...sizes].every((each) => Number.isInteger(each) && each > 0) &&
    positionals.every((each) => each in ENGINES);
  if (values.help || !isValid) {
    console.log(USAGE);
    return values.help ? 0 : 2;
  }
  console.log(formatMarkdownTable(["", "value"], Object.entries(await describeBenchmarkEnvironment())));
  for (const name of positionals.length > 0 ? positionals : Object.keys(ENGINES)) {
    const site = Site.open();
    const rows = await buildSingleServer(site, name, values.logs ? 7 : 0)
      .then((backupSite) =>
        values.logs ? measureLogArchive(backupSite, Number(values.logs), runs) : measureEngine(backupSite, sizes, runs),
      )
      .finally(() => site.close());
    const header = values.logs
      ? ["long / new log chain", "seconds"]
      : ["ha-cluster / bare tools", "MiB", "seconds", "CPU seconds", "peak MiB"];
    console.log(`\n${formatMarkdownTable(header, rows)}`);
  }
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
