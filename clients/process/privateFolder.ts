import { mkdtempSync, readdirSync, rmSync, statSync, utimes } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const HOUR_MS = 3600 * 1000;

/** The longest path of a Unix socket on macOS. Linux allows 107 bytes. */
const MAX_SOCKET_PATH_BYTES = 103;

/**
 * The temporary folders to remove at exit. They share one exit listener, because Node.js warns about more than ten
 * listeners.
 */
const foldersToRemoveAtExit: string[] = [];

/**
 * Creates a temporary folder that only this user can read. The folder is removed when the process exits, including
 * after a handled signal (interruption.ts). Folders of the same name left by killed processes may hold large
 * application archives, so they are removed too, once they are an hour old.
 */
export function createPrivateFolder(name: string, parent = tmpdir()): string {
  const prefix = `ha-cluster-${name}-`;
  for (const entry of readdirSync(parent).filter((each) => each.startsWith(prefix))) {
    const path = join(parent, entry);
    const { uid, mtimeMs } = statSync(path, { throwIfNoEntry: false }) ?? {};
    const isAbandoned = mtimeMs! < Date.now() - HOUR_MS && hasProcessExited(Number(/-(\d+)-\w+$/.exec(entry)?.[1]));
    if (uid === process.getuid?.() && isAbandoned) rmSync(path, { recursive: true, force: true });
  }
  const path = mkdtempSync(join(parent, `${prefix}${process.pid}-`));
  if (foldersToRemoveAtExit.push(path) === 1) {
    process.on("exit", () => foldersToRemoveAtExit.forEach((each) => rmSync(each, { recursive: true, force: true })));
    setInterval(touchFolders, HOUR_MS / 6).unref();
  }
  return path;
}

/** A container that shares the parent folder cannot see this process, and goes by the folders' age alone. */
function touchFolders(): void {
  const now = new Date();
  for (const path of foldersToRemoveAtExit) utimes(path, now, now, () => undefined);
}

/**
 * Returns a private folder for Unix sockets whose names have up to `nameBytes` bytes: the given folder if its path is
 * short enough, or else a new folder in /tmp. On macOS, the default temporary directory takes half of the path limit.
 */
export function ensureSocketFolder(folder: string, nameBytes: number): string {
  const isShortEnough = Buffer.byteLength(`${folder}/`) + nameBytes <= MAX_SOCKET_PATH_BYTES;
  return isShortEnough ? folder : createPrivateFolder("sockets", "/tmp");
}

function hasProcessExited(pid: number): boolean {
  try {
    return process.kill(pid, 0) && false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH";
  }
}
