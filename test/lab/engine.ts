import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { exec } from "../../clients/exec";
import { until } from "../../clients/poll";

/** The engine that holds a stack's lock in a file backend. */
export function engineOf(state: string, stack: string): number | undefined {
  const locks = join(state, ".pulumi", "locks", "organization", "ha-cluster", stack);
  const [lock] = readdirSync(locks, { encoding: "utf8" }).filter((name) => name.endsWith(".json"));
  return lock === undefined ? undefined : (JSON.parse(readFileSync(join(locks, lock), "utf8")) as { pid: number }).pid;
}

/** Ends the engine that holds the stack's lock, and its plugins; then waits until the program has ended by itself. */
export async function killEngine(state: string, stack: string): Promise<void> {
  const pid = engineOf(state, stack);
  if (pid === undefined) throw new Error(`no engine holds the lock of stack ${stack}`);
  // Stopped, it starts no plugin and buries none. It goes last: they end with it, and could be gone before their signal.
  process.kill(pid, "SIGSTOP");
  const plugins = await childrenOf([pid]);
  const programs = await childrenOf(plugins);
  for (const each of [...plugins, pid]) process.kill(each, "SIGKILL");
  await until(
    "the program to end",
    () => alive(programs),
    (left) => left.length === 0,
    { seconds: 20 },
  );
}

/** @param named of those only whose command line has these words */
export async function childrenOf(parents: readonly number[], named = ""): Promise<number[]> {
  const { stdout } = await exec("ps", ["-o", "pid=,args=", "--ppid", parents.join(",")]);
  return pids(
    stdout
      .split("\n")
      .filter((line) => line.includes(named))
      .map((line) => /^\s*\d+/.exec(line)?.[0] ?? "")
      .join("\n"),
  );
}

export async function alive(processes: readonly number[]): Promise<number[]> {
  if (processes.length === 0) return [];
  const { stdout } = await exec("ps", ["-o", "pid=,state=", "-p", processes.join(",")]);
  // Nobody may be there to bury an orphan.
  return [...stdout.matchAll(/(\d+) +[^Z ]$/gm)].map(([, each]) => Number(each));
}

function pids(text: string): number[] {
  return text.split("\n").map(Number).filter(Boolean);
}
