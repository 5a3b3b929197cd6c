import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const HOUR_MS = 3600 * 1000;
const LONGEST_RUN_MS = 24 * HOUR_MS;

/** One listener removes them all: Node warns of more than ten. */
const made: string[] = [];

/**
 * A folder that this user alone can read, and that goes with this process, also where a signal ends it (interruption.ts). What a
 * killed one left goes with the next that has the same name, an hour later: releases are large.
 */
export function ownFolder(name: string): string {
  const prefix = `ha-cluster-${name}-`;
  for (const left of readdirSync(tmpdir()).filter((each) => each.startsWith(prefix))) {
    const path = join(tmpdir(), left);
    const { uid, mtimeMs } = statSync(path, { throwIfNoEntry: false }) ?? {};
    // In a container that shares the folder, whoever runs outside seems to have ended.
    const age = hasEnded(Number(/-(\d+)-\w+$/.exec(left)?.[1])) ? HOUR_MS : LONGEST_RUN_MS;
    if (uid === process.getuid?.() && mtimeMs! < Date.now() - age) rmSync(path, { recursive: true, force: true });
  }
  const path = mkdtempSync(join(tmpdir(), `${prefix}${process.pid}-`));
  if (made.push(path) === 1)
    process.on("exit", () => made.forEach((each) => rmSync(each, { recursive: true, force: true })));
  return path;
}

function hasEnded(pid: number): boolean {
  try {
    return process.kill(pid, 0) && false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH";
  }
}
