import type { Problem } from "../../../../../core/config/problems";
import type { Spec } from "../../../../../core/config/spec";
import { checkEachLoadBalancer } from "../../../../../core/plan/lint/report";
import type { Plan } from "../../../../../core/plan/plan";
import { checkBackends } from "./backends";
import { checkFlows } from "./flows";
import { checkInstances } from "./instances";

/** What the plan decides, lint does not derive again: this is what the tests expect of it. */
export function checkDecisions(spec: Spec, planned: Plan): Problem[] {
  return [
    ...checkEachLoadBalancer(planned, (node) => checkInstances(spec, node, planned.loadBalancers)),
    ...checkBackends(spec, planned),
    ...checkFlows(spec, planned),
  ];
}
