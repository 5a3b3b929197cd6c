import { hash } from "node:crypto";
import { mapValues } from "../../core/base/collections.ts";
import { INCOMPLETE_RECOVERY_MARKER } from "../../core/plan/serverMetadata.ts";
import {
  unwrapSecrets,
  REMOTE_COMMAND_TYPE,
  INSTANCE_TYPE,
  wrapSecret,
  type StateResource,
  type ExportedDeployment,
} from "../../core/state/resources.ts";

export interface ResourceToImport {
  /** The resource to add to the state. */
  resource: StateResource;
  id: string;
  /** The obsolete ID in the state, which no longer exists in the cloud. */
  obsoleteId?: string;
}

/**
 * Adds the resources found in the cloud to the deployment, marked as incomplete until a refresh has read them.
 * Pending operations need not be removed here, because `pulumi stack import` drops them.
 *
 * @param planned the previewed resources, which supply any parents that the state lacks
 */
export function addImportedResourcesToState(
  deployment: ExportedDeployment,
  adopted: readonly ResourceToImport[],
  planned: readonly StateResource[] = [],
): ExportedDeployment {
  const newIds = new Map(
    adopted.flatMap(({ id, obsoleteId }) => (obsoleteId === undefined ? [] : [[obsoleteId, id] as const])),
  );
  const resources = (deployment.resources ?? []).map((each) => withReplacedIds(each, newIds));
  for (const { resource, id } of adopted) {
    for (const parent of listAncestors(resource, planned))
      if (!resources.some(({ urn }) => urn === parent.urn))
        insertAfterDependencies(
          resources,
          withoutDanglingDependencies(parent, new Set(resources.map(({ urn }) => urn))),
        );
    const position = resources.findIndex((each) => each.urn === resource.urn && each.delete !== true);
    const known = new Set(resources.map(({ urn }) => urn));
    const rest = { ...(position < 0 ? withReplacedIds(resource, newIds) : resources[position]!) };
    delete rest.pendingReplacement;
    const outputs = rest.outputs ?? deriveOutputsFromInputs(rest);
    const entry = withoutDanglingDependencies(
      { ...rest, id, outputs: { ...outputs, id }, initErrors: [INCOMPLETE_RECOVERY_MARKER] },
      known,
    );
    if (position < 0) insertAfterDependencies(resources, entry);
    else resources[position] = entry;
  }
  const pending = (deployment.pending_operations ?? []).map(({ type, resource }) => ({
    type,
    resource: withReplacedIds(resource, newIds),
  }));
  return { ...deployment, resources, pending_operations: pending };
}

/** Lists a resource's ancestors, outermost first. */
function listAncestors({ parent }: StateResource, planned: readonly StateResource[]): StateResource[] {
  const found = planned.find(({ urn }) => urn === parent);
  return found === undefined ? [] : [...listAncestors(found, planned), found];
}

/**
 * Inserts a resource directly after its dependencies, because its dependents may already be in the state and must
 * follow it.
 */
function insertAfterDependencies(resources: StateResource[], entry: StateResource): void {
  const { parent, provider, dependencies = [] } = entry;
  const prerequisites = [parent, provider?.slice(0, provider.lastIndexOf("::")), ...dependencies];
  const position = Math.max(...prerequisites.map((urn) => resources.findLastIndex((each) => each.urn === urn)));
  resources.splice(position + 1, 0, entry);
}

/**
 * Builds provisional outputs for an imported resource's first `pulumi refresh`. Without any outputs, the OpenStack
 * provider would treat the inputs as unknown too.
 */
function deriveOutputsFromInputs({ type, inputs = {} }: StateResource): Record<string, unknown> {
  const known = removePulumiDefaultsKeys(inputs) as Record<string, unknown>;
  const { userData } = known;
  if (type !== INSTANCE_TYPE || userData === undefined) return known;
  return { ...known, userData: wrapSecret(hash("sha1", String(unwrapSecrets(userData)))) };
}

/**
 * Replaces obsolete OpenStack IDs in a Pulumi resource. Remote Command resources keep the old server ID, because they
 * are not known to have run on the new server.
 */
function withReplacedIds(resource: StateResource, newIds: ReadonlyMap<string, string>): StateResource {
  if (newIds.size === 0 || resource.type === REMOTE_COMMAND_TYPE) return resource;
  const { inputs, outputs } = resource;
  return {
    ...resource,
    ...(inputs && { inputs: replaceIdsDeep(inputs, newIds) as Record<string, unknown> }),
    ...(outputs && { outputs: replaceIdsDeep(outputs, newIds) as Record<string, unknown> }),
  };
}

function replaceIdsDeep(value: unknown, newIds: ReadonlyMap<string, string>): unknown {
  const replace = (_: string, each: unknown): unknown => newIds.get(each as string) ?? each;
  return JSON.parse(JSON.stringify(value, replace));
}

/** Removes the `__defaults` keys, in which Pulumi records the inputs that it filled in. */
function removePulumiDefaultsKeys(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value, (key, each: unknown) => (key === "__defaults" ? undefined : each)));
}

/** Drops dependencies on resources that are not in the state, which Pulumi would reject. `pulumi up` restores them. */
function withoutDanglingDependencies(resource: StateResource, known: ReadonlySet<string>): StateResource {
  const { dependencies, propertyDependencies } = resource;
  const keepKnown = (urns: readonly string[]): string[] => urns.filter((urn) => known.has(urn));
  return {
    ...resource,
    ...(dependencies && { dependencies: keepKnown(dependencies) }),
    ...(propertyDependencies && {
      propertyDependencies: mapValues(propertyDependencies, keepKnown),
    }),
  };
}
