import { parseIp } from "../../core/config/ip.ts";
import { CUSTOMER_METADATA_KEY } from "../../core/plan/serverMetadata.ts";
import type { CinderVolume } from "../../clients/openstack/cinder.ts";
import type { NeutronSecurityGroupRule } from "../../clients/openstack/neutron.ts";
import type { CloudInventory, NamedCloudResource } from "./inventory.ts";

export type ResourceInputs = Readonly<Record<string, unknown>>;

/** Finds the cloud objects that correspond to one type of Pulumi resource. */
interface ResourceMatcher {
  /** The name of the resource type in messages. */
  typeName: string;
  /** Lists the IDs of all OpenStack objects of this type. Returns undefined if the listing may be incomplete. */
  ids: (cloud: CloudInventory) => string[] | undefined;
  /** Returns the IDs of the OpenStack objects that match a Pulumi resource's inputs. Names alone are not unique. */
  find: (inputs: ResourceInputs, cloud: CloudInventory) => string[];
}

/** The functions that find a Pulumi resource's object in OpenStack, by Pulumi resource type. */
export const RESOURCE_MATCHERS: Readonly<Record<string, ResourceMatcher>> = {
  "openstack:networking/network:Network": {
    typeName: "network",
    ids: ({ networks }) => networks.map(({ id }) => id),
    find: (inputs, { networks }) => idsOf(networks.filter((each) => matchesNameAndDescription(inputs, each))),
  },
  "openstack:networking/subnet:Subnet": {
    typeName: "subnet",
    ids: ({ subnets }) => subnets.map(({ id }) => id),
    // A subnet from a subnet pool has no CIDR in its inputs.
    find: (inputs, { subnets }) =>
      idsOf(
        subnets.filter(
          (each) =>
            each.network_id === inputs.networkId &&
            (inputs.cidr === undefined ? each.name === inputs.name : each.cidr === inputs.cidr),
        ),
      ),
  },
  "openstack:networking/router:Router": {
    typeName: "router",
    ids: ({ routers }) => routers && idsOf(routers),
    find: (inputs, { routers = [] }) => idsOf(routers.filter((each) => matchesNameAndDescription(inputs, each))),
  },
  "openstack:networking/routerInterface:RouterInterface": {
    typeName: "router interface",
    // The Pulumi provider uses the port's ID as the ID of a router interface.
    ids: ({ routers, ports }) => routers && idsOf(ports.filter((port) => idsOf(routers).includes(port.device_id))),
    find: ({ routerId, subnetId, portId }, { ports }) =>
      idsOf(
        ports.filter(
          (port) =>
            port.device_id === routerId &&
            (port.id === portId || port.fixed_ips.some((ip) => ip.subnet_id === subnetId)),
        ),
      ),
  },
  "openstack:networking/floatingIp:FloatingIp": {
    typeName: "floating IP",
    ids: ({ floatingIps }) => floatingIps && idsOf(floatingIps),
    // The description names the cluster and the private address.
    find: (inputs, { floatingIps = [] }) =>
      idsOf(floatingIps.filter(({ description }) => description !== "" && description === inputs.description)),
  },
  "openstack:networking/port:Port": {
    typeName: "port",
    ids: ({ ports }) => ports.map(({ id }) => id),
    // Match a Neutron port by name, network and IP address together, because an unrelated port may share some of them.
    find: (inputs, { ports }) =>
      idsOf(
        ports.filter(
          (each) =>
            each.name === inputs.name &&
            each.network_id === inputs.networkId &&
            listFixedIps(inputs).some((address) =>
              each.fixed_ips.some((fixedIp) => isSameAddress(fixedIp.ip_address, address)),
            ),
        ),
      ),
  },
  "openstack:networking/secGroup:SecGroup": {
    typeName: "security group",
    ids: ({ groups }) => groups.map(({ id }) => id),
    find: (inputs, { groups }) => idsOf(groups.filter((each) => matchesNameAndDescription(inputs, each))),
  },
  "openstack:networking/secGroupRule:SecGroupRule": {
    typeName: "security group rule",
    ids: ({ rules }) => rules.map(({ id }) => id),
    find: (inputs, { rules }) => idsOf(rules.filter((rule) => matchesSecurityGroupRule(inputs, rule))),
  },
  "openstack:compute/serverGroup:ServerGroup": {
    typeName: "server group",
    ids: ({ serverGroups }) => serverGroups?.map(({ id }) => id),
    // Matching by name is enough: a server group's name contains the cluster name, which is unique in the project.
    find: (inputs, { serverGroups = [] }) => idsOf(serverGroups.filter(({ name }) => name === inputs.name)),
  },
  "openstack:compute/keypair:Keypair": {
    typeName: "keypair",
    // Only earlier releases created key pairs. They are private to their owner, so the listing may be incomplete.
    ids: () => undefined,
    find: (inputs, { keyPairs = [] }) =>
      keyPairs
        .filter(
          ({ name, public_key }) =>
            name === inputs.name && public_key.trim() === stringOrEmpty(inputs.publicKey).trim(),
        )
        .map(({ name }) => name),
  },
  "openstack:compute/instance:Instance": {
    typeName: "server",
    ids: ({ servers }) => servers.map(({ id }) => id),
    find: findServer,
  },
  "openstack:blockstorage/volume:Volume": {
    typeName: "volume",
    ids: ({ volumes }) => volumes && idsOf(volumes),
    find: (inputs, cloud) => idsOf(requireVolumes(cloud).filter((each) => matchesNameAndDescription(inputs, each))),
  },
  "openstack:compute/volumeAttach:VolumeAttach": {
    typeName: "volume attachment",
    ids: ({ volumes }) => volumes?.flatMap(listAttachmentIds),
    find: ({ instanceId, volumeId }, cloud) =>
      requireVolumes(cloud)
        .flatMap(listAttachmentIds)
        .filter((id) => id === `${stringOrEmpty(instanceId)}/${stringOrEmpty(volumeId)}`),
  },
};

/** Throws if the volumes are unknown, because `pulumi up` would create an empty volume in place of an overlooked one. */
function requireVolumes({ volumes, volumesError = "no response" }: CloudInventory): CinderVolume[] {
  if (volumes) return volumes;
  throw new Error(
    `Cannot list the Cinder volumes: ${volumesError}. Rerun this command once \`openstack volume list\` works.`,
  );
}

/** Lists a volume's attachments by the ID that the Pulumi provider gives them. */
function listAttachmentIds({ id, attachments }: CinderVolume): string[] {
  return attachments.map(({ server_id }) => `${server_id}/${id}`);
}

/**
 * Finds the server that has the expected ports attached, since a port belongs to one server at a time. Falls back to
 * servers that have no ports and carry this cluster's metadata.
 */
function findServer(inputs: ResourceInputs, { servers, ports }: CloudInventory): string[] {
  const named = servers.filter(({ name }) => name === inputs.name);
  const customer = ((inputs.metadata ?? {}) as Record<string, unknown>)[CUSTOMER_METADATA_KEY];
  const wantedPorts = ((inputs.networks ?? []) as { port?: unknown }[]).map(({ port }) => port);
  const portsOf = (server: string): string[] => ports.filter((each) => each.device_id === server).map(({ id }) => id);
  const owners = named.filter(({ id }) => portsOf(id).some((port) => wantedPorts.includes(port)));
  return idsOf(
    owners.length > 0
      ? owners
      : named.filter(
          ({ id, metadata }) =>
            customer !== undefined && metadata[CUSTOMER_METADATA_KEY] === customer && portsOf(id).length === 0,
        ),
  );
}

/** Whether an OpenStack object has the Pulumi resource's name, and the description that identifies the cluster. */
function matchesNameAndDescription(inputs: ResourceInputs, { name, description = "" }: NamedCloudResource): boolean {
  return name === inputs.name && stringOrEmpty(inputs.description) !== "" && description === inputs.description;
}

/** Whether a security group rule equals the Pulumi inputs. Neutron rejects duplicates, so at most one rule does. */
function matchesSecurityGroupRule(inputs: ResourceInputs, rule: NeutronSecurityGroupRule): boolean {
  return (
    rule.security_group_id === inputs.securityGroupId &&
    rule.direction === inputs.direction &&
    rule.ethertype === inputs.ethertype &&
    (rule.protocol ?? "") === stringOrEmpty(inputs.protocol) &&
    (rule.port_range_min ?? undefined) === inputs.portRangeMin &&
    (rule.port_range_max ?? undefined) === inputs.portRangeMax &&
    (rule.remote_group_id ?? "") === stringOrEmpty(inputs.remoteGroupId) &&
    isSameAddress(rule.remote_ip_prefix ?? "", stringOrEmpty(inputs.remoteIpPrefix))
  );
}

function listFixedIps(inputs: ResourceInputs): string[] {
  return ((inputs.fixedIps ?? []) as { ipAddress?: unknown }[]).map(({ ipAddress }) => stringOrEmpty(ipAddress));
}

/** Compares addresses or CIDRs by value, because Neutron normalizes IPv6 addresses to the short form. */
function isSameAddress(one: string, other: string): boolean {
  const canonical = (value: string): string => {
    const [address = "", length = ""] = value.split("/");
    return `${parseIp(address)?.value ?? address}/${length}`;
  };
  return canonical(one) === canonical(other);
}

function idsOf(found: readonly { id: string }[]): string[] {
  return found.map(({ id }) => id);
}

function stringOrEmpty(value: unknown): string {
  return typeof value === "string" ? value : "";
}
