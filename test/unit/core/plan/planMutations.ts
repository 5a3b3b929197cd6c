import assert from "node:assert/strict";
import { test } from "node:test";
import type { Problem } from "../../../../core/config/problems.ts";
import { checkDecisions } from "./expected/decisions.ts";
import type { Spec } from "../../../../core/config/spec.ts";
import { checkPlan } from "../../../../core/plan/lint/check.ts";
import { createPlan, type Plan, type PlannedLoadBalancer } from "../../../../core/plan/plan.ts";
import type { Backend, Frontend } from "../../../../core/tiers/balancer/plan/haproxy.ts";
import type { TrackFile, TrackScript, VrrpInstance } from "../../../../core/tiers/balancer/plan/vrrp.ts";
import { specOf, type RawStack } from "../../../support/specs.ts";

/** A time at which all test certificates are valid. */
export const NOW = new Date("2026-12-01T00:00:00Z");

/** Creates a plan without shared object references, so that a mutation affects exactly one place. */
export function createMutablePlan(spec: Spec): Plan {
  return JSON.parse(JSON.stringify(createPlan(spec))) as Plan;
}

export function findPlanProblems(
  raw: RawStack,
  mutate: (planned: Plan) => void = () => undefined,
  now = NOW,
): Problem[] {
  const spec = specOf(raw);
  const planned = createMutablePlan(spec);
  mutate(planned);
  return [...checkPlan(spec, planned, now), ...checkDecisions(spec, planned)];
}

/** Declares a test that applies `mutate` to a valid plan and expects exactly one problem. */
export function testPlanMutation(
  title: string,
  raw: RawStack,
  mutate: (planned: Plan) => void,
  path: string,
  cause: RegExp,
): void {
  test(title, () => {
    const problems = findPlanProblems(raw, mutate);
    assert.deepEqual(
      problems.map((problem) => problem.path),
      [path],
      problems.map((problem) => problem.cause).join("\n"),
    );
    assert.match(problems[0]!.cause, cause);
  });
}

export function findLoadBalancer(planned: Plan, id: string): PlannedLoadBalancer {
  return findByKey(planned.loadBalancers, "id", id);
}

export function findVrrpInstance(planned: Plan, id: string, name: VrrpInstance["name"]): VrrpInstance {
  return findByKey(findLoadBalancer(planned, id).syncGroup.instances, "name", name);
}

export function findTrackScript(planned: Plan, id: string, name: string): TrackScript {
  return findByKey(findLoadBalancer(planned, id).syncGroup.scripts, "name", name);
}

export function findTrackFile(planned: Plan, id: string, name: string): TrackFile {
  return findLoadBalancer(planned, id).syncGroup.files.find((each) => each.name === name)!;
}

export function findFrontend(planned: Plan, id: string, name: string): Frontend {
  return findByKey(findLoadBalancer(planned, id).haproxy.frontends, "name", name);
}

export function findBackend(planned: Plan, id: string, name: string): Backend {
  return findByKey(findLoadBalancer(planned, id).haproxy.backends, "name", name);
}

function findByKey<T, Key extends keyof T>(items: T[], key: Key, value: T[Key]): T {
  const item = items.find((each) => each[key] === value);
  assert.ok(item, `the plan does not contain ${String(value)}`);
  return item;
}

/** Removes the first item that matches `predicate`, and fails if there is none. */
export function removeFirst<T>(items: T[], predicate: (item: T) => boolean): void {
  const index = items.findIndex(predicate);
  assert.ok(index >= 0, "no item matches the predicate");
  items.splice(index, 1);
}
