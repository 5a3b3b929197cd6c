import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execOrThrow } from "../../clients/process/exec.ts";
import { DedicatedSite, VIP } from "../../test/machines/harness/dedicatedSite.ts";
import { openCompactSite } from "../../test/machines/harness/openCompactSite.ts";
import { computeMinMedianMax, formatMarkdownTable } from "./report.ts";

/*
 * Compares three hosts in the compact layout with nine servers, and times a second and a tenth site.
 * Usage, as root with wrk installed: npm run bench:compact
 */

const RUNS = 5;
const WRITES = 300;

async function measureMedian(measure: (run: number) => Promise<number>): Promise<number> {
  const values = [];
  for (let run = 0; run < RUNS; run++) values.push(await measure(run));
  return computeMinMedianMax(values).median;
}

async function timeSeconds(work: () => Promise<unknown>): Promise<number> {
  const started = performance.now();
  await work();
  return (performance.now() - started) / 1000;
}

/** Returns the requests a second that read a row, and the milliseconds of a request that commits one. */
async function buildAndMeasure(site: DedicatedSite, ...options: string[]): Promise<[number, number]> {
  await site.init(...options);
  await site.install();
  await site.cli("hosts", "trust", "--yes");
  await site.up();
  const rows = `http://${VIP.ipv4}/rows`;
  const fromOutside = (...command: string[]): Promise<string> => execOrThrow(...site.fromOutside(...command));
  const commit = await measureMedian((run) =>
    timeSeconds(() => fromOutside("curl", "-fsS", "--noproxy", "*", "-X", "PUT", `${rows}/${run}-[1-${WRITES}]`)),
  );
  const throughput = await measureMedian(async () => {
    const report = await fromOutside("wrk", "-t1", "-c24", "-d5", `${rows}/0-1`);
    if (report.includes("Non-2xx")) throw new Error(report);
    return Number(/Requests\/sec:\s+(\S+)/.exec(report)![1]);
  });
  return [throughput, (commit * 1000) / WRITES];
}

function addSites(site: DedicatedSite, ...numbers: number[]): Promise<number> {
  for (const name of numbers.map((number) => `site${number}`)) {
    const release = join(site.project, name);
    mkdirSync(release);
    writeFileSync(join(release, "index.php"), `<?php echo "${name}";`);
    site.configure({
      [`appServers.${name}`]: { runtime: "php", release, database: name, guest: { memory: 512, disk: 2 } },
      [`services.${name}`]: { http: 80, servers: name, hosts: [`${name}.example.com`] },
      backup: "none",
      monitoring: { alerts: "none" },
    });
  }
  return timeSeconds(() => site.up());
}

const rows: string[][] = [];
function report(name: string, value: number, baseline: number): void {
  rows.push([name, value.toFixed(1), baseline.toFixed(1), (value / baseline).toFixed(2)]);
  console.error(rows.at(-1)!.join("  "));
}

const nineServers = new DedicatedSite();
const theirs = await buildAndMeasure(nineServers).finally(() => nineServers.close());
const compact = await openCompactSite();
const ours = await buildAndMeasure(compact, "--compact");
report("Reads a second, to nine servers", ours[0], theirs[0]);
report("One commit (ms), to nine servers", ours[1], theirs[1]);
const second = await addSites(compact, 2);
await addSites(compact, 3, 4, 5, 6, 7, 8, 9);
report("The tenth site (s), to the second", await addSites(compact, 10), second);
compact.close();
console.log(formatMarkdownTable(["Measure", "Value", "Baseline", "Ratio"], rows));
