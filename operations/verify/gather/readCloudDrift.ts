import { type PreviewStep, readDrift } from "../../../clients/pulumi/previewSteps";
import type { DecryptedStateResource } from "../../../clients/pulumi/resources";
import type { Stack } from "../../../clients/pulumi/stack";

const RULE_TYPE = "openstack:networking/secGroupRule:SecGroupRule";

/**
 * Lists the cloud resources that differ from the Pulumi state. Half of them are security group rules, which cannot be
 * modified, so those are looked up in Neutron's list instead of being refreshed one by one.
 *
 * @param listedRules undefined if Neutron could not be queried
 */
export async function readCloudDrift(
  stack: Stack,
  resources: readonly DecryptedStateResource[],
  listedRules: Promise<{ id: string }[] | undefined>,
): Promise<PreviewStep[]> {
  const urns = resources
    .filter(({ type }) => type.startsWith("openstack:") && type !== RULE_TYPE)
    .map(({ urn }) => urn);
  const [steps, rules] = await Promise.all([readDrift(stack, urns), listedRules]);
  const missing = resources.filter(
    (each) => each.type === RULE_TYPE && !each.delete && rules?.every(({ id }) => id !== each.id),
  );
  return [...steps, ...missing.map(({ urn }) => ({ op: "delete", urn }))];
}
