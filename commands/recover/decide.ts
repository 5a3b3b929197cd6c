import { CUSTOMER_METADATA_KEY } from "../../core/plan/serverMetadata.ts";
import { getUrnName, type ExportedDeployment, type StateResource } from "../../core/state/resources.ts";
import type { CloudInventory, ListedNovaServer, NamedCloudResource } from "./inventory.ts";
import { RESOURCE_MATCHERS } from "./match.ts";
import type { ResourceToImport } from "./state.ts";

/** The changes that bring the Pulumi state back in line with the cloud. */
export interface StateRecoveryPlan {
  /** Resources to import: they exist in the cloud, but the state lacks them or has an obsolete ID. */
  adopted: ResourceToImport[];
  /** Pulumi resources that cannot be imported, because several OpenStack objects match each of them. */
  ambiguous: { urn: string; typeName: string; ids: string[] }[];
  /** The URNs of interrupted creates that left nothing in the cloud. */
  abandonedCreates: string[];
  /** The URNs of resources that are in the state but not in the cloud, except those already pending replacement. */
  missing: string[];
}

export function createEmptyRecoveryPlan(): StateRecoveryPlan {
  return { adopted: [], ambiguous: [], abandonedCreates: [], missing: [] };
}

/**
 * Searches OpenStack for resources whose creation was interrupted, or whose ID in the Pulumi state no longer exists.
 *
 * @param plannedCreates further resources to look for: those that the next `pulumi up` would create
 */
export function reconcileStateWithCloud(
  deployment: ExportedDeployment,
  cloud: CloudInventory,
  plannedCreates: readonly StateResource[] = [],
): StateRecoveryPlan {
  const decision = createEmptyRecoveryPlan();
  const { resources = [], pending_operations: pending = [] } = deployment;
  const knownIds = new Set(resources.flatMap(({ type, id }) => (id === undefined ? [] : [`${type} ${id}`])));
  const liveUrns = new Set(resources.filter((each) => each.delete !== true).map(({ urn }) => urn));
  const pendingCreates = pending
    .filter(({ type, resource }) => type === "creating" && resource.type in RESOURCE_MATCHERS)
    .map(({ resource }) => resource)
    .filter(({ urn }) => !liveUrns.has(urn));
  const lost = findMissingResources(deployment, cloud);
  const otherCreates = plannedCreates.filter(
    ({ urn, type }) =>
      type in RESOURCE_MATCHERS && !liveUrns.has(urn) && !pendingCreates.some((each) => each.urn === urn),
  );
  for (const resource of [...pendingCreates, ...lost, ...otherCreates]) {
    const kind = RESOURCE_MATCHERS[resource.type]!;
    const ids = kind.find(resource.inputs ?? {}, cloud).filter((id) => !knownIds.has(`${resource.type} ${id}`));
    const [id, ...more] = ids;
    if (more.length > 0) decision.ambiguous.push({ urn: resource.urn, typeName: kind.typeName, ids });
    else if (id !== undefined)
      decision.adopted.push({ resource, id, ...(resource.id !== undefined && { obsoleteId: resource.id }) });
    else if (pendingCreates.includes(resource)) decision.abandonedCreates.push(resource.urn);
    else if (lost.includes(resource) && resource.pendingReplacement !== true) decision.missing.push(resource.urn);
  }
  return decision;
}

/** Finds resources that are in the state but not in the cloud. During a replacement, the state still has the old ID. */
export function findMissingResources({ resources = [] }: ExportedDeployment, cloud: CloudInventory): StateResource[] {
  return resources.filter(({ type, id, delete: isPendingDelete }) => {
    const ids = RESOURCE_MATCHERS[type]?.ids(cloud);
    return isPendingDelete !== true && ids !== undefined && id !== undefined && !ids.includes(id);
  });
}

/** Thrown if the Pulumi state belongs to a different cloud or project, or if all of its resources were deleted. */
export class WrongCloudError extends Error {
  readonly reason: string;

  constructor(reason: string) {
    super(`Nothing was changed: ${reason}`);
    this.reason = reason;
  }
}

/** Throws {@link WrongCloudError} if no resource ID in the Pulumi state exists in this cloud. */
export function assertStateMatchesCloud(deployment: ExportedDeployment, cloud: CloudInventory): void {
  const { resources = [], pending_operations: pending = [] } = deployment;
  const deleted = new Set(pending.flatMap(({ type, resource }) => (type === "deleting" ? [resource.urn] : [])));
  const all = resources.filter(
    ({ type, id, delete: isPendingDelete }) =>
      isPendingDelete !== true && id !== undefined && RESOURCE_MATCHERS[type]?.ids(cloud) !== undefined,
  );
  const lost = findMissingResources(deployment, cloud);
  // Assume the wrong cloud only if more than three resources are missing: a new cluster's first few resources may all
  // have been deleted by hand.
  if (lost.length === all.length && lost.filter(({ urn }) => !deleted.has(urn)).length > 3)
    throw new WrongCloudError(
      `none of the ${all.length} resources in the Pulumi state exist in this cloud. Check OS_CLOUD, the region and the project. If they are correct and everything was deleted, empty the state with: pulumi state unprotect --all && pulumi destroy`,
    );
}

/** Whether a server created by ha-cluster failed before its first boot, and so cannot hold any data. */
export function hasNeverBooted({ status, metadata, "OS-SRV-USG:launched_at": launched }: ListedNovaServer): boolean {
  return status === "ERROR" && (launched ?? null) === null && CUSTOMER_METADATA_KEY in metadata;
}

/** Describes the planned corrections to the Pulumi state, as lines to print for the operator. */
export function describeRecoveryPlan({
  adopted,
  ambiguous,
  abandonedCreates,
}: Omit<StateRecoveryPlan, "missing">): string[] {
  const label = (type: string): string => RESOURCE_MATCHERS[type]!.typeName;
  return [
    ...adopted.map(({ resource: { urn, type }, id, obsoleteId }) =>
      obsoleteId === undefined
        ? `${label(type)} ${getUrnName(urn)}: found in the cloud (${id}), importing it into the state`
        : `${label(type)} ${getUrnName(urn)}: ${obsoleteId} no longer exists, replacing it with ${id} in the state`,
    ),
    ...ambiguous.map(
      ({ urn, typeName: what, ids }) =>
        `${what} ${getUrnName(urn)}: several cloud resources match (${ids.join(", ")}). ${what === "volume" ? "Each may hold data. Rename the unused ones (`openstack volume set --name`)" : "Delete the unused ones"}, then rerun this command.`,
    ),
    ...(abandonedCreates.length === 0
      ? []
      : [`interrupted before they were created: ${abandonedCreates.map(getUrnName).join(", ")}`]),
  ];
}

/** Lists cloud resources that are tagged as this cluster's but are not in the state, for the operator to review. */
export function listUntrackedResources({ resources = [] }: ExportedDeployment, cloud: CloudInventory): string[] {
  const knownIds = new Set(resources.map(({ id }) => id));
  const network = resources.find(({ type }) => type === "openstack:networking/network:Network");
  const mark = network?.inputs?.["description"];
  if (typeof mark !== "string") return [];
  const isUntracked = ({ id, description }: NamedCloudResource): boolean =>
    !knownIds.has(id) && (description === mark || (description ?? "").startsWith(`${mark}: `));
  const lines = (label: string, found: readonly { id: string; name: string }[]): string[] =>
    found.map(({ id, name }) => `${label} ${name} (${id})`);
  return [
    ...lines(
      "server",
      cloud.servers.filter(
        ({ id, metadata }) => !knownIds.has(id) && mark === `ha-cluster ${metadata[CUSTOMER_METADATA_KEY] ?? ""}`,
      ),
    ),
    ...lines("volume", (cloud.volumes ?? []).filter(isUntracked)),
    ...lines(
      "floating IP",
      (cloud.floatingIps ?? []).map((ip) => ({ ...ip, name: ip.floating_ip_address })).filter(isUntracked),
    ),
    ...lines("router", (cloud.routers ?? []).filter(isUntracked)),
    ...lines("port", cloud.ports.filter(isUntracked)),
    ...lines("subnet", cloud.subnets.filter(isUntracked)),
    ...lines("network", cloud.networks.filter(isUntracked)),
    ...lines("security group", cloud.groups.filter(isUntracked)),
  ];
}
