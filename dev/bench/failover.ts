import "../harness/isolateEnvironment.ts";
import { mkdirSync, mkdtempDisposableSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Lab } from "../harness/lab/lab.ts";
import { LAB_PASSPHRASE, ROOT, getLabStackStateFolder } from "../harness/lab/paths.ts";
import { openLabDrillSetup } from "../harness/labSetting.ts";
import { StackFile } from "../harness/stackFile.ts";
import { faultByName, faults } from "../../commands/drill/faults/index.ts";
import { conductDrill } from "../../commands/drill/runTrial.ts";
import { computeDrillMetrics, measureRecoveryMs } from "../../commands/drill/figures.ts";
import { checkFailoverGuarantees, computeVrrpFailoverLimitMs } from "../../commands/drill/guarantees.ts";
import { Stack } from "../../clients/pulumi/stack.ts";
import { formatFailoverTable, type FaultRunResult } from "./failoverTable.ts";
import { benchmarkSickServers, listSickCases } from "./sick/main.ts";
import { toJson } from "./toJson.ts";
import { findDataServiceUnderTest } from "../../commands/drill/writes.ts";

const USAGE = `npm run bench:failover -- [--runs N] [--advert SECONDS,…] [--fault NAME,…] [--of TIER] [--hold SECONDS] [--rate N] [--records DIR]
Injects every fault into the dev stack in the lab cloud, and prints the impact of each as a Markdown table.
Exits with 1 if a run misses a time limit or another guarantee in docs/fail-over.md.
  --runs N           runs per fault (default: 3)
  --advert LIST      values of vrrp.advertInterval to test (default: the stack's). The stack is restored afterwards
  --fault LIST       run only these faults. The fault "nothing" shows whether VIPs move on their own
  --of TIER          the target of the writer faults: database (default), storage or a store
  --hold SECONDS     least duration of each fault (default: 10)
  --rate N           new connections per second to each address (default: 10)
  --records DIR      also save the raw observations of each run to DIR, as JSON
  --sick ENGINE      instead, build a PHP site with galera or postgresql, and make one server at a time sick.
                     Takes --runs and --fault, and empties the lab's project "test"`;

const STACK_FILE = join(ROOT, "Pulumi.dev.yaml");

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      runs: { type: "string", default: "3" },
      advert: { type: "string" },
      fault: { type: "string" },
      sick: { type: "string" },
      of: { type: "string", default: "database" },
      hold: { type: "string", default: "10" },
      rate: { type: "string", default: "10" },
      records: { type: "string" },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(USAGE);
    return;
  }
  if (values.sick !== undefined) return runSickBenchmark(values.sick, values.fault?.split(","), Number(values.runs));
  const names = (values.fault?.split(",").map(faultByName) ?? faults).map(({ name }) => name);
  const lab = new Lab("dev");
  const folder = mkdtempSync(join(tmpdir(), "ha-cluster-failover-"));
  const options = { name: "dev", state: getLabStackStateFolder("dev"), passphrase: LAB_PASSPHRASE };
  const environment = await lab.environment();
  const intervals = values.advert?.split(",").map(Number) ?? [undefined];
  try {
    for (const interval of intervals) {
      const configFile = interval === undefined ? STACK_FILE : join(folder, "Pulumi.dev.yaml");
      if (interval !== undefined) StackFile.read(STACK_FILE).set("vrrp.advertInterval", interval).write(configFile);
      const stack = await Stack.open({ ...options, configFile, environment });
      if (interval !== undefined) await stack.up();
      await benchmarkFaults(stack, configFile, names, {
        ...{ lab, folder, runs: Number(values.runs), hold: Number(values.hold), rate: Number(values.rate) },
        tierName: values.of,
        ...(values.records === undefined ? {} : { records: values.records }),
      });
    }
  } finally {
    if (values.advert !== undefined) await (await Stack.open({ ...options, environment })).up();
    rmSync(folder, { recursive: true, force: true });
  }
}

async function runSickBenchmark(engine: string, selected: string[] | undefined, runs: number): Promise<void> {
  if (engine !== "galera" && engine !== "postgresql") throw new Error("--sick accepts: galera, postgresql");
  const all = listSickCases(engine);
  if (selected?.some((name) => !all.includes(name))) throw new Error(`--fault accepts: ${all.join(", ")}`);
  using folder = mkdtempDisposableSync(join(tmpdir(), "ha-cluster-failover-"));
  const missed = await benchmarkSickServers(engine, selected ?? all, { runs, folder: folder.path });
  for (const line of missed) console.error(`FAILED  ${line}`);
  if (missed.length > 0) process.exitCode = 1;
}

interface FaultBenchmarkOptions {
  lab: Lab;
  folder: string;
  runs: number;
  hold: number;
  rate: number;
  tierName: string;
  records?: string;
}

/** Runs each fault the requested number of times and prints the results, including partial ones after an error. */
async function benchmarkFaults(
  stack: Stack,
  configFile: string,
  names: readonly string[],
  options: FaultBenchmarkOptions,
): Promise<void> {
  const { lab, folder, runs, hold, rate, tierName, records } = options;
  const setup = await openLabDrillSetup(stack, lab, configFile, folder);
  const measured: FaultRunResult[] = [];
  const missed: string[] = [];
  try {
    for (let run = 1; run <= runs; run++)
      for (const name of names) {
        const fault = faultByName(name);
        const tier = fault.kind === "writer" ? findDataServiceUnderTest(setup.plan, tierName) : undefined;
        const result = await conductDrill({ ...setup, tier, hold, perSecond: rate }, fault);
        const { record, finalHealth } = result;
        const metrics = computeDrillMetrics(record);
        measured.push({
          fault: name,
          figures: metrics,
          lag: record.maxSendDelayMs,
          problems: finalHealth.problems,
          ...(fault.recovery && { servedAfter: measureRecoveryMs(record) }),
        });
        for (const { text, isMet } of checkFailoverGuarantees(result, metrics, setup.advertInterval, 1000 / rate))
          if (!isMet) missed.push(`FAILED  ${name}, run ${run}: ${text}`);
        console.error(
          `run ${run} ${name}: ${metrics.ipv4?.longest} / ${metrics.ipv6?.longest} ms ${finalHealth.problems.join(", ")}`,
        );
        if (records === undefined) continue;
        mkdirSync(records, { recursive: true });
        writeFileSync(join(records, `${setup.advertInterval}-${name}-${run}.json`), toJson(result));
      }
  } finally {
    await setup.fleet.close();
    const limit = Math.round(computeVrrpFailoverLimitMs(setup.advertInterval));
    console.log(`advertInterval ${setup.advertInterval} s: the lowest-priority backup takes over within ${limit} ms\n`);
    console.log(`${formatFailoverTable(measured)}\n`);
    for (const line of missed) console.error(line);
    if (missed.length > 0) process.exitCode = 1;
  }
}

main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
