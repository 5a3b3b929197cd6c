import type { Problem } from "../../../../../core/config/problems.ts";
import type { Spec } from "../../../../../core/config/spec.ts";
import { checkEachLoadBalancer } from "../../../../../core/plan/lint/report.ts";
import type { Plan } from "../../../../../core/plan/plan.ts";
import { checkBackends } from "./backends.ts";
import { checkFlows } from "./flows.ts";
import { checkInstances } from "./instances.ts";

/** Compares the plan's decisions with independently derived expectations. The product's lint does not check these. */
export function checkDecisions(spec: Spec, planned: Plan): Problem[] {
  return [
    ...checkEachLoadBalancer(planned, (node) => checkInstances(spec, node, planned.loadBalancers)),
    ...checkBackends(spec, planned),
    ...checkFlows(spec, planned),
  ];
}
