import { type DeployedCluster, readDeployedCluster } from "../clients/pulumi/deployed";
import { getAppGroupName } from "../core/tiers/app/runningRelease";
import type { AppServerAccess } from "../operations/app/appServerAccess";
import { openSelectedStack, type StackSelection } from "./options";
import { notDeployedMessage } from "./runCommand";
import { UsageError } from "./subcommand";

export interface AppServerSelection extends StackSelection {
  group?: string;
  server?: string;
}

export async function readSelectedAppServers(options: AppServerSelection): Promise<AppServerAccess> {
  const stack = await openSelectedStack(options);
  const deployed = await readDeployedCluster(stack);
  if (deployed.machines.length === 0) throw new Error(notDeployedMessage(stack.options.name));
  return selectAppServers(deployed, options);
}

/** Resolves `--group` and `--server` to servers of one group. Ignores servers whose first deployment has not finished. */
export function selectAppServers(
  { machines, sshAccess }: Pick<DeployedCluster, "machines" | "sshAccess">,
  { group, server }: AppServerSelection,
): AppServerAccess {
  const all = machines.filter(({ role, commands }) => role === "app-server" && commands.config !== undefined);
  if (all.length === 0)
    throw new Error("The stack has no deployed application servers. Check `appServers`, and run: pulumi up");
  const groups = [...new Set(all.map(getAppGroupName))];
  if (group !== undefined && !groups.includes(group))
    throw new UsageError(`unknown group "${group}". Choose one of: ${groups.join(", ")}`);
  if (group === undefined && server === undefined && groups.length > 1)
    throw new UsageError(`the stack has several groups. Add --group with one of: ${groups.join(", ")}`);
  const members = all.filter((machine) => group === undefined || getAppGroupName(machine) === group);
  const servers = members.filter(({ id, name }) => server === undefined || server === id || server === name);
  if (servers.length === 0)
    throw new UsageError(`unknown server "${server!}". Choose one of: ${members.map(({ id }) => id).join(", ")}`);
  const jumpHosts = machines.filter(({ role }) => role === "load-balancer").map(({ name }) => name);
  return { servers, sshAccess, jumpHosts };
}
