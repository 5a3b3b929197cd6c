import type { Problem } from "../config/problems.ts";
import { UNKNOWN_DEPLOYMENT, type DeployedLayout } from "../config/slots.ts";
import type { Secrets, Spec } from "../config/spec.ts";
import { validate } from "../config/validate.ts";
import { checkPlan, listPlanWarnings } from "./checkPlan.ts";
import { type Plan, createPlan } from "./plan.ts";
import { readOwnFiles } from "../hosts/plan/ownConfig/ownFile.ts";
import { planOwnConfig } from "../hosts/plan/ownConfig/planOwnConfig.ts";

export type PlanResult =
  | { plan: Plan; spec: Spec; secrets: Secrets; problems: []; warnings: Problem[] }
  | { plan?: undefined; spec?: undefined; secrets?: undefined; problems: Problem[]; warnings: [] };

/**
 * Validates a stack's configuration. Returns the plan, or all problems that prevent one.
 *
 * @param now the time at which certificates must be valid; the plan itself never depends on it
 * @param deployed the deployed state, see {@link validate}
 * @param folder the folder that `ownConfig.folder` is relative to
 */
export function validateAndPlan(
  raw: Record<string, unknown>,
  stack: string,
  now: Date,
  deployed: DeployedLayout = UNKNOWN_DEPLOYMENT,
  folder = ".",
): PlanResult {
  const { spec, secrets, problems } = validate(raw, stack, deployed);
  if (!spec) return { problems, warnings: [] };
  const planned = createPlan(spec);
  if (spec.ownConfig) {
    const own = planOwnConfig(spec, secrets, planned.loadBalancers, readOwnFiles(folder, spec.ownConfig.folder));
    if (own.problems.length > 0) return { problems: own.problems, warnings: [] };
    const loadBalancers = planned.loadBalancers.map((node, index) => ({
      ...node,
      externalInterface: own.plans[index]!.ipv6Interface,
      ownConfig: own.plans[index]!,
    }));
    return { plan: { ...planned, loadBalancers }, spec, secrets, problems: [], warnings: own.warnings };
  }
  const planProblems = checkPlan(spec, planned, now, deployed);
  if (planProblems.length > 0) return { problems: planProblems, warnings: [] };
  return { plan: planned, spec, secrets, problems: [], warnings: listPlanWarnings(spec, planned, now, deployed) };
}
