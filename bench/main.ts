import "../harness/isolateEnvironment";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "../clients/lab/paths";
import { measureBuild } from "./build";
import { facts } from "./facts";
import { measurePlan, type PlanFigures } from "./plan";
import { measurePreview, type PreviewFigures } from "./preview";
import { CASES, type Comparison, Contest } from "./push/compare";
import { shown, spread, table } from "./report";
import { SMALLEST } from "./stack";
import { measureUp, type UpFigures } from "./up/measure";

const USAGE = `npm run bench -- [--runs N] [--json] [CASE...]
  CASE      push, plan, preview, up, build, or part of the name of a push case, such as "one line" (default: all)
  --runs N  rounds per push case, and runs of every other case except build (default: 3)
  --json    print JSON instead of tables`;

const SERVERS = [SMALLEST, 30, 300];

interface Results {
  facts: Record<string, string>;
  push?: Comparison[];
  plan?: PlanFigures[];
  preview?: PreviewFigures[];
  up?: UpFigures[];
  build?: UpFigures[];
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
  const pushes = CASES.filter(({ name }) => isSelected("push") || positionals.some((part) => name.includes(part)));
  if (values.help || !Number.isInteger(runs) || runs < 1) {
    console.log(USAGE);
    return values.help ? 0 : 2;
  }
  const results: Results = { facts: await facts() };
  if (isSelected("plan")) results.plan = await each(SERVERS, (servers) => measurePlan(servers, runs));
  if (isSelected("preview")) results.preview = await each(SERVERS, (servers) => measurePreview(servers, runs));
  if (isSelected("up")) results.up = await each([SMALLEST, 60], (servers) => measureUp(servers, runs));
  if (isSelected("build")) results.build = await each([SMALLEST, 60], measureBuild);
  if (pushes.length > 0) {
    const benchmark = await Contest.open("dev", join(ROOT, "Pulumi.dev.yaml"));
    try {
      results.facts.ansible = await benchmark.ansibleVersion();
      results.push = await each(pushes, (pushCase) => benchmark.run(pushCase, runs));
    } finally {
      await benchmark.close();
    }
  }
  if (Object.keys(results).length === 1) {
    console.error(`No benchmark matches ${positionals.join(" or ")}.\n${USAGE}`);
    return 2;
  }
  console.log(values.json ? JSON.stringify(results, undefined, 2) : report(results));
  return 0;
}

async function each<From, To>(items: readonly From[], work: (item: From) => Promise<To>): Promise<To[]> {
  const results: To[] = [];
  for (const item of items) {
    process.stderr.write(`bench: ${typeof item === "object" ? (item as { name: string }).name : String(item)} …\n`);
    results.push(await work(item));
  }
  return results;
}

function report({ facts: environment, push, plan, preview, up, build }: Results): string {
  const parts = [table(["", "value"], Object.entries(environment))];
  if (push) {
    const rows = push.map(({ name, pulumi, ansible }) => {
      const [pulumiTimes, ansibleTimes] = [spread(pulumi), spread(ansible)];
      return [
        name,
        String(pulumi.length),
        shown(pulumiTimes, 1),
        shown(ansibleTimes, 1),
        (pulumiTimes.median / ansibleTimes.median).toFixed(2),
      ];
    });
    parts.push(table(["push, seconds: median (min–max)", "runs each", "pulumi up", "Ansible", "ratio"], rows));
  }
  if (plan) {
    const rows = plan.map(({ servers, characters, warm, cold }) => [
      String(servers),
      `${Math.round(characters / 1000)} kB`,
      shown(warm, 0),
      shown(cold, 0),
    ]);
    parts.push(table(["plan and render, ms: servers", "files", "warm", "fresh process"], rows));
  }
  if (preview) {
    const rows = preview.map(({ servers, resources, seconds }) => [
      String(servers),
      String(resources),
      shown(seconds, 1),
    ]);
    parts.push(table(["pulumi preview, s: servers", "resources", "time"], rows));
  }
  for (const [variant, figures] of Object.entries({ "with stub providers": up, "in the cloud": build })) {
    if (!figures) continue;
    const rows = figures.map(({ servers, resources, each, state }) => [
      String(servers),
      String(resources),
      shown(each, 0),
      `${(state / 1000).toFixed(1)} kB`,
    ]);
    parts.push(
      table([`first pulumi up ${variant}: servers`, "resources", "ms per resource", "state per server"], rows),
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
