import "../dev/harness/isolateEnvironment.ts";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "../dev/harness/lab/paths.ts";
import { AREAS } from "./areas.ts";
import { removeLeftovers } from "./cloud/harness/leftovers.ts";
import { ciSuite, defaultSuite, integrationSuite, longSuite, selectableSuite, unitSuite } from "./suites.ts";
import { SavedResults } from "./support/runner/results.ts";
import { filterSuite, listParts, runSuite, type Suite } from "./support/runner/runSuite.ts";
import { formatResult, formatSummary } from "./support/runner/summary.ts";

const USAGE = `test/run.sh [--unit | --integration | --ci | --long] [--list] [--resume] [NAME...]
  --unit          types, lint, format and unit tests; needs neither root nor the lab
  --integration   server scripts on real machines, and operations on a running cluster
  --ci            the default and integration suites, sharing one cluster
  --long          the areas that take hours in all
  --list          show the parts and their saved results, without running them
  --resume        skip the parts that passed in their last run
  NAME            only the long area of that name, or else the parts whose names contain it`;

const saved = new SavedResults(join(ROOT, "test-results", "parts"));

/** Runs the selected parts and prints a summary. Returns the exit code. */
async function main(): Promise<number> {
  const flag = { type: "boolean" } as const;
  const suiteFlags = { unit: flag, integration: flag, ci: flag, long: flag };
  const { values, positionals: names } = parseArgs({
    allowPositionals: true,
    options: { ...suiteFlags, list: flag, resume: flag, help: { ...flag, short: "h" } },
  });
  if (values.help) {
    console.log(USAGE);
    return 0;
  }
  const chooseSuite = (): Suite => {
    if (values.unit) return unitSuite();
    if (values.integration) return integrationSuite();
    if (values.long) return longSuite();
    if (names.length > 0) return selectableSuite();
    return values.ci ? ciSuite() : defaultSuite();
  };
  const isArea = (name: string): boolean => values.long === true && Object.hasOwn(AREAS, name);
  const matches = (part: string, name: string): boolean =>
    isArea(name) ? part.startsWith(`${name}:`) : part.includes(name);
  const suite = filterSuite(
    chooseSuite(),
    (part) => names.length === 0 || names.some((name) => matches(part.name, name)),
  );
  const parts = listParts(suite);
  const unknown = names.filter((name) => !parts.some((part) => matches(part.name, name)));
  if (unknown.length > 0) {
    console.error(`No area or part matches ${unknown.join(" or ")}. Use --list to see their names.`);
    return 2;
  }
  if (values.list) {
    printList(suite);
    return 0;
  }

  const results = await runSuite(suite, {
    saved,
    isResumed: values.resume === true,
    emptyLabProject: removeLeftovers,
    print: (text) => process.stdout.write(text),
  });
  const hasFailed = results.some(({ counts }) => counts.failed > 0);
  // After a failure, or a run of single parts, the cluster stays in the lab for inspection.
  if (!hasFailed && names.every(isArea) && parts.some(({ cluster }) => cluster !== undefined)) await removeLeftovers();
  console.log(formatSummary(results, process.uptime()));
  return hasFailed ? 1 : 0;
}

function printList(suite: Suite): void {
  const prefixOf = (name: string): string => name.split(":")[0]!;
  const rank = (name: string): number => Object.keys(AREAS).indexOf(prefixOf(name));
  let previousPrefix = "";
  for (const { name } of listParts(suite).sort((a, b) => rank(a.name) - rank(b.name))) {
    const prefix = prefixOf(name);
    const area = AREAS[prefix];
    if (area && prefix !== previousPrefix) console.log(`\n${prefix} (about ${area.minutes} min): ${area.description}`);
    previousPrefix = prefix;
    const result = saved.read(name);
    console.log(result ? `  ${formatResult(result)}  ${result.finishedAt.slice(0, 10)}` : `  ${name}`);
  }
}

void main().then((code) => {
  process.exitCode = code;
});
