import { formatLogReplayArguments, listLogPartsUntil, parseLogChains } from "../../../commands/backup/pointInTime.ts";
import { REPOSITORY } from "../../../test/machines/backups/backupHost.ts";
import type { BackupSite } from "../../../test/machines/backups/backupSite.ts";
import { assertDone } from "../../../test/machines/harness/databases.ts";
import { computeMinMedianMax } from "../report.ts";

const COMMITS_PER_DAY = 14_400;
const SNAPSHOTS_PER_WEEK = 1008;
const SCRIPT = "/opt/ha-cluster/backup.sh";
const CACHE = "/var/lib/ha-cluster/backup/cache";

type Archive = "long" | "new";

async function runOnServer({ cluster }: BackupSite, command: string, input = ""): Promise<string> {
  return assertDone(await cluster.servers[0]!.run(command, input, undefined, 3600)).stdout;
}

/** Creates one repository with a new log chain, and one with a day of writes and a week of snapshots. */
async function generateArchives(site: BackupSite, uploads: number): Promise<void> {
  const { backupHost, dialect } = site;
  const runSql = (sql: string) => runOnServer(site, `${dialect.adminClient} app`, sql);
  await runSql("CREATE TABLE visits (id SERIAL PRIMARY KEY, filler TEXT)");
  await runOnServer(site, `${SCRIPT} now && rm -r ${CACHE} && mkdir ${CACHE}-new ${CACHE}-long`);
  await backupHost.output(`cp -a ${REPOSITORY} ${REPOSITORY}-new`);
  // Only the uploads use the fast key, not the measurements.
  await site.useFastKey();
  for (let upload = 0; upload < uploads; upload++) {
    await runSql("INSERT INTO visits (filler) VALUES (REPEAT('x', 500));\n".repeat(COMMITS_PER_DAY / uploads));
    await runOnServer(site, `${SCRIPT} send`);
  }
  // `restic tag` replaces each snapshot, so putting the originals back doubles their number.
  for (let count = uploads + 1; count < SNAPSHOTS_PER_WEEK; count *= 2) {
    await backupHost.output(`cp -a ${REPOSITORY}/snapshots /root/`);
    assertDone(await site.restic(`tag --quiet --tag why=logs --add copy${count}`));
    await backupHost.output(`cp -an /root/snapshots ${REPOSITORY}/`);
  }
  await backupHost.output(`cd ${REPOSITORY} && rm -r keys && cp -a $PWD-new/keys . && mv $PWD $PWD-long`);
}

/** Compares the status and a replay between a long and a new log chain, in alternating runs. @returns table rows */
export async function measureLogArchive(site: BackupSite, uploads: number, runs: number): Promise<string[][]> {
  const runOnArchive = async (archive: Archive, args: string) => {
    await site.backupHost.output(`ln -sfT ${REPOSITORY}-${archive} ${REPOSITORY}`);
    await runOnServer(site, `ln -sfT ${CACHE}-${archive} ${CACHE}`);
    const start = performance.now();
    const output = await runOnServer(site, `${SCRIPT} ${args}`);
    if (/^trouble /m.test(output)) throw new Error(`Cannot read the repository:\n${output}`);
    return { output, seconds: (performance.now() - start) / 1000 };
  };
  const compare = async (count: number, getArguments: (archive: Archive) => string): Promise<string> => {
    const seconds: Record<Archive, number[]> = { long: [], new: [] };
    for (let run = 0; run < count; run++)
      for (const archive of ["long", "new"] as const)
        seconds[archive].push((await runOnArchive(archive, getArguments(archive))).seconds);
    const [long, short] = [computeMinMedianMax(seconds.long).median, computeMinMedianMax(seconds.new).median];
    return `${long.toFixed(2)} / ${short.toFixed(2)} = ${(long / short).toFixed(2)}`;
  };

  await generateArchives(site, uploads);
  // Listing also fills restic's cache, as the backup timer does.
  const { output: json } = await runOnArchive("long", "list");
  const chains = {
    long: parseLogChains(json)[0]!,
    new: parseLogChains((await runOnArchive("new", "list")).output)[0]!,
  };
  const downloads = listLogPartsUntil(chains.long, chains.long.until).length;
  const { engine } = site.cluster;
  return [
    [`${engine} status, ${(JSON.parse(json) as unknown[]).length} snapshots`, await compare(runs * 5, () => "look")],
    [
      `${engine} replay of ${uploads} uploads, ${downloads} downloaded`,
      await compare(runs, (archive) => `replay ${formatLogReplayArguments(chains[archive], chains[archive].until)}`),
    ],
  ];
}
