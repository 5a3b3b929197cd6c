import "../harness/isolateEnvironment.ts";
import { existsSync, readFileSync } from "node:fs";
import { loadavg } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { exec } from "../../clients/process/exec.ts";
import { createPrivateFolder } from "../../clients/process/privateFolder.ts";
import { Stack } from "../../clients/pulumi/stack.ts";
import { unpackLatestRelease } from "../harness/unpackLatestRelease.ts";
import { Lab } from "../harness/lab/lab.ts";
import { getLabStackStateFolder, LAB_PASSPHRASE, ROOT } from "../harness/lab/paths.ts";
import { computeMinMedianMax, formatMarkdownTable, formatMedianAndRange } from "./report.ts";

const COMMANDS = [["status"], ["verify"], ["ssh", "app-dc1-1", "true"], ["server", "status"], ["history"], ["plan"]];

const USAGE = `usage: npm run bench:commands -- [--runs N] [--against CHECKOUT] [COMMAND…]

Times read-only commands on the cluster of \`npm run demo\`, in turns with 0.3.0 or with the version in CHECKOUT.
COMMAND is one of ${COMMANDS.map(([name]) => name).join(", ")} (default: all).`;

interface Timing {
  seconds: number;
  /** Of the command and the processes that it waited for, not of the servers or the cloud. */
  cpuSeconds: number;
}

/** Reads `cutime` and `cstime`; see proc(5). */
function readChildrenCpuSeconds(): number {
  const fields = readFileSync("/proc/self/stat", "utf8")
    .replace(/^.*\) /, "")
    .split(" ");
  return (Number(fields[13]) + Number(fields[14])) / 100;
}

async function timeCommand(checkout: string, { env, options }: Stack, [name, ...args]: string[]): Promise<Timing> {
  const { bin } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as { bin: { "ha-cluster": string } };
  const command = [bin["ha-cluster"], name!, "--stack", options.name, ...args];
  const [started, cpuBefore] = [performance.now(), readChildrenCpuSeconds()];
  const { code, stdout, stderr } = await exec(process.execPath, command, { cwd: checkout, env });
  // An older `verify` may report drift, or fail to preview the state that this version wrote.
  if (code > (name === "verify" && checkout !== ROOT ? 2 : 0))
    throw new Error(`${name!} failed in ${checkout}:\n${stdout}${stderr}`);
  return { seconds: (performance.now() - started) / 1000, cpuSeconds: readChildrenCpuSeconds() - cpuBefore };
}

async function compare(rival: string, stack: Stack, command: string[], runs: number): Promise<string[]> {
  const pairs: [ours: Timing, theirs: Timing][] = [];
  // The first pair fills the compilers' caches.
  for (let run = 0; run <= runs; run++)
    pairs.push([await timeCommand(ROOT, stack, command), await timeCommand(rival, stack, command)]);
  const format = (read: (ours: Timing, theirs: Timing) => number): string =>
    formatMedianAndRange(computeMinMedianMax(pairs.slice(1).map((pair) => read(...pair))), 2);
  return [
    command.join(" "),
    format((ours) => ours.seconds),
    format((_, theirs) => theirs.seconds),
    format((ours, theirs) => ours.seconds / theirs.seconds),
    format((ours, theirs) => ours.cpuSeconds / theirs.cpuSeconds),
    loadavg()[0]!.toFixed(1),
  ];
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    options: { runs: { type: "string", default: "3" }, against: { type: "string" } },
    allowPositionals: true,
  });
  const commands = COMMANDS.filter(([name]) => positionals.length === 0 || positionals.includes(name!));
  const isRivalMissing = values.against !== undefined && !existsSync(join(values.against, "package.json"));
  if (commands.length < positionals.length || isRivalMissing || !(Number(values.runs) >= 1)) throw new Error(USAGE);
  const stack = await Stack.openExisting({
    name: "dev",
    state: getLabStackStateFolder("dev"),
    passphrase: LAB_PASSPHRASE,
    environment: await new Lab("dev").environment(),
  });
  const rival =
    values.against === undefined ? await unpackLatestRelease(createPrivateFolder("bench")) : resolve(values.against);
  const rows = [];
  for (const command of commands) rows.push(await compare(rival, stack, command, Number(values.runs)));
  console.log(formatMarkdownTable(["", "seconds", "seconds before", "ratio", "ratio of CPU time", "load"], rows));
}

main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
