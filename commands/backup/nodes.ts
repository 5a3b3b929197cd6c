import type { ExecResult } from "../../clients/process/exec.ts";
import {
  type SshClient,
  SSH_FAILURE_EXIT_CODE,
  FIRST_COMMAND,
  LONG_COMMAND,
  type SshScriptOptions,
} from "../../clients/ssh/sshClient.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { sortUnique } from "../../core/base/collections.ts";
import { BACKUP_SETTINGS_FILE } from "../../core/tiers/backup/backupFiles.ts";
import { STORAGE_BACKUP_NAME } from "../../core/tiers/backup/proxy.ts";
import type { DeployedMachine } from "../../clients/pulumi/deployed.ts";
import { APP_DATABASE_NAME } from "../../core/tiers/database/users/users.ts";
import { filesOf, ServerFiles } from "../../core/state/ServerFiles.ts";

/** A database, store or storage server on which backup.sh can be run. */
export interface BackupNode {
  name: string;
  /**
   * The node's status flags, printed by `backup.sh part`: `writer` (accepts writes), `taker` (takes the backups),
   * `gap-since TIME` (its log chain broke) and
   * `shut` (application connections are blocked; `shut NAME` for an additional database).
   */
  flags: string[];
  run: (args: string, streams?: Pick<SshScriptOptions, "input" | "echo">) => Promise<ExecResult>;
}

export interface BackupNodes {
  /** The name of the data store that these nodes run. Absent for database nodes. */
  store?: string;
  reachable: BackupNode[];
  /** One error message for each server that could not be queried. */
  errors: string[];
}

export type BackupServer = Pick<DeployedMachine, "name" | "role" | "files">;

export const hasBackups = ({ files }: BackupServer): boolean => new ServerFiles(files).has(BACKUP_SETTINGS_FILE);

/** Returns the sorted names of the stores that have backups enabled, including the shared storage. */
export function listStoresWithBackups(machines: readonly BackupServer[]): string[] {
  const stores = machines.filter(({ role }) => role === "store" || role === "storage");
  return sortUnique(
    stores.flatMap(({ files }) => new ServerFiles(files).readSettings(BACKUP_SETTINGS_FILE)["ENGINE"] ?? []),
  );
}

/** Explains why the backups lack the shared folders. Undefined if they include them, or no folder is shared. */
export function describeOmittedSharedFolders(machines: readonly BackupServer[]): string | undefined {
  const { nfsExport, sharedMountSource } = filesOf(...machines);
  if (nfsExport !== undefined)
    return `The shared folders are on your NFS export ${nfsExport}, which ha-cluster neither backs up nor restores. Use your NFS server's own backups.`;
  if (sharedMountSource === undefined || listStoresWithBackups(machines).includes(STORAGE_BACKUP_NAME))
    return undefined;
  return "The shared folders are not backed up. Set `storage.backup: true`, then run: pulumi up";
}

/**
 * Queries which servers accept writes and which take backups, for the database or for the data store `store`. If a
 * server's usual jump host is down, another load balancer is used.
 *
 * @throws if backups are not configured
 */
export async function queryBackupNodes(
  fleet: Pick<SshClient, "run">,
  machines: readonly BackupServer[],
  store?: string,
): Promise<BackupNodes> {
  const servers = machines.filter((each) => hasBackups(each) && listStoresWithBackups([each])[0] === store);
  const omission = store === STORAGE_BACKUP_NAME && describeOmittedSharedFolders(machines);
  if (omission) throw new Error(omission);
  const section = store === STORAGE_BACKUP_NAME ? "" : "stores.";
  if (servers.length === 0 && store !== undefined)
    throw new Error(
      `This cluster has no backups of ${store}. Set \`${section}${store}.backup: true\`, then run: pulumi up`,
    );
  if (servers.length === 0)
    throw new Error(
      "This cluster has no backups. Add `backup` to the stack file (docs/backups.md), then run: pulumi up",
    );
  const nodes = await queryBackupNodeStatuses(fleet, servers, `${SERVER_SCRIPTS_DIR}/backup.sh`);
  return { ...(store !== undefined && { store }), ...nodes };
}

/** Reads each server's backup status flags over SSH. `script` is the backup.sh command, without a subcommand. */
export async function queryBackupNodeStatuses(
  fleet: Pick<SshClient, "run">,
  servers: readonly BackupServer[],
  script: string,
): Promise<BackupNodes> {
  const queryNode = async (name: string): Promise<BackupNode | string> => {
    const { code, stdout, stderr } = await fleet.run(name, `${script} part`, FIRST_COMMAND);
    if (code !== 0) return `Cannot query ${name}: ${stderr.trim()}`;
    const run: BackupNode["run"] = (args, streams) =>
      fleet.run(name, `${script} ${args}`, { ...LONG_COMMAND, ...streams });
    return { name, flags: stdout.split("\n"), run };
  };
  const all = await Promise.all(servers.map(({ name }) => queryNode(name)));
  return {
    reachable: all.filter((each) => typeof each !== "string"),
    errors: all.filter((each) => typeof each === "string"),
  };
}

/** Returns the same nodes with their flags and commands scoped to `database` instead of the default database. */
export function scopeNodesToDatabase(database: string, nodes: BackupNodes): BackupNodes {
  if (database === APP_DATABASE_NAME) return nodes;
  const reachable = nodes.reachable.map(({ name, flags, run }): BackupNode => ({
    name,
    flags: flags.filter((each) => each !== "shut").map((each) => (each === `shut ${database}` ? "shut" : each)),
    run: (args, streams) => run(`--database ${database} ${args}`, streams),
  }));
  return { ...nodes, reachable };
}

/** Returns the reachable node with the given role, or throws if there is none. */
export function requireNodeWithRole(role: "writer" | "taker", { reachable, errors, store }: BackupNodes): BackupNode {
  const node = reachable.find(({ flags }) => flags.includes(role));
  if (node) return node;
  const duty = role === "writer" ? "accepts writes" : "is assigned to take backups";
  const kind = `${store ?? "database"} server`;
  // A server that could not be asked may well have the role.
  const lines =
    errors.length === 0
      ? [`No ${kind} ${duty}.`]
      : [
          `Cannot reach the ${kind} that ${duty}.`,
          ...errors,
          "If the servers are only slow, raise HA_CLUSTER_SSH_TIMEOUT.",
        ];
  throw new Error([...lines, "For causes and fixes, run: ha-cluster verify"].join("\n"));
}

/** Returns the node that should run a scratch instance: the one that takes backups, or else the writer. */
export const chooseScratchNode = (nodes: BackupNodes): BackupNode =>
  nodes.reachable.find(({ flags }) => flags.includes("taker")) ?? requireNodeWithRole("writer", nodes);

export class BackupCommandError extends Error {
  readonly exitCode: ExecResult["code"];

  constructor(message: string, exitCode: ExecResult["code"]) {
    super(message);
    this.exitCode = exitCode;
  }
}

/** Runs backup.sh on a node and returns its output. Throws with the script's output if it fails. */
export async function runBackupCommand(node: BackupNode, args: string): Promise<string> {
  const result = await node.run(args);
  if (result.code === 0) return result.stdout.trimEnd();
  throw new BackupCommandError(describeBackupFailure(node, result), result.code);
}

/**
 * Runs backup.sh on the nodes in parallel. Throws only after all have finished, so that the caller can safely undo the
 * command.
 */
export async function runBackupCommandOnAll(nodes: readonly BackupNode[], args: string): Promise<void> {
  const runs = nodes.map((node) => runBackupCommand(node, args));
  await Promise.allSettled(runs);
  await Promise.all(runs);
}

export function describeBackupFailure({ name }: BackupNode, { code, stdout, stderr }: ExecResult): string {
  const connectionNote =
    code === SSH_FAILURE_EXIT_CODE
      ? `\nThe connection to ${name} was lost. Any operation already started there keeps running.`
      : "";
  return `${stdout}${stderr}`.trimEnd() + connectionNote;
}
