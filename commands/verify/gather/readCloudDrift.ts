import { type PreviewStep, readDrift } from "../../../clients/pulumi/previewSteps.ts";
import type { StateResource } from "../../../core/state/resources.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";

const RULE_TYPE = "openstack:networking/secGroupRule:SecGroupRule";

/**
 * Lists the cloud resources that differ from the Pulumi state. Half of them are security group rules, which cannot be
 * modified, so those are looked up in Neutron's list instead of being refreshed one by one.
 *
 * @param listedRules undefined if Neutron could not be queried
 */
export async function readCloudDrift(
  stack: Stack,
  resources: readonly StateResource[],
  listedRules: Promise<{ id: string }[] | undefined>,
): Promise<PreviewStep[]> {
  // The list covers only the stack's own groups, but a user's program may add rules to others.
  const ownIds = new Set<unknown>(resources.flatMap(({ id }) => id ?? []));
  const isListedRule = ({ type, outputs }: StateResource): boolean =>
    type === RULE_TYPE && ownIds.has(outputs?.securityGroupId);
  const urns = resources
    .filter((each) => each.type.startsWith("openstack:") && !isListedRule(each))
    .map(({ urn }) => urn);
  const [steps, rules] = await Promise.all([readDrift(stack, urns), listedRules]);
  const missing = resources.filter(
    (each) => isListedRule(each) && !each.delete && rules?.every(({ id }) => id !== each.id),
  );
  return [...steps, ...missing.map(({ urn }) => ({ op: "delete", urn }))];
}
