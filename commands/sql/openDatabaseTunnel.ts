import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import { withSshAgent } from "../../clients/ssh/withSshAgent.ts";
import { filesOf } from "../../core/state/ServerFiles.ts";
import { detectDeployedDatabaseEngine } from "../../core/tiers/database/engines.ts";
import { NO_DATABASE_MESSAGE } from "./findDatabaseServers.ts";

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
