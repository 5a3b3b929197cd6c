import type { Problem } from "../../../../../core/config/problems";
import type { Spec } from "../../../../../core/config/spec";
import { checkEachLoadBalancer } from "../../../../../core/plan/lint/report";
import type { Plan } from "../../../../../core/plan/plan";
import { checkBackends } from "./backends";
import { checkFlows } from "./flows";
import { checkInstances } from "./instances";

/** Compares the plan's decisions with independently derived expectations. The product's lint does not check these. */
export function checkDecisions(spec: Spec, planned: Plan): Problem[] {
  return [
    ...checkEachLoadBalancer(planned, (node) => checkInstances(spec, node, planned.loadBalancers)),
    ...checkBackends(spec, planned),
    ...checkFlows(spec, planned),
  ];
}
