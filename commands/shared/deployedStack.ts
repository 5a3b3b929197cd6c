import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import { exportStackState, type Stack } from "../../clients/pulumi/stack.ts";
import { notDeployedMessage, OUTDATED_SCRIPTS_MESSAGE } from "../runCommand.ts";
import { openSelectedStack, type StackSelection } from "./options.ts";

/** Opens the selected stack and reads its servers from the state. Throws if it has none. */
export async function openDeployedStack(
  selection: StackSelection,
  options?: { runsScripts?: boolean },
): Promise<{ stack: Stack; deployed: DeployedCluster }> {
  const stack = await openSelectedStack(selection);
  return { stack, deployed: await readDeployedServers(stack, options) };
}

/** Starts Pulumi at once, so that the state's parser and the caller's own modules can load in the meantime. */
export async function readDeployedServers(stack: Stack, { runsScripts = true } = {}): Promise<DeployedCluster> {
  const [exported, { parseDeployedCluster, parseStateResources }] = await Promise.all([
    exportStackState(stack, "--show-secrets"),
    import("../../clients/pulumi/deployed.ts"),
  ]);
  const deployed = parseDeployedCluster(parseStateResources(exported));
  if (deployed.machines.length === 0) throw new Error(notDeployedMessage(stack.options.name));
  if (runsScripts) requireSupportedScripts(deployed);
  return deployed;
}

/** Refuses servers that a release before 0.3.0 deployed. Commands that repair a failing `pulumi up` must not call it. */
export function requireSupportedScripts({ last, machines }: Pick<DeployedCluster, "last" | "machines">): void {
  const hasUnversionedScripts = machines.some(({ commands, scripts }) => commands.scripts && scripts === undefined);
  if (hasUnversionedScripts || (last && /^0\.[012]\./.test(last.by.version ?? "0.0.0")))
    throw new Error(OUTDATED_SCRIPTS_MESSAGE);
}
