import type { Server } from "../plan/servers";
import { resourceName } from "./commands";
import type { Deployed, ServerResource, StateResource } from "./deployed";
import { readStringProperty } from "./parseServer";

const KIND_BY_TYPE: Partial<Record<string, ServerResource["kind"]>> = {
  "openstack:compute/instance:Instance": "server",
  "openstack:networking/port:Port": "port",
  "openstack:blockstorage/volume:Volume": "volume",
};

/** Lists the Nova instances, Neutron ports and data volumes of the cluster's servers. */
export function parseServerResources(resources: readonly StateResource[]): ServerResource[] {
  return resources.flatMap((resource) => {
    const { urn, type, id, taint } = resource;
    const kind = KIND_BY_TYPE[type];
    const parentType = kind === "volume" ? "ha-cluster:index:StorageServer" : "ha-cluster:openstack:Machine";
    if (kind === undefined || id === undefined || resource.delete === true || !urn.includes(`${parentType}$`))
      return [];
    const name = resourceName(resource);
    const server = kind === "server" ? name : name.replace(/-(external|internal|data)$/, "");
    const [zone, volumeType] = ["availabilityZone", "volumeType"].map((key) => readStringProperty(resource, key));
    return [
      { kind, type, name, urn, id, server, isTainted: taint === true, ...(kind === "volume" && { zone, volumeType }) },
    ];
  });
}

/**
 * Whether the operator has told Pulumi to replace the resource, with `pulumi up --replace` or `pulumi state taint`.
 *
 * @param targets URNs, in which `*` matches anything but a colon, and `**` anything
 */
export function isReplacementRequested({ urn, isTainted }: ServerResource, targets: readonly string[]): boolean {
  const toPattern = (part: string): string => (part === "**" ? ".*" : part === "*" ? "[^:]*" : `\\${part}`);
  return isTainted || targets.some((target) => new RegExp(`^${target.replace(/\*\*|\W/g, toPattern)}$`).test(urn));
}

/**
 * Lists the resources that must survive this run. A server that was never configured holds no data, so Pulumi may
 * recreate it, but not its data volume.
 *
 * @param recreated IDs of the servers that the diff recreates
 * @param replaced those of them that `mayReplace` recreates. They get a new volume if its zone or type has changed.
 */
export function listIrreplaceableResources(
  { serverResources, servers }: Pick<Deployed, "serverResources" | "servers">,
  recreated: readonly string[],
  replaced: readonly Server[],
  targets: readonly string[],
): ServerResource[] {
  return serverResources.filter((resource) => {
    const { kind, server, zone, volumeType } = resource;
    if (isReplacementRequested(resource, targets)) return false;
    if (kind === "volume") {
      const wanted = replaced.find(({ id }) => id === server)?.volume;
      return !wanted || (wanted.zone === zone && (wanted.type ?? volumeType) === volumeType);
    }
    const mayHoldData = servers.some(({ id, pushed, adopted }) => id === server && (pushed || adopted));
    return mayHoldData && (kind === "port" || !recreated.includes(server));
  });
}
