import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const HOUR_MS = 3600 * 1000;
const LONGEST_RUN_MS = 24 * HOUR_MS;

/** A single exit listener removes all these folders, because Node.js warns about more than ten listeners. */
const createdFolders: string[] = [];

/**
 * Creates a temporary folder that only this user can read. It is removed when the process exits, including after a
 * handled signal (interruption.ts). Because releases are large, folders of the same name left by killed processes are
 * removed too, once they are an hour old.
 */
export function createPrivateFolder(name: string): string {
  const prefix = `ha-cluster-${name}-`;
  for (const entry of readdirSync(tmpdir()).filter((each) => each.startsWith(prefix))) {
    const path = join(tmpdir(), entry);
    const { uid, mtimeMs } = statSync(path, { throwIfNoEntry: false }) ?? {};
    // Wait an hour even if the PID is gone: from inside a container that shares the folder, outside processes are
    // invisible.
    const maxAgeMs = hasProcessExited(Number(/-(\d+)-\w+$/.exec(entry)?.[1])) ? HOUR_MS : LONGEST_RUN_MS;
    if (uid === process.getuid?.() && mtimeMs! < Date.now() - maxAgeMs) rmSync(path, { recursive: true, force: true });
  }
  const path = mkdtempSync(join(tmpdir(), `${prefix}${process.pid}-`));
  if (createdFolders.push(path) === 1)
    process.on("exit", () => createdFolders.forEach((each) => rmSync(each, { recursive: true, force: true })));
  return path;
}

function hasProcessExited(pid: number): boolean {
  try {
    return process.kill(pid, 0) && false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH";
  }
}
