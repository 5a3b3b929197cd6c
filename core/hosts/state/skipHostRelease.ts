import { type ExportedDeployment, REMOTE_COMMAND_TYPE } from "../../state/resources.ts";
import { StateIndex } from "../../state/StateIndex.ts";

/** Edits a state so that Pulumi drops these dedicated hosts without logging in to release them. */
export function skipHostRelease(deployment: ExportedDeployment, ids: readonly string[]): ExportedDeployment {
  const { resources = [] } = deployment;
  const state = new StateIndex(resources);
  const steps = ids.map((id) => state.byServer(REMOTE_COMMAND_TYPE, "adoption")[id]);
  return {
    ...deployment,
    resources: resources.map((each) => (steps.includes(each) ? { ...each, retainOnDelete: true } : each)),
  };
}
