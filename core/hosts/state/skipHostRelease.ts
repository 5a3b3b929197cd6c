import { parseGuest } from "../../tiers/compact/state/parseGuest.ts";
import { type ExportedDeployment, getResourceMachineId, type StateResource } from "../../state/resources.ts";
import { StateIndex } from "../../state/StateIndex.ts";

/** Edits a state so that Pulumi drops these dedicated hosts and their guests without logging in to them. */
export function skipHostRelease(deployment: ExportedDeployment, ids: readonly string[]): ExportedDeployment {
  const { resources = [] } = deployment;
  const state = new StateIndex(resources);
  const runsThere = (step: StateResource): boolean => {
    const id = getResourceMachineId(step);
    return ids.includes(parseGuest(state, id)?.host ?? id);
  };
  const steps = state.resources.filter((each) => each.inputs?.["delete"] !== undefined && runsThere(each));
  return {
    ...deployment,
    resources: resources.map((each) => (steps.includes(each) ? { ...each, retainOnDelete: true } : each)),
  };
}
