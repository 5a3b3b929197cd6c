import { addAbortSignal, pipeline, type Readable } from "node:stream";
import { isatty } from "node:tty";
import { createGzip } from "node:zlib";
import { awaitUnlessInterrupted, interruptSignal } from "../../clients/interruption.ts";
import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import { withSshAgent } from "../../clients/ssh/withSshAgent.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import { requireNodeWithRole } from "../backup/nodes.ts";
import { findDatabaseServers } from "./findDatabaseServers.ts";

export interface SqlLogin {
  database: string;
  user?: string;
  admin?: boolean;
}

/** Runs the database's own client on the writer, with this process's input and output. Returns its exit code. */
export function openSqlClient(
  { machines, sshAccess }: DeployedCluster,
  { database, user, admin }: SqlLogin,
  clientArgs: readonly string[],
): Promise<number> {
  return withSshAgent(sshAccess, async (ssh) => {
    const { engine, nodes } = await awaitUnlessInterrupted(findDatabaseServers(ssh, machines));
    const { name } = requireNodeWithRole("writer", nodes);
    const account = admin ? "admin" : user === undefined ? "default" : `user=${user}`;
    const script = isatty(0) ? undefined : compressScript();
    const args = [engine, database, account, script ? "script" : "terminal", ...clientArgs];
    const command = [
      // sudo logs its arguments, but not the environment.
      `export SQL_ARGUMENTS=${quoteForShell(args.map(quoteForShell).join(" "))};`,
      `exec sudo -n -E sh -c 'eval "exec ${SERVER_SCRIPTS_DIR}/sql.sh $SQL_ARGUMENTS"'`,
    ];
    try {
      // A remote terminal would merge stderr into stdout, and alter redirected data.
      return await ssh.runOnTerminal(name, command, [0, 1, 2].every(isatty), script);
    } finally {
      if (script) process.stdin.destroy();
    }
  });
}

/**
 * The server uses gzip's trailer to recognize a complete script. Ctrl-C also ends the program that writes the script, so
 * the trailer must not be sent after it.
 */
function compressScript(): Readable {
  return pipeline(process.stdin, addAbortSignal(interruptSignal, createGzip({ level: 1 })), () => undefined);
}
