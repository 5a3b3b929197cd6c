import { findProjectFolder } from "../../clients/project.ts";
import { readProgramArgs } from "../../clients/pulumi/stackConfig.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { omitInapplicableDefaults } from "../../core/config/omitInapplicableDefaults.ts";
import { formatProblems } from "../../core/config/problems.ts";
import { readProjectFile } from "../../core/config/readStackFile.ts";
import { deployedLayout } from "../../core/diff/deployedLayout.ts";
import { withSecretVersions } from "../../core/diff/rootSecret.ts";
import { validateAndPlan } from "../../core/plan/load.ts";
import type { DedicatedHostsPlan } from "../../core/plan/plan.ts";
import { DerivedSecrets } from "../../core/secrets/derive.ts";
import type { Deployed } from "../../core/state/deployed.ts";

export interface DedicatedStack {
  plan: DedicatedHostsPlan;
  deployed: Deployed;
  keys: DerivedSecrets;
  /** False if the program passes the settings as arguments, so that no command can edit them. */
  usesStackFile: boolean;
}

/** Plans a stack of dedicated hosts as `pulumi up` would. Throws if it is invalid, or has another source of servers. */
export async function readDedicatedStack(stack: Stack): Promise<DedicatedStack> {
  const { name, checkout = findProjectFolder() } = stack.options;
  const [stored, deployed] = await Promise.all([stack.config(), stack.deployed()]);
  const args = await readProgramArgs(stack, stored, deployed);
  const config = args?.config ?? omitInapplicableDefaults(stored, readProjectFile(checkout));
  const loaded = validateAndPlan(config, name, new Date(), deployedLayout(deployed), checkout);
  if (!loaded.plan) throw new Error(formatProblems(loaded.problems, `stack ${name}`));
  const plan = withSecretVersions(loaded.plan, loaded.secrets, deployed);
  if (plan.source !== "dedicated")
    throw new Error(
      `Stack ${name} has no dedicated hosts: its \`machines.source\` is \`${plan.source}\`. To create such a stack, run: ha-cluster init --dedicated`,
    );
  return { plan, deployed, keys: DerivedSecrets.of(loaded.secrets, plan), usesStackFile: args === undefined };
}
