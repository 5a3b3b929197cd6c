import type { Problem } from "../config/problems";
import { NOTHING_KNOWN, type Standing } from "../config/slots";
import type { Secrets, Spec } from "../config/spec";
import { validate } from "../config/validate";
import { checkPlan, warnPlan } from "./lint/check";
import { type Plan, plan } from "./plan";

export type Loaded =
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
  deployed: Standing = NOTHING_KNOWN,
): Loaded {
  const { spec, secrets, problems } = validate(raw, stack, deployed);
  if (!spec) return { problems, warnings: [] };
  const planned = plan(spec);
  const planProblems = checkPlan(spec, planned, now, deployed);
  if (planProblems.length > 0) return { problems: planProblems, warnings: [] };
  return { plan: planned, spec, secrets, problems: [], warnings: warnPlan(spec, planned, now, deployed) };
}
