import type { Problem } from "../config/problems";
import { UNKNOWN_DEPLOYMENT, type DeployedLayout } from "../config/slots";
import type { Secrets, Spec } from "../config/spec";
import { validate } from "../config/validate";
import { checkPlan, listPlanWarnings } from "./lint/check";
import { type Plan, createPlan } from "./plan";

export type PlanResult =
  | { plan: Plan; spec: Spec; secrets: Secrets; problems: []; warnings: Problem[] }
  | { plan?: undefined; spec?: undefined; secrets?: undefined; problems: Problem[]; warnings: [] };

/**
 * Validates a stack's configuration. Returns the plan, or all problems that prevent one.
 *
 * @param now the time at which certificates must be valid; the plan itself never depends on it
 * @param deployed the deployed state, see {@link validate}
 */
export function validateAndPlan(
  raw: Record<string, unknown>,
  stack: string,
  now: Date,
  deployed: DeployedLayout = UNKNOWN_DEPLOYMENT,
): PlanResult {
  const { spec, secrets, problems } = validate(raw, stack, deployed);
  if (!spec) return { problems, warnings: [] };
  const planned = createPlan(spec);
  const planProblems = checkPlan(spec, planned, now, deployed);
  if (planProblems.length > 0) return { problems: planProblems, warnings: [] };
  return { plan: planned, spec, secrets, problems: [], warnings: listPlanWarnings(spec, planned, now, deployed) };
}
