import {
  type Change,
  computeClusterChange,
  type CloudFacts,
  managedServers,
  NO_CLOUD_FACTS,
} from "../../core/diff/change.ts";
import { checkDiff } from "../../core/diff/checkDiff.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { SECRETS } from "./changes.ts";
import { dualStack, type RawStack, specOf } from "./specs.ts";
import { stateOf, withServedSite } from "./state.ts";
import { parseDeployedState } from "../../core/state/parseState.ts";
import type { StateResource } from "../../core/state/resources.ts";

/** The IDs of all servers in the default dual-stack cluster. */
export const ALL_SERVER_IDS = managedServers(createPlan(specOf(dualStack()))).map(({ id }) => id);

/** Compares a stack file with the deployed default cluster, and returns the change and its problems. */
export function diffAgainstDefault(
  now: RawStack,
  cloud: CloudFacts = NO_CLOUD_FACTS,
  state: (all: StateResource[]) => StateResource[] = (all) => all,
) {
  const standing = withServedSite(
    parseDeployedState(state(stateOf(createPlan(specOf(dualStack()))))),
    createPlan(specOf(dualStack())),
  );
  const spec = specOf(now);
  const planned = createPlan(spec);
  const intent = { mayDelete: [], mayReplace: spec.mayReplace, mayRepair: [] };
  const change = computeClusterChange(planned, standing, intent, cloud);
  return { planned, standing, change, problems: checkDiff(planned, intent, SECRETS, standing, change, cloud) };
}

export function replacedServerIds(change: Pick<Change, "replaced">): string[] {
  return change.replaced.map(({ planned }) => planned.id);
}

/** A stack file that moves datacenters to the given availability zones. */
export const stackWithZones = (zones: Record<string, string>, mayReplace: string[]): RawStack =>
  dualStack({
    datacenters: Object.fromEntries(
      ["dc1", "dc2", "dc3"].map((name) => [name, zones[name] === undefined ? {} : { availabilityZone: zones[name] }]),
    ),
    mayReplace,
  });
