import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { createServer } from "node:net";
import { hostname, userInfo } from "node:os";
import type { Stack } from "../../clients/pulumi/stack.ts";

/** A stack lock, as reported by a self-managed Pulumi backend (a local directory or an object store). */
export interface StackLock {
  user: string;
  host: string;
  pid: number;
  /** When the lock was taken, in Pulumi's timestamp format. */
  since: string;
}

const LOCK_LINE_PATTERN = /created by (\S+)@(\S+) \(pid (\d+)\) at (\S+)/g;

/** Parses the locks from Pulumi's "stack is locked" error. Returns an empty list for any other output. */
export function parseStackLocks(output: string): StackLock[] {
  return [...output.matchAll(LOCK_LINE_PATTERN)].map(([, user, host, pid, since]) => ({
    user: user!,
    host: host!,
    pid: Number(pid),
    since: since!,
  }));
}

/**
 * The status of the process that took a lock.
 * - `works`: it is still running.
 * - `gone`: it has exited.
 * - `another`: a newer Pulumi process has the same PID.
 * - `unseen`: it cannot be checked, because it ran on another machine or as another user, or because this process is
 *   in a container, which may share the host's name but sees only its own processes.
 */
export type LockHolderStatus = "works" | "gone" | "another" | "unseen";

/** The rounding error allowed when a process's start time is compared with the timestamp of a Pulumi stack lock. */
const CLOCK_TOLERANCE_SECONDS = 2;

export function checkLockHolder(
  { user, host, pid, since }: StackLock,
  local = inspectLocalProcesses(),
): LockHolderStatus {
  if (host !== local.host) return "unseen";
  // Match the lock's owner by its PID in any namespace (for containers) and by start time (because PIDs are reused).
  const samePid = local.engines.filter(({ numbers }) => numbers.includes(pid));
  if (samePid.some(({ startedAt }) => !(startedAt > Date.parse(since) / 1000 + CLOCK_TOLERANCE_SECONDS)))
    return "works";
  if (samePid.length > 0) return "another";
  return local.areAllProcessesVisible && user === local.user ? "gone" : "unseen";
}

/** The local host name, user and running Pulumi processes, used to decide whether a stack lock is stale. */
export interface LocalProcesses {
  host: string;
  user: string;
  /** Whether all processes of the machine are visible, at least those of this user. */
  areAllProcessesVisible: boolean;
  /** Each running Pulumi process: its PID in each of its namespaces, and its start time in seconds since the epoch. */
  engines: { numbers: number[]; startedAt: number }[];
}

/** The inode of the initial PID namespace on Linux (PROC_PID_INIT_INO). */
const ROOT_PID_NAMESPACE = "pid:[4026531836]";

export function inspectLocalProcesses(platform = process.platform): LocalProcesses {
  return {
    host: hostname(),
    user: userInfo().username,
    // Only Linux has the mutex of acquireRecoveryLock, which makes it safe to remove a stale lock without --unlock.
    areAllProcessesVisible: platform === "linux" && readlinkSync("/proc/self/ns/pid") === ROOT_PID_NAMESPACE,
    engines: platform === "linux" ? listEnginesFromProc() : listEnginesFromPs(),
  };
}

/** Lists the Pulumi processes on a system without /proc, such as macOS, where ps may print the program's full path. */
function listEnginesFromPs(): LocalProcesses["engines"] {
  const output = execFileSync("ps", ["-A", "-ww", "-o", "pid=", "-o", "lstart=", "-o", "comm="], {
    encoding: "utf8",
    env: { ...process.env, LC_ALL: "C", TZ: "UTC" },
  });
  return [...output.matchAll(/^ *(\d+) +(.+? \d{4}) +(?:.*\/)?pulumi *$/gm)].map(([, pid, start]) => ({
    numbers: [Number(pid)],
    startedAt: Date.parse(`${start!} UTC`) / 1000,
  }));
}

function listEnginesFromProc(): LocalProcesses["engines"] {
  const boot = Number(/^btime (\d+)$/m.exec(readProcFile("/proc/stat"))?.[1]);
  return readdirSync("/proc")
    .map(Number)
    .filter(Number.isInteger)
    .flatMap((pid) => {
      if (readProcFile(`/proc/${pid}/comm`).trim() !== "pulumi") return [];
      const [, numbers = String(pid)] = /^NSpid:\s*(.+)$/m.exec(readProcFile(`/proc/${pid}/status`)) ?? [];
      return [{ numbers: numbers.split(/\s+/).map(Number), startedAt: boot + readProcessStartSecondsSinceBoot(pid) }];
    });
}

/**
 * Returns a process's start time in seconds after boot: field 22 of /proc/PID/stat, in hundredths (see proc(5)). Field
 * 2 may contain spaces, and ends at the last parenthesis.
 */
function readProcessStartSecondsSinceBoot(pid: number): number {
  const stat = readProcFile(`/proc/${pid}/stat`);
  return Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[22 - 3]) / 100;
}

/** Reads a file in /proc. Returns an empty string if the process has exited. */
function readProcFile(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/** Describes who holds a Pulumi stack lock, and what to do if the lock may still be in use. */
export function describeStackLock(
  { user, host, pid, since }: StackLock,
  holder: LockHolderStatus,
  unlock: boolean,
): string {
  const prefix = `${user} on ${host} (pid ${pid}) has held the stack lock since ${since}`;
  if (holder === "works") return `${prefix}, and that Pulumi process is still running. Wait for it to finish.`;
  if (holder === "gone") return `${prefix}, but that process has exited. Removing the lock.`;
  if (unlock) return `${prefix}. Removing the lock because of --unlock.`;
  return holder === "another"
    ? `${prefix}, but the Pulumi process with that PID started later. If it is not working on this stack, rerun this command with --unlock.`
    : `${prefix}, and that process cannot be checked from here. If \`ps -p ${pid}\` on ${host} shows no Pulumi process, rerun this command with --unlock.`;
}

/**
 * Prevents concurrent recoveries of a stack on this machine. Both would see the same stale Pulumi lock, and the second
 * would then remove the lock that the first had just taken.
 *
 * The mutex is a Linux abstract socket, which is released however the process ends. Other systems need none: they
 * have no /proc to detect a stale lock with, so a lock is only removed there with --unlock.
 *
 * @throws if another recovery of the stack is running on this machine
 */
export async function acquireRecoveryLock({ options, env }: Stack): Promise<Disposable> {
  const stackKey = `${env["PULUMI_BACKEND_URL"] ?? ""} ${options.name}`;
  const path = `\0ha-cluster-recover-${hash("sha256", stackKey)}`;
  const server = createServer().unref().listen(path);
  await once(server, "listening").catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code === "EADDRINUSE")
      throw new Error(`Another \`ha-cluster recover\` is running for stack ${options.name}. Wait for it to finish.`);
  });
  return { [Symbol.dispose]: () => void server.close() };
}
