import { addAbortSignal, pipeline, type Readable } from "node:stream";
import { isatty } from "node:tty";
import { createGzip } from "node:zlib";
import { awaitUnlessInterrupted, interruptSignal } from "../../clients/process/interruption.ts";
import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { withSshAgent } from "../../clients/ssh/withSshAgent.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import { filesOf } from "../../core/state/ServerFiles.ts";
import { detectDeployedDatabaseEngine } from "../../core/tiers/database/engines.ts";
import { type BackupNodes, type BackupServer, queryBackupNodeStatuses, requireNodeWithRole } from "../backup/nodes.ts";

const NO_DATABASE_MESSAGE = "This stack has no database servers. Add `database` to it and run pulumi up.";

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

/** Added to the engine's usual port, which a database on the operator's machine may be using. */
const DEFAULT_PORT_OFFSET = 10_000;

/**
 * Forwards a loopback port to the database's port on the internal VIP, until a signal arrives.
 *
 * Connections then reach the database from a load balancer, and need a password. The tunnel must never end on a database
 * server, because an engine may trust those servers' addresses.
 */
export function openDatabaseTunnel(
  { machines, sshAccess }: DeployedCluster,
  localPort: number | undefined,
  print: (text: string) => void,
): Promise<never> {
  const balancers = machines.filter(({ role }) => role === "load-balancer");
  const databases = machines.filter(({ role }) => role === "database");
  const engine = detectDeployedDatabaseEngine(databases.flatMap(({ files }) => files))?.engine;
  const listener = balancers.map((each) => filesOf(each).databaseListener).find(Boolean);
  if (!engine || !listener) throw new Error(NO_DATABASE_MESSAGE);
  const port = localPort ?? engine.ports.clients.port + DEFAULT_PORT_OFFSET;
  const instructions = [
    `Forwarding 127.0.0.1:${port} to ${engine.title} at ${listener.address}:${listener.port}. Press Ctrl-C to stop.`,
    "Log in as one of `database.users`, or with the account from: ha-cluster exec -- printenv DATABASE_USER DATABASE_PASSWORD",
    ...(filesOf(...databases).databaseTlsLevel === "required"
      ? ["The database requires TLS. Turn it on in your client, without verification of the certificate."]
      : []),
  ];
  return withSshAgent(sshAccess, async (ssh) => {
    for (const { name } of balancers.filter(({ name }) => name in sshAccess.ssh)) {
      const failure = await ssh.connect(name);
      if (failure !== undefined) {
        console.error(`Cannot connect to ${name}: ${failure}`);
        continue;
      }
      let problem = `Cannot open the tunnel through ${name}. If port ${port} is in use, choose another with --port.`;
      await ssh.forwardPort(name, port, listener, () => {
        problem = `Lost the connection to ${name}. Run the command again.`;
        print(instructions.join("\n"));
      });
      throw new Error(problem);
    }
    throw new Error("Cannot open the tunnel, because no load balancer is reachable. Run: ha-cluster verify");
  });
}
