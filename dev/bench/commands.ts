import "../harness/isolateEnvironment.ts";
import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { exec } from "../../clients/process/exec.ts";
import { ROOT } from "../harness/lab/paths.ts";
import { createPrivateFolder } from "../../clients/process/privateFolder.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { ensureDeployed } from "../../test/cloud/harness/ensureDeployed.ts";
import { STACK_NAME, stackFile } from "../../test/cloud/harness/support.ts";

const USAGE = `usage: npm run bench:commands -- CHECKOUT [RUNS]

Times status, ssh and verify against the version of ha-cluster in CHECKOUT.
Prints the best of RUNS (default: 3). Builds a cluster in the lab's test project if there is none, and leaves it there.`;

const COMMANDS = [["status"], ["ssh", "app-dc1-1", "true"], ["verify"]];

type Action = () => Promise<unknown>;

async function measureSeconds(action: Action): Promise<number> {
  const started = performance.now();
  await action();
  return (performance.now() - started) / 1000;
}

async function compare(title: string, runs: number, rival: Action, ours: Action): Promise<void> {
  let [before, now] = [Infinity, Infinity];
  for (let run = 0; run < runs; run++) {
    before = Math.min(before, await measureSeconds(rival));
    now = Math.min(now, await measureSeconds(ours));
  }
  console.log(`${title}: ${now.toFixed(1)} s instead of ${before.toFixed(1)} s; ratio ${(now / before).toFixed(2)}`);
}

async function runCommandIn(checkout: string, { env, options }: Stack, [name, ...args]: string[]): Promise<void> {
  const selection = ["--stack", STACK_NAME, "--config-file", options.configFile!];
  const { bin } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as { bin: { "ha-cluster": string } };
  const command = [bin["ha-cluster"], name!, ...selection, ...args];
  const { code, stdout, stderr } = await exec(process.execPath, command, { cwd: checkout, env });
  // An older `verify` may report this version's files as drift.
  if (code > (name === "verify" && checkout !== ROOT ? 1 : 0)) throw new Error(stdout + stderr);
}

async function main([checkout = "", runs = "3"]: string[]): Promise<void> {
  if (!checkout || !existsSync(join(checkout, "package.json")) || !(Number(runs) >= 1)) throw new Error(USAGE);
  const stack = await ensureDeployed(stackFile(), createPrivateFolder("bench"));
  for (const command of COMMANDS) {
    // Fill the compilers' caches.
    for (const each of [checkout, ROOT]) await runCommandIn(each, stack, [command[0]!, "--help"]);
    const runIn = (folder: string) => () => runCommandIn(resolve(folder), stack, command);
    await compare(command.join(" "), Number(runs), runIn(checkout), runIn(ROOT));
  }
}

main(process.argv.slice(2)).catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
