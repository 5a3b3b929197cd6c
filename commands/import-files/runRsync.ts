import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { exec } from "../../clients/exec.ts";

const MAX_ERROR_LENGTH = 2000;

export interface RsyncResult {
  code: number | null;
  errors: string;
  /** The regular files that were sent, or would be in a dry run, and their size. */
  files: number;
  bytes: number;
  /** The number of new files, folders and links. */
  created: number;
}

export async function requireRsync(): Promise<void> {
  const result = await exec("rsync", ["--info=progress2", "--version"]).catch(() => undefined);
  if (result?.code !== 0)
    throw new Error(
      "Copying files needs rsync 3.1 or later on this machine. Run: apt-get install rsync, or brew install rsync",
    );
}

/** Runs rsync and returns its statistics. Its output goes to `onLine` and is not kept, because a copy can take days. */
export async function runRsync(
  args: string[],
  signal: AbortSignal,
  onLine?: (line: string) => void,
): Promise<RsyncResult> {
  signal.throwIfAborted();
  const child = spawn("rsync", ["--stats", "--no-human-readable", ...args], { stdio: ["ignore", "pipe", "pipe"] });
  const stop = () => child.kill();
  signal.addEventListener("abort", stop);
  let errors = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (errors = (errors + text).slice(0, MAX_ERROR_LENGTH)));
  const statistics = new Map<string, number>();
  createInterface({ input: child.stdout }).on("line", (line) => {
    const [, name, value] = /^((?:Number|Total) [a-z ]+): (\d+)/.exec(line) ?? [];
    if (name) statistics.set(name, Number(value));
    else onLine?.(line);
  });
  const [code] = (await once(child, "close")) as [number | null];
  signal.removeEventListener("abort", stop);
  signal.throwIfAborted();
  return {
    code,
    errors: errors.trim(),
    files: statistics.get("Number of regular files transferred") ?? 0,
    bytes: statistics.get("Total transferred file size") ?? 0,
    created: statistics.get("Number of created files") ?? 0,
  };
}
