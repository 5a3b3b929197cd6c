import { type PreviewStep, readDrift } from "../../../clients/pulumi/previewSteps.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import type { StateResource } from "../../../core/state/resources.ts";
import type { CloudInventory } from "../../recover/inventory.ts";
import { isListedUnchanged } from "./isListedUnchanged.ts";

/**
 * Lists the cloud resources that differ from the Pulumi state. A refresh takes seconds to start and reads resources one
 * by one, so it gets only those that the cloud's lists don't show to be unchanged.
 *
 * @param inventory undefined if the cloud could not be listed
 */
export function readCloudDrift(
  stack: Stack,
  resources: readonly StateResource[],
  inventory: CloudInventory | undefined,
): Promise<PreviewStep[]> {
  const urns = resources
    .filter((each) => each.type.startsWith("openstack:") && !(inventory && isListedUnchanged(each, inventory)))
    .map(({ urn }) => urn);
  return readDrift(stack, urns);
}
