import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { exec } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";

/** Returns the process ID of the Pulumi engine that holds a stack's lock in a file backend. */
export function findEnginePid(state: string, stack: string): number | undefined {
  const locks = join(state, ".pulumi", "locks", "organization", "ha-cluster", stack);
  const [lock] = readdirSync(locks, { encoding: "utf8" }).filter((name) => name.endsWith(".json"));
  return lock === undefined ? undefined : (JSON.parse(readFileSync(join(locks, lock), "utf8")) as { pid: number }).pid;
}

/** Kills the Pulumi engine that holds the stack's lock and its plugins, then waits for the program to exit. */
export async function killEngine(state: string, stack: string): Promise<void> {
  const pid = findEnginePid(state, stack);
  if (pid === undefined) throw new Error(`no engine holds the lock of stack ${stack}`);
  // A suspended engine cannot start or reap plugins. Kill it last, because the plugins exit with it, and signalling
  // a process that is gone would throw.
  process.kill(pid, "SIGSTOP");
  const plugins = await listChildPids([pid]);
  const programs = await listChildPids(plugins);
  for (const each of [...plugins, pid]) process.kill(each, "SIGKILL");
  await until(
    "the Pulumi program to exit",
    () => filterRunningPids(programs),
    (left) => left.length === 0,
    { seconds: 20 },
  );
}

/** Lists the child processes whose command line contains `commandText`. */
export async function listChildPids(parents: readonly number[], commandText = ""): Promise<number[]> {
  const { stdout } = await exec("ps", ["-o", "pid=,args=", "--ppid", parents.join(",")]);
  return parsePids(
    stdout
      .split("\n")
      .filter((line) => line.includes(commandText))
      .map((line) => /^\s*\d+/.exec(line)?.[0] ?? "")
      .join("\n"),
  );
}

export async function filterRunningPids(processes: readonly number[]): Promise<number[]> {
  if (processes.length === 0) return [];
  const { stdout } = await exec("ps", ["-o", "pid=,state=", "-p", processes.join(",")]);
  // Ignore zombies, because a container may have no init process that reaps orphans.
  return [...stdout.matchAll(/(\d+) +[^Z ]$/gm)].map(([, each]) => Number(each));
}

function parsePids(text: string): number[] {
  return text.split("\n").map(Number).filter(Boolean);
}
