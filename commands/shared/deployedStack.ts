import { type DeployedCluster, readDeployedCluster } from "../../clients/pulumi/deployed.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { readStackConfig } from "../../clients/pulumi/stackConfig.ts";
import { checkDataProtection, NONE } from "../../core/config/dataProtection.ts";
import { formatProblems } from "../../core/config/problems.ts";
import { hasBackups } from "../backup/nodes.ts";
import { notDeployedMessage, OUTDATED_SCRIPTS_MESSAGE } from "../runCommand.ts";
import { openSelectedStack, type StackSelection } from "./options.ts";

/** Opens the selected stack and reads its servers from the state. Throws if it has none. */
export async function openDeployedStack(
  selection: StackSelection,
  { runsScripts = true } = {},
): Promise<{ stack: Stack; deployed: DeployedCluster }> {
  const stack = await openSelectedStack(selection);
  const deployed = await readDeployedCluster(stack);
  if (deployed.machines.length === 0) throw new Error(notDeployedMessage(stack.options.name));
  if (runsScripts) requireSupportedScripts(deployed);
  return { stack, deployed };
}

/** Refuses servers that a release before 0.3.0 deployed. Commands that repair a failing `pulumi up` must not call it. */
export function requireSupportedScripts({ last, machines }: Pick<DeployedCluster, "last" | "machines">): void {
  const hasUnversionedScripts = machines.some(({ commands, scripts }) => commands.scripts && scripts === undefined);
  if (hasUnversionedScripts || (last && /^0\.[012]\./.test(last.by.version ?? "0.0.0")))
    throw new Error(OUTDATED_SCRIPTS_MESSAGE);
}

/** Refuses to import data into a cluster whose operator has not decided on backups and alerts. */
export async function requireDataProtection(stack: Stack, { machines }: DeployedCluster): Promise<void> {
  const config = await readStackConfig(stack);
  const problems = checkDataProtection(config, "an import brings real data");
  if (config["backup"] !== undefined && config["backup"] !== NONE && !machines.some(hasBackups))
    problems.push({ path: "backup", cause: "is not deployed yet", hint: "run `pulumi up`, and then import" });
  if (problems.length > 0) throw new Error(formatProblems(problems, `stack ${stack.options.name}`));
}
