import { setTimeout as sleep } from "node:timers/promises";
import { formatMarkdownTable } from "../report.ts";
import { type PageFigures, SICK_FAULTS } from "./faults.ts";
import { visitDuring } from "./measure.ts";
import { SickSite } from "./site.ts";
import { listFailoversUnderLoad, measureIdleChecks } from "./steadiness.ts";

const MAX_IDLE_PERCENT = 1.5;
const FIGURES = ["pause", "trouble", "slowest", "failed", "slowdown"] as const satisfies (keyof PageFigures)[];

/** `idle` measures the checks' CPU time, and `saturated` looks for needless failovers. */
export function listSickCases(engine: string): string[] {
  return ["idle", ...SICK_FAULTS.filter((each) => each.engine === engine).map(({ name }) => name), "saturated"];
}

/** Builds a site, and prints what its visitors see in each case. Returns the targets that were missed. */
export async function benchmarkSickServers(
  engine: string,
  cases: readonly string[],
  { runs, folder }: { runs: number; folder: string },
): Promise<string[]> {
  const site = await SickSite.build(engine, folder);
  const missed: string[] = [];
  const rows: string[][] = [];
  if (cases.includes("idle")) {
    await site.waitUntilHealthy();
    for (const [server, percent] of await measureIdleChecks(30)) {
      console.log(`${server}: the idle checks use ${percent.toFixed(2)}% of a core`);
      if (percent > MAX_IDLE_PERCENT) missed.push(`${server}: the idle checks use over ${MAX_IDLE_PERCENT}%`);
    }
  }
  for (const fault of SICK_FAULTS.filter(({ name }) => cases.includes(name)))
    for (let run = 0; run < runs; run++) {
      await site.waitUntilHealthy();
      const byPage = await visitDuring(Object.keys(fault.limits), async () => {
        const revert = await fault.inject(site);
        await sleep(fault.seconds * 1000);
        return revert;
      });
      for (const [page, figures] of byPage) {
        rows.push([fault.name, page, ...FIGURES.map((name) => figures[name].toFixed(name === "failed" ? 0 : 1))]);
        console.error(rows.at(-1)!.join(" "));
        const limits = fault.limits[page]!;
        for (const name of FIGURES.filter((each) => figures[each] > (limits[each] ?? Infinity)))
          missed.push(`${fault.name}, ${page}: ${name} is over ${limits[name]!}`);
      }
    }
  console.log(formatMarkdownTable(["fault", "page", ...FIGURES], rows));
  await site.waitUntilHealthy();
  if (cases.includes("saturated")) {
    const events = await listFailoversUnderLoad(site, 600, folder);
    console.log(`${events.length} failovers and ejections in ten minutes with busy cores, an import and a backup`);
    missed.push(...events);
  }
  return missed;
}
