import "../dev/harness/isolateEnvironment.ts";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "../dev/harness/lab/paths.ts";
import { AREAS } from "./areas.ts";
import { removeLeftovers } from "./cloud/harness/leftovers.ts";
import {
  ciSuite,
  defaultSuite,
  integrationSuite,
  longSuite,
  releaseSuite,
  selectableSuite,
  unitSuite,
} from "./suites.ts";
import { hasIdleCpu } from "./support/runner/hasIdleCpu.ts";
import { PartInputs } from "./support/runner/inputs.ts";
import { SavedResults } from "./support/runner/results.ts";
import { estimateSuiteMinutes, filterSuite, listParts, runSuite, type Suite } from "./support/runner/runSuite.ts";
import { formatSummary } from "./support/runner/summary.ts";

const USAGE = `test/run.sh [--unit | --integration | --ci | --release | --long] [OPTION...] [NAME...]
  --unit          types, lint, format and unit tests; needs neither root nor the lab
  --integration   server scripts on real machines, and operations on a running cluster
  --ci            the default and integration suites, sharing one cluster
  --release       what must pass before a release, in addition to --ci
  --long          real applications, emulated servers and rare faults
  --list          show which parts are outstanding, without running them
  --[no-]resume   skip the parts that have passed with the current code; the default for --release and --long
  --minutes N     start no part that would end after N minutes, and exit with 3 if any is left
  --parallel N    how many machine tests of --release and --long may run at a time (default: 5)
  NAME            only the area of that name, or else the parts whose names contain it`;

const saved = new SavedResults(join(ROOT, "test-results", "parts"), new PartInputs(ROOT));

/** Runs the selected parts and prints a summary. Returns the exit code. */
async function main(): Promise<number> {
  const [flag, text] = [{ type: "boolean" }, { type: "string" }] as const;
  const suiteFlags = { unit: flag, integration: flag, ci: flag, release: flag, long: flag };
  const { values, positionals: names } = parseArgs({
    allowPositionals: true,
    allowNegative: true,
    options: { ...suiteFlags, list: flag, resume: flag, minutes: text, parallel: text, help: { ...flag, short: "h" } },
  });
  const [maxMinutes, parallel] = [Number(values.minutes ?? Infinity), Number(values.parallel ?? 5)];
  if (values.help || !(maxMinutes > 0 && parallel >= 1)) {
    console.log(USAGE);
    return values.help ? 0 : 2;
  }
  const chooseSuite = (): Suite => {
    if (values.unit) return unitSuite();
    if (values.integration) return integrationSuite();
    if (values.release) return releaseSuite(parallel);
    if (values.long) return longSuite(parallel);
    if (names.length > 0) return selectableSuite();
    return values.ci ? ciSuite() : defaultSuite();
  };
  const hasAreas = values.release === true || values.long === true;
  const isArea = (name: string): boolean => hasAreas && Object.hasOwn(AREAS, name);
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
    printList(suite, hasAreas);
    return 0;
  }

  const results = await runSuite(suite, {
    saved,
    isResumed: values.resume ?? hasAreas,
    maxMinutes,
    emptyLabProject: removeLeftovers,
    hasIdleCpu,
    print: (text) => process.stdout.write(text),
  });
  const hasFailed = results.some(({ counts }) => counts.failed > 0);
  const isComplete = results.length === parts.length;
  // Otherwise, the cluster stays in the lab for inspection, or for the next step of its journey.
  if (!hasFailed && isComplete && names.every(isArea) && parts.some(({ cluster }) => cluster !== undefined))
    await removeLeftovers();
  console.log(formatSummary(results, process.uptime()));
  const outstanding = hasAreas || !isComplete ? findOutstandingParts(suite) : [];
  if (outstanding.length > 0) console.log(describeOutstandingParts(outstanding, parts.length));
  if (hasFailed) return 1;
  return outstanding.length > 0 ? 3 : 0;
}

function findOutstandingParts(suite: Suite): Suite {
  return filterSuite(suite, (part) => saved.readStatus(part) !== "passed");
}

function describeOutstandingParts(outstanding: Suite, total: number): string {
  const minutes = Math.round(estimateSuiteMinutes(outstanding, saved));
  return `${listParts(outstanding).length} of ${total} parts are outstanding${minutes > 0 ? `, about ${minutes} min` : ""}.`;
}

function printList(suite: Suite, hasAreas: boolean): void {
  for (const [prefix, parts] of Map.groupBy(listParts(suite), ({ name }) => name.split(":")[0]!)) {
    if (hasAreas) console.log(`\n${prefix}: ${AREAS[prefix]!.guards}`);
    for (const part of parts) {
      const minutes = saved.estimateMinutes(part);
      const duration = minutes > 0 ? `${minutes.toFixed(1).padStart(6)} min` : "";
      console.log(`  ${saved.readStatus(part).padEnd(10)}${part.name.padEnd(64)}${duration}`.trimEnd());
    }
  }
  console.log(`\n${describeOutstandingParts(findOutstandingParts(suite), listParts(suite).length)}`);
}

process.exitCode = await main();
