import { hasCloud } from "../../base/machineSources.ts";
import {
  networkContainsIp,
  containsNetwork,
  formatIp,
  formatNetwork,
  networkSize,
  nthIp,
  parseIp,
} from "../../config/ip.ts";
import type { Problem } from "../../config/problems.ts";
import { DEFAULT_MAX_ADDRESS_PAIRS, type Spec } from "../../config/spec.ts";
import { parseNetworkOrThrow } from "../addresses.ts";
import { listInternalServers, type Plan, listServers } from "../plan.ts";

/** Finds conflicts with the addresses assigned to the servers, and networks that are too small for the servers. */
export function checkAddresses(spec: Spec, planned: Plan): Problem[] {
  return [
    ...checkServerAddressConflicts(spec, planned),
    ...checkInternalNetworkSize(spec, planned),
    ...checkSubnetsFitPrefix(spec, planned),
    ...checkAddressPairQuota(spec, planned),
  ];
}

function checkServerAddressConflicts(spec: Spec, planned: Plan): Problem[] {
  const owners = new Map<string, string>();
  for (const node of planned.loadBalancers) {
    owners.set(node.external.ipv4, node.id);
    if (node.external.ipv6 !== undefined) owners.set(node.external.ipv6, node.id);
  }
  for (const { id, address } of planned.hosts ?? []) owners.set(address, id);
  for (const node of listServers(planned)) {
    owners.set(node.internal, node.id);
  }
  const configured: [path: string, address: string | undefined, what: string][] = [
    ["external.ipv4.gateway", spec.external.ipv4.gateway, "the provider's gateway"],
    ["external.ipv6.gateway", spec.external.ipv6?.gateway, "the provider's gateway"],
    ["internal.vip", spec.internal.vip, "the internal VIP"],
    ["internal.gateway", spec.internal.gateway, "the router"],
    ["storage.nfs", spec.nfsExport?.split(":")[0], "the NFS server"],
    ...spec.vips.flatMap((vip): [string, string | undefined, string][] => [
      [`vips.${vip.name}.ipv4`, vip.ipv4, "a VIP"],
      [`vips.${vip.name}.ipv6`, vip.ipv6, "a VIP"],
    ]),
  ];
  const reservingStore = planned.stores.find(({ possiblePeers }) => possiblePeers.includes(spec.internal.vip));
  const problems: Problem[] = configured.flatMap(([path, address, what]) => {
    const owner = address === undefined ? undefined : owners.get(address);
    if (owner === undefined) return [];
    return [
      {
        path,
        cause: `${address} is already the address of server ${owner}`,
        hint: `choose a different address for ${what}; \`ha-cluster plan\` lists the servers' addresses`,
      },
    ];
  });
  for (const { id, external } of planned.loadBalancers)
    if (owners.get(external.ipv4) !== id)
      problems.push({
        path: "external.ipv4.loadBalancers",
        cause: `gives ${id} the address ${external.ipv4}, which is that of ${owners.get(external.ipv4)!}`,
        hint: "list three addresses that no host has",
      });
  if (reservingStore && !owners.has(spec.internal.vip))
    problems.push({
      path: "internal.vip",
      cause: `${spec.internal.vip} is reserved for the ${reservingStore.store} server of a third datacenter`,
      hint: "choose a different internal VIP and run `pulumi up`, then add the store in a second run",
    });
  if (planned.storage?.vip === spec.internal.vip)
    problems.push({
      path: "internal.vip",
      cause: `${spec.internal.vip} is reserved for the NFS server of the shared storage`,
      hint: "choose a different internal VIP and run `pulumi up`, then add `storage` in a second run",
    });
  spec.vips.forEach((vip) => {
    const address = vip.ipv6 === undefined ? undefined : parseIp(vip.ipv6);
    const owner = planned.loadBalancers.find(
      (node) =>
        address &&
        node.ipv6Subnet &&
        vip.ipv6 !== node.external.ipv6 &&
        networkContainsIp(parseNetworkOrThrow(node.ipv6Subnet), address),
    );
    if (owner) {
      problems.push({
        path: `vips.${vip.name}.ipv6`,
        cause: `${vip.ipv6} is in ${owner.ipv6Subnet}, the /64 reserved for server ${owner.id}`,
        hint: "choose VIPs from an unused /64 of the prefix, and list that /64 in external.vipRanges",
      });
    }
  });
  return problems;
}

/** Checks that the servers' IPv6 /64 subnets, counted from `firstSubnet`, all fit into the external IPv6 prefix. */
function checkSubnetsFitPrefix({ external: { ipv6 } }: Spec, planned: Plan): Problem[] {
  if (ipv6?.firstSubnet === undefined) return [];
  const prefix = parseNetworkOrThrow(ipv6.prefix);
  const outside = listServers(planned).filter(
    ({ ipv6Subnet }) => ipv6Subnet !== undefined && !containsNetwork(prefix, parseNetworkOrThrow(ipv6Subnet)),
  );
  const [first] = outside;
  if (!first) return [];
  return [
    {
      path: "external.ipv6.firstSubnet",
      cause: `leaves no /64 in ${ipv6.prefix} for ${outside.length} of the servers: ${first.id} would get ${first.ipv6Subnet!}`,
      hint: "set a lower /64 of the prefix, or ask the provider for a larger prefix",
    },
  ];
}

function checkInternalNetworkSize(spec: Spec, planned: Plan): Problem[] {
  const servers = listInternalServers(planned);
  if (servers.length === 0 || planned.source === "existing") return [];
  const internal = parseNetworkOrThrow(spec.internal.cidr);
  const addresses = servers.map((node) => parseIp(node.internal)!);
  const last = addresses.reduce((a, b) => (a.value > b.value ? a : b));
  // The last address of an IPv4 network is its broadcast address.
  if (networkContainsIp(internal, { ...last, value: last.value + 1n })) return [];
  // Each doubling adds a subnet, which has two unusable addresses.
  const doublings = Math.ceil(Math.log2((Number(last.value - internal.first) + 32) / Number(networkSize(internal))));
  const larger = formatNetwork(
    parseNetworkOrThrow(`${formatIp(nthIp(internal, 0n))}/${internal.prefixLength - doublings}`),
  );
  return [
    {
      path: "internal.cidr",
      cause: `${spec.internal.cidr} is too small for the servers: the last address would be ${formatIp(last)}`,
      hint: `set it to ${larger}, or use fewer application servers`,
    },
  ];
}

/** Checks that the load balancers' ports stay within Neutron's limit on allowed address pairs. */
function* checkAddressPairQuota({ external, vips }: Spec, { source, loadBalancers: [node] }: Plan): Iterable<Problem> {
  const maxPairs = external.maxAddressPairs ?? DEFAULT_MAX_ADDRESS_PAIRS;
  const pairs = node ? Math.max(node.externalPairs.length, external.routed ? node.internalPairs.length : 0) : 0;
  if (!hasCloud({ source }) || pairs <= maxPairs) return;
  yield {
    path: "vips",
    cause: `${vips.length} VIPs need ${pairs} allowed address pairs on a port, but Neutron allows ${maxPairs} (its setting \`max_allowed_address_pair\`)`,
    hint: external.routed
      ? "use fewer VIPs; several services can share one VIP"
      : "ask the provider for an address range instead of single addresses, and list it in external.vipRanges: a range counts as one pair",
  };
}
