import { type DeployedCluster, readDeployedCluster } from "../../clients/pulumi/deployed.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { openSelectedStack, type StackSelection } from "./options.ts";
import { notDeployedMessage } from "../runCommand.ts";

/** Opens the selected stack and reads its servers from the state. Throws if it has none. */
export async function openDeployedStack(
  selection: StackSelection,
): Promise<{ stack: Stack; deployed: DeployedCluster }> {
  const stack = await openSelectedStack(selection);
  const deployed = await readDeployedCluster(stack);
  if (deployed.machines.length === 0) throw new Error(notDeployedMessage(stack.options.name));
  return { stack, deployed };
}
