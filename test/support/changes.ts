import assert from "node:assert/strict";
import { test } from "node:test";
import { computeClusterChange } from "../../core/diff/change.ts";
import { deployedLayout } from "../../core/diff/deployedLayout.ts";
import { checkDiff } from "../../core/diff/checkDiff.ts";
import { withSecretVersions } from "../../core/diff/rootSecret.ts";
import { validate } from "../../core/config/validate.ts";
import { formatProblems, type Problem } from "../../core/config/problems.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { dualStack, type RawStack, specOf } from "./specs.ts";
import { stateOf } from "./state.ts";
import { parseDeployedState } from "../../core/state/parseState.ts";
import type { PendingOperation, StateResource } from "../../core/state/resources.ts";

export const SECRETS = { root: "fGh2-of-the-tests-9xQ7-32-long-Lm4P", certificateKeys: {} };
/** Every secret that a cluster may need, on OpenStack or on existing hosts. */
export const ALL_SECRETS = {
  ...SECRETS,
  certificateKeys: { www: "key" },
  sshPrivateKey: "an SSH key",
  vrrpPassword: "hunter2",
};
export const ACCEPTED_QUORUM_RISK = { acceptedBy: "J. Doe", on: "2026-11-22" };

export interface ChangeCase {
  /** The new stack file. The deployed state is built from `before`, which defaults to `dualStack()`. */
  now: RawStack;
  stack?: string;
  before?: RawStack;
  state?: (resources: StateResource[]) => StateResource[];
  /** The pending operations that an interrupted run left in the state. */
  pending?: (resources: StateResource[]) => PendingOperation[];
}

/** Removes a port from the state, as a refresh does after the port was deleted manually. */
export const withoutPort =
  (name: string) =>
  (all: StateResource[]): StateResource[] =>
    all.filter(({ urn }) => !urn.endsWith(`Port::${name}`));

export function findChangeProblems({
  now,
  stack = "dev",
  before = dualStack(),
  state = (all) => all,
  pending = () => [],
}: ChangeCase): Problem[] {
  const built = stateOf(createPlan(specOf(before)));
  const deployed = parseDeployedState(state(built), pending(built));
  const { spec, problems } = validate(now, stack, deployedLayout(deployed));
  if (!spec) throw new Error(formatProblems(problems, "test"));
  const planned = withSecretVersions(createPlan(spec), SECRETS, deployed);
  const intent = { mayDelete: spec.mayDelete, mayReplace: spec.mayReplace, mayRepair: [] };
  return checkDiff(planned, intent, SECRETS, deployed, computeClusterChange(planned, deployed, intent));
}

/** Declares a test that expects the change to be refused with exactly one problem, at `path`. */
export function testRefusedChange(title: string, changed: ChangeCase, path: string, cause: RegExp, hint: RegExp): void {
  test(title, () => {
    const problems = findChangeProblems(changed);
    assert.deepEqual(
      problems.map((problem) => problem.path),
      [path],
      formatProblems(problems, "change"),
    );
    assert.match(problems[0]!.cause, cause);
    assert.match(problems[0]!.hint, hint);
  });
}
