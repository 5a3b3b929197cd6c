import type { StateResource } from "../../../core/state/resources.ts";
import type { CloudInventory } from "../../recover/inventory.ts";

type Fields = Partial<Record<string, unknown>>;

interface Comparison {
  list: (inventory: CloudInventory) => readonly { id: string }[] | undefined;
  /** The properties that the API has under the same name, in snake case. */
  same: string[];
  /** For the other properties, the value in the state and that in the cloud. */
  pairs?: (outputs: Fields, listed: Fields) => Record<string, [inState: unknown, inCloud: unknown]>;
  /** Inputs that cannot change, or that another property reflects. */
  covered?: string[];
}

const asList = (value: unknown): Fields[] => (Array.isArray(value) ? (value as Fields[]) : []);

/** Turns a list of objects into a list that is equal whatever their order. */
const pick = (list: unknown, ...keys: string[]): string[] =>
  asList(list)
    .map((each) => JSON.stringify(keys.map((key) => each[key])))
    .sort();

const sort = (list: unknown): string[] => (Array.isArray(list) ? list.map(String).sort() : []);

const COMPARISONS: Partial<Record<string, Comparison>> = {
  "openstack:networking/network:Network": {
    list: ({ networks }) => networks,
    same: ["name", "description", "adminStateUp", "shared", "mtu", "portSecurityEnabled", "qosPolicyId"],
  },
  "openstack:networking/subnet:Subnet": {
    list: ({ subnets }) => subnets,
    same: ["name", "description", "networkId", "cidr", "ipVersion", "enableDhcp", "gatewayIp", "dnsNameservers"],
    pairs: (outputs, listed) => ({
      allocationPools: [pick(outputs.allocationPools, "start", "end"), pick(listed.allocation_pools, "start", "end")],
      hostRoutes: [
        pick(outputs.hostRoutes, "destinationCidr", "nextHop"),
        pick(listed.host_routes, "destination", "nexthop"),
      ],
    }),
    covered: ["noGateway"],
  },
  "openstack:networking/secGroup:SecGroup": { list: ({ groups }) => groups, same: ["name", "description"] },
  "openstack:networking/secGroupRule:SecGroupRule": {
    list: ({ rules }) => rules,
    same: ["securityGroupId", "description", "direction", "ethertype"],
    covered: ["protocol", "portRangeMin", "portRangeMax", "remoteIpPrefix", "remoteGroupId"],
  },
  "openstack:networking/port:Port": {
    list: ({ ports }) => ports,
    same: ["name", "description", "networkId", "adminStateUp", "macAddress", "portSecurityEnabled", "qosPolicyId"],
    pairs: (outputs, listed) => ({
      fixedIps: [sort(outputs.allFixedIps), sort(asList(listed.fixed_ips).map((each) => each.ip_address))],
      securityGroupIds: [sort(outputs.allSecurityGroupIds), sort(listed.security_groups)],
      allowedAddressPairs: [
        // The provider omits a pair's MAC address if it is the port's own.
        pick(
          asList(outputs.allowedAddressPairs).map((each) => ({ ...each, mac: each.macAddress || outputs.macAddress })),
          "ipAddress",
          "mac",
        ),
        pick(listed.allowed_address_pairs, "ip_address", "mac_address"),
      ],
      extraDhcpOptions: [
        pick(outputs.extraDhcpOptions, "name", "value"),
        pick(listed.extra_dhcp_opts, "opt_name", "opt_value"),
      ],
    }),
    covered: ["noSecurityGroups"],
  },
  "openstack:compute/serverGroup:ServerGroup": { list: ({ serverGroups }) => serverGroups, same: ["name", "policies"] },
  "openstack:compute/instance:Instance": {
    list: ({ servers }) => servers,
    same: ["name"],
    pairs: (outputs, listed) => ({
      powerState: [outputs.powerState, String(listed.status).toLowerCase()],
      flavorName: [outputs.flavorId, (listed.flavor as Fields | undefined)?.id],
      // Nova reports no image for a server that boots from a volume.
      imageId: listed.image
        ? [outputs.imageId, (listed.image as Fields).id]
        : [asList(outputs.blockDevices).length > 0, true],
      availabilityZone: [outputs.availabilityZone, listed["OS-EXT-AZ:availability_zone"]],
      metadata: [sort(Object.entries(outputs.allMetadata ?? {})), sort(Object.entries(listed.metadata ?? {}))],
      networks: [
        pick(outputs.networks, "mac"),
        [...new Set(pick(Object.values(listed.addresses ?? {}).flat(), "OS-EXT-IPS-MAC:mac_addr"))],
      ],
    }),
    covered: ["imageName", "blockDevices", "configDrive", "keyPair", "schedulerHints", "userData"],
  },
};

/** Whether the cloud lists a resource just as the state has it. False if it has a type or input that is not compared. */
export function isListedUnchanged(resource: StateResource, inventory: CloudInventory): boolean {
  const { type, id, inputs = {}, outputs = {} } = resource;
  const comparison = COMPARISONS[type];
  const listed = comparison?.list(inventory)?.find((each) => each.id === id) as Fields | undefined;
  if (!comparison || !listed) return false;
  const pairs = { ...comparison.pairs?.(outputs, listed) };
  for (const key of comparison.same)
    pairs[key] = [outputs[key], listed[key.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)]];
  return (
    Object.keys(inputs).every((key) => key in pairs || key.startsWith("__") || comparison.covered?.includes(key)) &&
    Object.values(pairs).every(([inState, inCloud]) => JSON.stringify(inState ?? "") === JSON.stringify(inCloud ?? ""))
  );
}
