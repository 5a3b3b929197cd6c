import type { Problem } from "../../config/problems.ts";
import type { Plan, PlannedLoadBalancer } from "../plan.ts";

/**
 * Builds the report of a bug in ha-cluster: the plan or a rendered file contradicts the stack file. `file` is the
 * source file to fix.
 */
export function internalPlanError(path: string, cause: string, file: string): Problem {
  return {
    path,
    cause,
    hint: `this is a bug in ha-cluster, not in the stack file: fix ${file}, and do not deploy this plan`,
  };
}

/** Runs a check on every load balancer. Identical problems are merged into one that lists the affected servers. */
export function checkEachLoadBalancer(
  { loadBalancers }: Pick<Plan, "loadBalancers">,
  check: (node: PlannedLoadBalancer) => Iterable<Problem>,
): Iterable<Problem> {
  const found = new Map<string, { problem: Problem; on: Set<string> }>();
  for (const node of loadBalancers) {
    for (const problem of check(node)) {
      const key = `${problem.path}\0${problem.cause}`;
      const entry = found.get(key) ?? { problem, on: new Set() };
      found.set(key, { ...entry, on: entry.on.add(node.id) });
    }
  }
  return [...found.values()].map(({ problem, on }) => ({
    ...problem,
    cause: `${[...on].sort().join(", ")}: ${problem.cause}`,
  }));
}

/** Returns the values that occur more than once. */
export function findDuplicates<T>(values: Iterable<T>): T[] {
  const seen = new Set<T>();
  const duplicates = new Set<T>();
  for (const value of values) (seen.has(value) ? duplicates : seen).add(value);
  return [...duplicates];
}

export function groupBy<T, Key>(items: Iterable<T>, key: (item: T) => Key): Map<Key, T[]> {
  const groups = new Map<Key, T[]>();
  for (const item of items) {
    const group = groups.get(key(item));
    if (group) group.push(item);
    else groups.set(key(item), [item]);
  }
  return groups;
}
