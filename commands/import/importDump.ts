import { randomBytes } from "node:crypto";
import { pipeline, Readable } from "node:stream";
import { createGzip } from "node:zlib";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { type SshClient, SSH_FAILURE_EXIT_CODE } from "../../clients/ssh/sshClient.ts";
import type { DatabaseEngine } from "../../core/tiers/database/engine.ts";
import { detectDeployedDatabaseEngine } from "../../core/tiers/database/engines.ts";
import {
  scopeNodesToDatabase,
  hasBackups,
  runBackupCommand,
  type BackupNodes,
  queryBackupNodeStatuses,
  type BackupServer,
  requireNodeWithRole,
} from "../backup/nodes.ts";
import { checkDumpFile, readDump } from "./readDump.ts";
import { areApplicationsLockedOut, readmitApplications } from "../restore/restore.ts";

/** The exit code of `backup.sh import replace` when the import failed and the database has its previous data. */
const EXIT_DATA_UNCHANGED = 3;
const PROGRESS_INTERVAL_MS = 5000;
/** Starts a line about something that the imported database loses. import-ENGINE.sh prints such lines too. */
const WARNING_PREFIX = "WARNING: ";

export interface ImportTarget {
  database: string;
  engine: DatabaseEngine;
  nodes: BackupNodes;
  hasBackups: boolean;
}

export interface ImportOptions {
  replace: boolean;
  skipEndCheck: boolean;
  print: (text: string) => void;
  /** Prompts the operator before an import that deletes data or has warnings. Resolves to true to proceed. */
  confirm: (warning: string) => Promise<boolean>;
  /** Aborts the import. Ignored once applications have been locked out of the database. */
  signal: AbortSignal;
}

/** Finds the database engine and the servers to import a dump into. Also works for a stack without backups. */
export async function findImportTarget(
  fleet: Pick<SshClient, "run">,
  machines: readonly BackupServer[],
  database: string,
): Promise<ImportTarget> {
  const servers = machines.filter(({ role }) => role === "database");
  const deployed = detectDeployedDatabaseEngine(servers.flatMap(({ files }) => files));
  if (!deployed) throw new Error("This stack has no database servers. Add `database` to it and run pulumi up.");
  const outdated = "the scripts installed on this server are too old for this import. Run pulumi up first.";
  const script = `grep -qs OWN_TABLE_PREFIX ${SERVER_SCRIPTS_DIR}/import.sh || { echo '${outdated}' >&2; exit 1; }; ${SERVER_SCRIPTS_DIR}/backup.sh --engine ${deployed.name}`;
  const nodes = scopeNodesToDatabase(database, await queryBackupNodeStatuses(fleet, servers, script));
  return { database, engine: deployed.engine, nodes, hasBackups: servers.some(hasBackups) };
}

/**
 * Replaces a database with an SQL dump, after test-loading the dump into a temporary database instance. An error
 * reports the state of the database and the next step.
 */
export async function importDump(file: string, target: ImportTarget, options: ImportOptions): Promise<void> {
  const { database, nodes } = target;
  const { print, signal } = options;
  const writer = requireNodeWithRole("writer", nodes);
  const id = randomBytes(4).toString("hex");
  let isEmpty: boolean;
  try {
    const count = Number(await runBackupCommand(writer, "import count"));
    const contents = `Database ${database} is not empty (tables, views and routines: ${count}).`;
    isEmpty = count === 0;
    if (!isEmpty && !options.replace) throw new Error(`${contents} Add --replace to overwrite it.`);
    const hasWarnings = await uploadAndTestDump(file, id, target, options);
    // Ask last, when the operator has seen how the imported database will differ from the original.
    const reasons = [
      ...(hasWarnings ? ["The imported database will differ from the original; see the warnings above."] : []),
      ...(isEmpty ? [] : describeReplacement(contents, target)),
    ];
    if (reasons.length > 0 && !(await options.confirm(reasons.join("\n"))))
      throw new Error("The import was not confirmed. --yes skips the question.");
    signal.throwIfAborted();
  } catch (cause) {
    await writer.run(`import remove ${id}`);
    signal.throwIfAborted();
    throw new Error(`${(cause as Error).message}\nDatabase ${database} was not changed.`, { cause });
  }

  print(`Locking applications out of database ${database}`);
  try {
    await runBackupCommand(writer, "shut");
    const disconnects = nodes.reachable.map((node) => runBackupCommand(node, "disconnect"));
    await Promise.allSettled(disconnects);
    await Promise.all(disconnects);
  } catch (error) {
    await writer.run(`import remove ${id}`);
    throw await unlockDatabaseAfterFailedImport((error as Error).message, target);
  }
  const { code, stderr } = await writer.run(`import replace ${id}${isEmpty ? "" : " force"}`, {
    echo: createStdoutLinePrinter(print),
  });
  if (code === EXIT_DATA_UNCHANGED) throw await unlockDatabaseAfterFailedImport(stderr.trim(), target);
  if (code === SSH_FAILURE_EXIT_CODE)
    throw new Error(
      `Lost the connection to ${writer.name}. If the server is running, it finishes the import and lets applications in. ` +
        "If they stay locked out, run the import again with --replace.",
    );
  if (code !== 0)
    throw new Error(
      `${stderr.trim()}\nDatabase ${database} may be incomplete, so applications stay locked out. Fix the cause and run the import again with --replace.`,
    );
  print(`Imported ${file} into database ${database}. Applications can connect again.`);
}

/**
 * Puts back the data that an interrupted import had set aside, and unblocks application connections. Returns the
 * message to print.
 */
export async function unblockApplicationsAfterImport({ database, nodes }: ImportTarget): Promise<string> {
  if (!areApplicationsLockedOut(nodes)) return `Applications are not locked out of database ${database}.`;
  await readmitApplications(nodes);
  return `Applications can connect to database ${database} again.`;
}

function describeReplacement(contents: string, target: ImportTarget): string[] {
  return [
    ...target.nodes.errors,
    `${contents} The import deletes its contents${target.hasBackups ? " after backing them up" : ", and this stack has no backups"}.`,
    "Applications are locked out while the dump is loaded.",
  ];
}

/** @returns whether it printed a warning */
async function uploadAndTestDump(
  file: string,
  id: string,
  target: ImportTarget,
  options: ImportOptions,
): Promise<boolean> {
  const { signal, skipEndCheck } = options;
  let hasWarnings = false;
  const print = (line: string): void => {
    hasWarnings ||= line.startsWith(WARNING_PREFIX);
    options.print(line);
  };
  const writer = requireNodeWithRole("writer", target.nodes);
  const size = checkDumpFile(file);
  const adapter = target.engine.dumpFormat.createAdapter(target.database);
  let printedAt = Date.now();
  const onProgress = (bytes: number): void => {
    if (Date.now() < printedAt + PROGRESS_INTERVAL_MS) return;
    printedAt = Date.now();
    print(`Upload: ${Math.round(bytes / 2 ** 20)} MiB${size > 0 ? ` (${Math.floor((100 * bytes) / size)}%)` : ""}`);
  };
  let readError: Error | undefined;
  async function* read(): AsyncIterable<Buffer> {
    try {
      yield* readDump(file, target.engine, adapter, { skipEndCheck, onProgress });
    } catch (error) {
      readError = error as Error;
      throw error;
    }
  }
  // When the server ends the upload, the broken pipe is thrown into this generator, and so is not taken for a read error.
  async function* readUntilAborted(): AsyncIterable<Buffer> {
    for await (const chunk of read()) {
      signal.throwIfAborted();
      yield chunk;
    }
  }
  const runStep = async (step: string, input: Readable | string): Promise<void> => {
    const { code, stderr } = await writer.run(`import ${step} ${id}`, { input, echo: createStdoutLinePrinter(print) });
    if (code !== 0) throw readError ?? new Error(stderr.trim() || `Lost the connection to ${writer.name}.`);
  };
  print(`Uploading ${file} to ${writer.name}`);
  // If reading the dump fails, the gzip stream ends without a trailer, so the server discards the upload.
  const sql = Readable.from(readUntilAborted(), { objectMode: false });
  await runStep(
    "upload",
    pipeline(sql, createGzip({ level: 1 }), () => undefined),
  );
  for (const [change, count] of adapter.changes) print(`  ${change} (${count})`);
  const decode = (text: string): string => Buffer.from(text, "latin1").toString();
  for (const note of adapter.notes) print(`NOTE: ${decode(note)}`);
  for (const warning of adapter.warnings) print(WARNING_PREFIX + decode(warning));
  await runStep("test", adapter.databaseSetup);
  return hasWarnings;
}

/**
 * Unblocks application connections after a failed import, and returns the error to throw. A database that an earlier
 * restore or import had locked stays locked, because its data may be incomplete.
 */
async function unlockDatabaseAfterFailedImport(cause: string, { database, nodes }: ImportTarget): Promise<Error> {
  const isOpen =
    !areApplicationsLockedOut(nodes) && (await requireNodeWithRole("writer", nodes).run("resume")).code === 0;
  const access = isOpen
    ? "Applications can connect again."
    : `Applications stay locked out until an import succeeds, or until: ha-cluster import --reopen --database ${database}`;
  return new Error(`${cause}\nDatabase ${database} has its previous data. ${access}`);
}

/** Prints the complete lines of a command's standard output. */
function createStdoutLinePrinter(print: (line: string) => void): (text: string, stream: "stdout" | "stderr") => void {
  let rest = "";
  return (text, stream) => {
    if (stream !== "stdout") return;
    const lines = (rest + text).split("\n");
    rest = lines.pop()!;
    for (const line of lines) print(line);
  };
}
