import { spawn } from "node:child_process";
import { hash } from "node:crypto";
import { addAbortListener, once } from "node:events";
import { posix } from "node:path";
import { createInterface } from "node:readline";
import { exec } from "../../clients/process/exec.ts";
import { type SshClient, FIRST_COMMAND, LONG_COMMAND } from "../../clients/ssh/sshClient.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import { ServerFiles } from "../../core/state/ServerFiles.ts";
import { SHARED_FOLDERS_FILE, SHARED_MOUNT_POINT } from "../../core/tiers/app/render/sharedFolders.ts";

const PROGRESS_INTERVAL_MS = 5000;
const BLOCK_BYTES = 4096;
/** The application keeps writing during the copy, so it is left 5% of the storage, up to this size. */
const MAX_RESERVED_BYTES = 2 ** 30;
/** rsync's exit code if a source file was deleted during the copy, which is normal on a live site. */
const EXIT_FILES_VANISHED = 24;
const EXIT_PROTOCOL_ERROR = 2;

export interface FileImportTarget {
  fleet: SshClient;
  /** The application servers of one group. Their NFS mounts outlast a failover of the storage. */
  servers: readonly { name: string; files: readonly { path: string; text: string }[] }[];
  /** A shared folder or one of its subfolders, relative to the release. */
  folder: string;
}

export interface FileImportOptions {
  overwrite: boolean;
  print: (text: string) => void;
  signal: AbortSignal;
}

/** Copies the contents of a local folder into a shared folder. Running it again continues an interrupted copy. */
export async function importFiles(
  source: string,
  target: FileImportTarget,
  { overwrite, print, signal }: FileImportOptions,
): Promise<void> {
  const folder = requireSharedFolder(target);
  await requireRsync();
  const { name, run } = await connectToMount(target);
  const destination = quoteForShell(`${SHARED_MOUNT_POINT}/${folder}`);
  // Incomplete files stay outside all shared folders, but on their file system, so that a rename publishes them.
  const id = hash("sha256", `${source}\0${folder}`).slice(0, 12);
  const staging = `${SHARED_MOUNT_POINT}/.ha-cluster-import-${id}`;
  const receiver = runAsApplication(`cd ${destination} && exec nice rsync "$@"`);
  const rsync = async (options: string[], onLine?: (line: string) => void): Promise<RsyncResult> => {
    const args = [
      ...["--recursive", "--links", "--safe-links", "--times", "--omit-dir-times", "--chmod=u+rwX", ...options],
      ...[`--rsync-path=sudo -n ${receiver} rsync`, ...target.fleet.rsyncArguments(source, name)],
    ];
    let result = await runRsync(args, signal, onLine);
    // rsync finds a partial file by its base name. It fails if two files have that name, and the first has used it up.
    if (result.code === EXIT_PROTOCOL_ERROR) {
      await run(`find ${staging}/partial -type f -delete`);
      result = await runRsync(args, signal, onLine);
    }
    if (result.code === 0 || result.code === EXIT_FILES_VANISHED) return result;
    throw new Error(
      `Cannot copy to ${folder} on ${name}:\n${result.errors}\nFix the cause, and run the same command to continue.`,
    );
  };

  print(`Comparing ${source} with ${folder} on ${name}`);
  await run(`rm -rf ${staging}/incoming && mkdir -p ${destination} ${staging}/incoming ${staging}/partial`);
  const selection = overwrite ? [] : ["--ignore-existing"];
  const planned = await rsync(["--dry-run", "--info=name", "--out-format=%i", ...selection], (line) => {
    if (/^(ignoring|skipping) /.test(line)) print(`WARNING: ${line}`);
  });
  const kept = overwrite ? 0 : (await rsync(["--dry-run", "--existing"])).files;
  requireFreeSpace(planned, await run(`stat -f -c '%S %b %a %c %d' ${staging} && du -sB1 ${staging} | cut -f 1`));

  print(`Copying ${describeFiles(planned)}`);
  await rsync(
    [...selection, `--temp-dir=${staging}/incoming`, `--partial-dir=${staging}/partial`, "--info=progress2"],
    createProgressPrinter(planned, print),
  );
  await run(`rm -rf ${staging}`);
  print(`Copied ${describeFiles(planned)} into ${folder}.`);
  if (kept > 0) print(`Kept existing files whose size or time differs (${kept}). To replace them, add --overwrite.`);
}

function requireSharedFolder({ servers, folder }: FileImportTarget): string {
  const shared = new ServerFiles(servers[0]?.files ?? []).readList(SHARED_FOLDERS_FILE);
  const normalized = posix.normalize(`${folder}/`);
  if (shared.some((each) => normalized.startsWith(`${each}/`))) return normalized.slice(0, -1);
  throw new Error(
    `${folder} is not in a shared folder (this group shares ${shared.join(", ") || "none"}). Add it to \`appServers.<name>.shared\`, then run: pulumi up`,
  );
}

/** The application can put symbolic links into shared folders, so root must not write there. */
const runAsApplication = (script: string): string =>
  `setpriv --reuid=www-data --regid=www-data --clear-groups sh -c ${quoteForShell(`cd / && umask 022 && ${script}`)}`;

/** Finds a server that has the storage mounted. */
async function connectToMount({ fleet, servers }: FileImportTarget) {
  const problems: string[] = [];
  for (const { name } of servers) {
    const mount = await fleet.run(name, `mountpoint ${SHARED_MOUNT_POINT} >&2`, FIRST_COMMAND);
    const run = async (script: string): Promise<string> => {
      const { code, stdout, stderr } = await fleet.run(name, runAsApplication(script), LONG_COMMAND);
      if (code !== 0) throw new Error(`Cannot use the shared storage on ${name}: ${stderr.trim()}`);
      return stdout;
    };
    if (mount.code === 0) return { name, run };
    problems.push(`${name}: ${mount.stderr.trim()}`);
  }
  throw new Error(
    [
      "No reachable server has the shared storage mounted. For causes and fixes, run: ha-cluster verify",
      ...problems,
    ].join("\n"),
  );
}

function requireFreeSpace({ bytes, created }: RsyncResult, facts: string): void {
  const [blockSize = 0, blocks = 0, freeBlocks = 0, inodes = 0, freeInodes = 0, stagedBytes = 0] = facts
    .split(/\s+/)
    .map(Number);
  const needed = bytes + created * BLOCK_BYTES - stagedBytes;
  const available = Math.max(0, blockSize * freeBlocks - Math.min((blockSize * blocks) / 20, MAX_RESERVED_BYTES));
  const fix = "Nothing was copied. Deploy a larger `storage.size`, or make room on your own NFS server.";
  if (needed > available)
    throw new Error(
      `The files need ${formatSize(needed)}, but the storage has room for ${formatSize(available)}. ${fix}`,
    );
  // File systems without a limit, such as Btrfs, report no inodes at all.
  if (inodes > 0 && created > freeInodes)
    throw new Error(`The files need ${created} inodes, but the storage has ${freeInodes} left. ${fix}`);
}

/** rsync's own percentage includes the files that it skips, so it would stay low when a copy is resumed. */
function createProgressPrinter({ bytes }: RsyncResult, print: (text: string) => void): (line: string) => void {
  let printedAt = 0;
  return (line) => {
    const done = Number(/^ *(\d+) +\d+% /.exec(line)?.[1]);
    if (!done || Date.now() < printedAt + PROGRESS_INTERVAL_MS) return;
    printedAt = Date.now();
    print(`  ${formatSize(done)} (${Math.min(100, Math.floor((100 * done) / bytes))}%)`);
  };
}

const describeFiles = ({ files, bytes }: RsyncResult): string =>
  `${files} file${files === 1 ? "" : "s"} (${formatSize(bytes)})`;

const formatSize = (bytes: number): string =>
  bytes < 2 ** 30 ? `${(bytes / 2 ** 20).toFixed(1)} MiB` : `${(bytes / 2 ** 30).toFixed(1)} GiB`;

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
  using _listener = addAbortListener(signal, () => child.kill());
  let errors = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (errors = (errors + text).slice(0, MAX_ERROR_LENGTH)));
  const statistics = new Map<string, number>();
  createInterface({ input: child.stdout }).on("line", (line) => {
    const [, name, value] = /^((?:Number|Total) [a-z ]+): (\d+)/.exec(line) ?? [];
    if (name) statistics.set(name, Number(value));
    else onLine?.(line);
  });
  const [code] = (await once(child, "close")) as [number | null];
  signal.throwIfAborted();
  return {
    code,
    errors: errors.trim(),
    files: statistics.get("Number of regular files transferred") ?? 0,
    bytes: statistics.get("Total transferred file size") ?? 0,
    created: statistics.get("Number of created files") ?? 0,
  };
}
