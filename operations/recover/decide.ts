import { CUSTOMER } from "../../core/plan/serverMetadata";
import { nameOf } from "../../clients/pulumi/resources";
import type { Inventory, Server } from "./inventory";
import { KINDS } from "./match";
import type { Adopted, Deployment, Resource } from "./state";

/** The changes that bring the Pulumi state back in line with the cloud. */
export interface Decision {
  /** Resources to import: they exist in the cloud, but the state lacks them or has an obsolete ID. */
  adopted: Adopted[];
  /** Resources that match more than one cloud object. */
  unclear: { urn: string; word: string; ids: string[] }[];
  /** The URNs of interrupted creates that left nothing in the cloud. */
  forgotten: string[];
  /** The URNs of resources that are in the state but not in the cloud, except those already pending replacement. */
  missing: string[];
}

export function nothing(): Decision {
  return { adopted: [], unclear: [], forgotten: [], missing: [] };
}

/**
 * Looks in the cloud for the resources of interrupted creates, and for resources whose ID in the state no longer exists.
 *
 * @param plannedCreates further resources to look for: those that a preview of the next run would create
 */
export function decide(deployment: Deployment, cloud: Inventory, plannedCreates: readonly Resource[] = []): Decision {
  const decision = nothing();
  const { resources = [], pending_operations: pending = [] } = deployment;
  const knownIds = new Set(resources.flatMap(({ type, id }) => (id === undefined ? [] : [`${type} ${id}`])));
  const liveUrns = new Set(resources.filter((each) => each.delete !== true).map(({ urn }) => urn));
  const pendingCreates = pending
    .filter(({ type, resource }) => type === "creating" && resource.type in KINDS)
    .map(({ resource }) => resource)
    .filter(({ urn }) => !liveUrns.has(urn));
  const lost = lostIn(deployment, cloud);
  const otherCreates = plannedCreates.filter(
    ({ urn, type }) => type in KINDS && !liveUrns.has(urn) && !pendingCreates.some((each) => each.urn === urn),
  );
  for (const resource of [...pendingCreates, ...lost, ...otherCreates]) {
    const kind = KINDS[resource.type]!;
    const ids = kind.find(resource.inputs ?? {}, cloud).filter((id) => !knownIds.has(`${resource.type} ${id}`));
    const [id, ...more] = ids;
    if (more.length > 0) decision.unclear.push({ urn: resource.urn, word: kind.word, ids });
    else if (id !== undefined)
      decision.adopted.push({ resource, id, ...(resource.id !== undefined && { instead: resource.id }) });
    else if (pendingCreates.includes(resource)) decision.forgotten.push(resource.urn);
    else if (lost.includes(resource) && resource.pendingReplacement !== true) decision.missing.push(resource.urn);
  }
  return decision;
}

/** Finds resources that are in the state but not in the cloud. During a replacement, the state still has the old ID. */
export function lostIn({ resources = [] }: Deployment, cloud: Inventory): Resource[] {
  return resources.filter(({ type, id, delete: isPendingDelete }) => {
    const ids = KINDS[type]?.ids(cloud);
    return isPendingDelete !== true && ids !== undefined && id !== undefined && !ids.includes(id);
  });
}

/** The state belongs to a different cloud or project, or all of its resources were deleted. */
export class OtherCloud extends Error {
  constructor(readonly reason: string) {
    super(`Nothing was changed: ${reason}`);
  }
}

/** Throws {@link OtherCloud} if none of the state's resource IDs exist in the cloud. IDs are unique across clouds. */
export function assertSame(deployment: Deployment, cloud: Inventory): void {
  const { resources = [], pending_operations: pending = [] } = deployment;
  const deleted = new Set(pending.flatMap(({ type, resource }) => (type === "deleting" ? [resource.urn] : [])));
  const all = resources.filter(
    ({ type, id, delete: isPendingDelete }) =>
      isPendingDelete !== true && id !== undefined && KINDS[type]?.ids(cloud) !== undefined,
  );
  const lost = lostIn(deployment, cloud);
  // A new cluster starts with only a few resources, which may all have been deleted individually.
  if (lost.length === all.length && lost.filter(({ urn }) => !deleted.has(urn)).length > 3)
    throw new OtherCloud(
      `none of the ${all.length} resources in the Pulumi state exist in this cloud. Check OS_CLOUD, the region and the project. If they are correct and everything was deleted, empty the state with: pulumi destroy`,
    );
}

/** Whether a server created by ha-cluster failed before its first boot, and so cannot hold any data. */
export function neverRan({ status, metadata, "OS-SRV-USG:launched_at": launched }: Server): boolean {
  return status === "ERROR" && (launched ?? null) === null && CUSTOMER in metadata;
}

/** Describes a decision for the operator, one line per finding. */
export function saidOfAll({ adopted, unclear, forgotten }: Omit<Decision, "missing">): string[] {
  const label = (type: string): string => KINDS[type]!.word;
  return [
    ...adopted.map(({ resource: { urn, type }, id, instead }) =>
      instead === undefined
        ? `${label(type)} ${nameOf(urn)}: found in the cloud (${id}), importing it into the state`
        : `${label(type)} ${nameOf(urn)}: ${instead} no longer exists, replacing it with ${id} in the state`,
    ),
    ...unclear.map(
      ({ urn, word: what, ids }) =>
        `${what} ${nameOf(urn)}: several cloud resources match (${ids.join(", ")}). Delete the unused ones, then rerun this command.`,
    ),
    ...(forgotten.length === 0 ? [] : [`interrupted before they were created: ${forgotten.map(nameOf).join(", ")}`]),
  ];
}

/** Lists cloud resources that are tagged as this cluster's but are not in the state, for the operator to review. */
export function strangers({ resources = [] }: Deployment, cloud: Inventory): string[] {
  const knownIds = new Set(resources.map(({ id }) => id));
  const network = resources.find(({ type }) => type === "openstack:networking/network:Network");
  const mark = network?.inputs?.["description"];
  if (typeof mark !== "string") return [];
  const isUntracked = ({ id, description = "" }: { id: string; description?: string }): boolean =>
    !knownIds.has(id) && (description === mark || description.startsWith(`${mark}: `));
  const lines = (label: string, found: readonly { id: string; name: string }[]): string[] =>
    found.map(({ id, name }) => `${label} ${name} (${id})`);
  return [
    ...lines(
      "server",
      cloud.servers.filter(
        ({ id, metadata }) => !knownIds.has(id) && mark === `ha-cluster ${metadata[CUSTOMER] ?? ""}`,
      ),
    ),
    ...lines("port", cloud.ports.filter(isUntracked)),
    ...lines("subnet", cloud.subnets.filter(isUntracked)),
    ...lines("network", cloud.networks.filter(isUntracked)),
    ...lines("security group", cloud.groups.filter(isUntracked)),
  ];
}
