import type { DeployedCluster, DeployedMachine } from "../../clients/pulumi/deployed.ts";
import type { SshAccess } from "../../clients/pulumi/sshAccess.ts";
import { getAppGroupName } from "../../core/state/ServerFiles.ts";
import { UsageError } from "../subcommand.ts";
import { openDeployedStack } from "./deployedStack.ts";
import type { StackSelection } from "./options.ts";

/** Application servers of one group, and the SSH settings that reach them. */
export interface AppServerAccess {
  /** The host name and the deployed files of each server. */
  servers: { name: string; files: readonly { path: string; text: string }[] }[];
  sshAccess: SshAccess;
}

export interface AppServerSelection extends StackSelection {
  group?: string;
  server?: string;
}

export async function readSelectedAppServers(options: AppServerSelection): Promise<AppServerAccess> {
  const { deployed } = await openDeployedStack(options);
  return selectAppServers(deployed, options);
}

/**
 * Resolves `--group` and `--server` to servers of one group. Servers whose first deployment failed are selected only if
 * no other server matches.
 */
export function selectAppServers(
  { machines, sshAccess }: Pick<DeployedCluster, "machines" | "sshAccess">,
  { group, server }: AppServerSelection,
): AppServerAccess {
  const all = machines.filter(
    ({ role, commands }) => role === "app-server" && (commands.config ?? commands.scripts) !== undefined,
  );
  if (all.length === 0)
    throw new Error("The stack has no deployed application servers. Check `appServers`, and run: pulumi up");
  const datacenters = machines.filter(({ role }) => role === "load-balancer").map(({ id }) => id.replace(/^lb-/, ""));
  const groupOf = (machine: DeployedMachine): string =>
    machine.commands.config === undefined ? getUnconfiguredServerGroup(machine, datacenters) : getAppGroupName(machine);
  const groups = [...new Set(all.map(groupOf))];
  if (group !== undefined && !groups.includes(group))
    throw new UsageError(`unknown group "${group}". Choose one of: ${groups.join(", ")}`);
  if (group === undefined && server === undefined && groups.length > 1)
    throw new UsageError(`the stack has several groups. Add --group with one of: ${groups.join(", ")}`);
  const members = all.filter((machine) => group === undefined || groupOf(machine) === group);
  const servers = members.filter(({ id, name }) => server === undefined || server === id || server === name);
  if (servers.length === 0)
    throw new UsageError(`unknown server "${server!}". Choose one of: ${members.map(({ id }) => id).join(", ")}`);
  const configured = servers.filter(({ commands }) => commands.config !== undefined);
  return { servers: configured.length > 0 ? configured : servers, sshAccess };
}

/** Returns GROUP from the ID GROUP-DATACENTER-NUMBER, or GROUP-HOSTNAME for an existing host. */
function getUnconfiguredServerGroup({ id, name }: DeployedMachine, datacenters: readonly string[]): string {
  if (id.endsWith(`-${name}`)) return id.slice(0, -name.length - 1);
  return id.replace(new RegExp(`-(${datacenters.join("|")})-\\d+$`), "");
}
