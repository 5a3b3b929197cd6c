import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { readStackConfig } from "../../clients/pulumi/stackConfig.ts";
import { checkDataProtection, NONE } from "../../core/config/dataProtection.ts";
import { formatProblems } from "../../core/config/problems.ts";
import { hasBackups } from "../backup/nodes.ts";

/** Refuses to import data into a cluster whose operator has not decided on backups and alerts. */
export async function requireDataProtection(stack: Stack, { machines }: DeployedCluster): Promise<void> {
  const config = await readStackConfig(stack);
  const problems = checkDataProtection(config, "an import brings real data");
  if (config["backup"] !== undefined && config["backup"] !== NONE && !machines.some(hasBackups))
    problems.push({ path: "backup", cause: "is not deployed yet", hint: "run `pulumi up`, and then import" });
  if (problems.length > 0) throw new Error(formatProblems(problems, `stack ${stack.options.name}`));
}
