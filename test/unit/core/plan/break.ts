import assert from "node:assert/strict";
import { test } from "node:test";
import type { Problem } from "../../../../core/config/problems";
import { checkDecisions } from "./expected/decisions";
import type { Spec } from "../../../../core/config/spec";
import { checkPlan } from "../../../../core/plan/lint/check";
import { createPlan, type Plan, type PlannedLoadBalancer } from "../../../../core/plan/plan";
import type { Backend, Frontend } from "../../../../core/plan/haproxy";
import type { TrackScript, VrrpInstance } from "../../../../core/plan/vrrp";
import { specOf, type Raw } from "../../../support/specs";

/** A time at which all test certificates are valid. */
export const NOW = new Date("2026-12-01T00:00:00Z");

/** Creates a plan without shared object references, so that a mutation affects exactly one place. */
export function freshPlan(spec: Spec): Plan {
  return JSON.parse(JSON.stringify(createPlan(spec))) as Plan;
}

export function problemsOf(raw: Raw, mutate: (planned: Plan) => void = () => undefined, now = NOW): Problem[] {
  const spec = specOf(raw);
  const planned = freshPlan(spec);
  mutate(planned);
  return [...checkPlan(spec, planned, now), ...checkDecisions(spec, planned)];
}

/** Declares a test that applies `mutate` to a valid plan and expects exactly one problem. */
export function breaking(title: string, raw: Raw, mutate: (planned: Plan) => void, path: string, cause: RegExp): void {
  test(title, () => {
    const problems = problemsOf(raw, mutate);
    assert.deepEqual(
      problems.map((problem) => problem.path),
      [path],
      problems.map((problem) => problem.cause).join("\n"),
    );
    assert.match(problems[0]!.cause, cause);
  });
}

export function balancer(planned: Plan, id: string): PlannedLoadBalancer {
  return found(planned.loadBalancers, "id", id);
}

export function instance(planned: Plan, id: string, name: VrrpInstance["name"]): VrrpInstance {
  return found(balancer(planned, id).syncGroup.instances, "name", name);
}

export function script(planned: Plan, id: string, name: string): TrackScript {
  return found(balancer(planned, id).syncGroup.scripts, "name", name);
}

export function frontend(planned: Plan, id: string, name: string): Frontend {
  return found(balancer(planned, id).haproxy.frontends, "name", name);
}

export function backend(planned: Plan, id: string, name: string): Backend {
  return found(balancer(planned, id).haproxy.backends, "name", name);
}

function found<T, Key extends keyof T>(items: T[], key: Key, value: T[Key]): T {
  const item = items.find((each) => each[key] === value);
  assert.ok(item, `the plan does not contain ${String(value)}`);
  return item;
}

/** Removes the first item that matches `predicate`, and fails if there is none. */
export function drop<T>(items: T[], which: (item: T) => boolean): void {
  const index = items.findIndex(which);
  assert.ok(index >= 0, "no item matches the predicate");
  items.splice(index, 1);
}
