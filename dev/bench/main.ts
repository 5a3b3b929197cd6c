import "../harness/isolateEnvironment.ts";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "../harness/lab/paths.ts";
import { measureClusterCreation } from "./build.ts";
import { describeBenchmarkEnvironment } from "./facts.ts";
import { measurePlanAndRenderTime, type PlanBenchmarkResult } from "./plan.ts";
import { measurePulumiPreview, type PreviewBenchmarkResult } from "./preview.ts";
import {
  DEPLOYMENT_BENCHMARK_CASES,
  type PulumiAndAnsibleTimings,
  PulumiVersusAnsibleBenchmark,
} from "./push/compare.ts";
import { formatMedianAndRange, computeMinMedianMax, formatMarkdownTable } from "./report.ts";
import { MIN_CLUSTER_SIZE } from "./stack.ts";
import { toJson } from "./toJson.ts";
import { measurePulumiUpOverhead, type PulumiUpBenchmarkResult } from "./up/measure.ts";

const USAGE = `npm run bench -- [--runs N] [--json] [CASE...]
  CASE      push, plan, preview, up, build, or part of the name of a push case, such as "one line" (default: all)
  --runs N  rounds per push case, and runs of every other case except build (default: 3)
  --json    print JSON instead of tables`;

const CLUSTER_SIZES = [MIN_CLUSTER_SIZE, 30, 300];

interface BenchmarkResults {
  facts: Record<string, string>;
  push?: PulumiAndAnsibleTimings[];
  plan?: PlanBenchmarkResult[];
  preview?: PreviewBenchmarkResult[];
  up?: PulumiUpBenchmarkResult[];
  build?: PulumiUpBenchmarkResult[];
}

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      runs: { type: "string", default: "3" },
      json: { type: "boolean" },
      help: { type: "boolean", short: "h" },
    },
  });
  const runs = Number(values.runs);
  const isSelected = (name: string): boolean => positionals.length === 0 || positionals.includes(name);
  const pushes = DEPLOYMENT_BENCHMARK_CASES.filter(
    ({ name }) => isSelected("push") || positionals.some((part) => name.includes(part)),
  );
  if (values.help || !Number.isInteger(runs) || runs < 1) {
    console.log(USAGE);
    return values.help ? 0 : 2;
  }
  const results: BenchmarkResults = { facts: await describeBenchmarkEnvironment() };
  try {
    if (isSelected("plan"))
      results.plan = await mapWithProgress(CLUSTER_SIZES, (servers) => measurePlanAndRenderTime(servers, runs));
    if (isSelected("preview"))
      results.preview = await mapWithProgress(CLUSTER_SIZES, (servers) => measurePulumiPreview(servers, runs));
    if (isSelected("up"))
      results.up = await mapWithProgress([MIN_CLUSTER_SIZE, 60], (servers) => measurePulumiUpOverhead(servers, runs));
    if (isSelected("build")) results.build = await mapWithProgress([MIN_CLUSTER_SIZE, 60], measureClusterCreation);
    if (pushes.length > 0) {
      const benchmark = await PulumiVersusAnsibleBenchmark.open("dev", join(ROOT, "Pulumi.dev.yaml"));
      try {
        results.facts.ansible = await benchmark.ansibleVersion();
        results.push = await mapWithProgress(pushes, (pushCase) => benchmark.run(pushCase, runs));
      } finally {
        await benchmark.close();
      }
    }
  } finally {
    // Also after an error, because the finished cases may have taken many minutes.
    if (Object.keys(results).length > 1) console.log(values.json ? toJson(results, 2) : formatResults(results));
  }
  if (Object.keys(results).length === 1) {
    console.error(`No benchmark matches ${positionals.join(" or ")}.\n${USAGE}`);
    return 2;
  }
  return 0;
}

async function mapWithProgress<From, To>(items: readonly From[], work: (item: From) => Promise<To>): Promise<To[]> {
  const results: To[] = [];
  for (const item of items) {
    process.stderr.write(`bench: ${typeof item === "object" ? (item as { name: string }).name : String(item)} …\n`);
    results.push(await work(item));
  }
  return results;
}

function formatResults({ facts: environment, push, plan, preview, up, build }: BenchmarkResults): string {
  const parts = [formatMarkdownTable(["", "value"], Object.entries(environment))];
  if (push) {
    const rows = push.map(({ name, pulumi, ansible }) => {
      const [pulumiTimes, ansibleTimes] = [computeMinMedianMax(pulumi), computeMinMedianMax(ansible)];
      return [
        name,
        String(pulumi.length),
        formatMedianAndRange(pulumiTimes, 1),
        formatMedianAndRange(ansibleTimes, 1),
        (pulumiTimes.median / ansibleTimes.median).toFixed(2),
      ];
    });
    parts.push(
      formatMarkdownTable(["push, seconds: median (min–max)", "runs each", "pulumi up", "Ansible", "ratio"], rows),
    );
  }
  if (plan) {
    const rows = plan.map(({ servers, characters, warm, cold }) => [
      String(servers),
      `${Math.round(characters / 1000)} kB`,
      formatMedianAndRange(warm, 0),
      formatMedianAndRange(cold, 0),
    ]);
    parts.push(formatMarkdownTable(["plan and render, ms: servers", "files", "warm", "fresh process"], rows));
  }
  if (preview) {
    const rows = preview.map(({ servers, resources, seconds }) => [
      String(servers),
      String(resources),
      formatMedianAndRange(seconds, 1),
    ]);
    parts.push(formatMarkdownTable(["pulumi preview, s: servers", "resources", "time"], rows));
  }
  for (const [variant, figures] of Object.entries({ "with stub providers": up, "in the cloud": build })) {
    if (!figures) continue;
    const rows = figures.map(({ servers, resources, msPerResource, state }) => [
      String(servers),
      String(resources),
      formatMedianAndRange(msPerResource, 0),
      `${(state / 1000).toFixed(1)} kB`,
    ]);
    parts.push(
      formatMarkdownTable(
        [`first pulumi up ${variant}: servers`, "resources", "ms per resource", "state per server"],
        rows,
      ),
    );
  }
  return parts.join("\n\n");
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
