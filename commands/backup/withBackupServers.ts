import { type BackupNodes, queryBackupNodes, describeOmittedSharedFolders, listStoresWithBackups } from "./nodes.ts";
import { awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { detectDeployedDatabaseEngine } from "../../core/tiers/database/engines.ts";
import { openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import type { StackSelection } from "../shared/options.ts";
import { type OperationWords, withOperationLock } from "../shared/withOperationLock.ts";
import { openDeployedStack } from "../shared/deployedStack.ts";

/** The servers that take and restore backups. */
export interface BackupServers {
  stackName: string;
  databaseNodes: BackupNodes;
  engine: string;
  /** The names of the data stores that have backups enabled. */
  stores: string[];
  /** Why the backups lack the shared folders, if they do. */
  omission: string | undefined;
  /** Returns the nodes of a data store, or the SQL database nodes if `store` is undefined. */
  findNodes: (store: string | undefined) => Promise<BackupNodes>;
}

/**
 * Connects to the backup servers and runs `action`. Work that has started on a server continues after a signal.
 *
 * @param operation given if `action` needs the operation lock
 */
export async function withBackupServers(
  selection: StackSelection,
  action: (servers: BackupServers) => Promise<number>,
  operation?: OperationWords,
): Promise<number> {
  const { stack, deployed } = await openDeployedStack(selection);
  const stackName = stack.options.name;
  await using fleet = openSshToDeployedServers(deployed, { ownSession: true });
  const run = async (): Promise<number> => {
    const databaseNodes = await awaitUnlessInterrupted(queryBackupNodes(fleet, deployed.machines));
    const engine = detectDeployedDatabaseEngine(deployed.machines.flatMap(({ files }) => files))!.name;
    const findNodes = async (store: string | undefined) =>
      store === undefined ? databaseNodes : awaitUnlessInterrupted(queryBackupNodes(fleet, deployed.machines, store));
    return action({
      stackName,
      databaseNodes,
      engine,
      stores: listStoresWithBackups(deployed.machines),
      findNodes,
      omission: describeOmittedSharedFolders(deployed.machines),
    });
  };
  return await (operation ? withOperationLock(stack, deployed, operation, run) : run());
}
