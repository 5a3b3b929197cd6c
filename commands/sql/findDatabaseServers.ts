import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { detectDeployedDatabaseEngine } from "../../core/tiers/database/engines.ts";
import { type BackupNodes, type BackupServer, queryBackupNodeStatuses } from "../backup/nodes.ts";

export const NO_DATABASE_MESSAGE = "This stack has no database servers. Add `database` to it and run pulumi up.";

export interface DatabaseServers {
  /** The engine's name in the stack file. */
  engine: string;
  nodes: BackupNodes;
}

/** Asks the database servers for their roles. Also works for a stack without backups. */
export async function findDatabaseServers(
  fleet: Pick<SshClient, "run">,
  machines: readonly BackupServer[],
): Promise<DatabaseServers> {
  const servers = machines.filter(({ role }) => role === "database");
  const engine = detectDeployedDatabaseEngine(servers.flatMap(({ files }) => files))?.name;
  if (engine === undefined) throw new Error(NO_DATABASE_MESSAGE);
  const outdated = "the scripts installed on this server are too old for this command. Run pulumi up first.";
  const script = `[ -e ${SERVER_SCRIPTS_DIR}/export.sh ] || { echo '${outdated}' >&2; exit 1; }; ${SERVER_SCRIPTS_DIR}/backup.sh --engine ${engine}`;
  return { engine, nodes: await queryBackupNodeStatuses(fleet, servers, script) };
}
