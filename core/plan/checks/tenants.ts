import { networkContainsIp, formatNetwork, type Network, networksOverlap, parseIp } from "../../config/ip.ts";
import type { Problem } from "../../config/problems.ts";
import { parseNetworkOrThrow } from "../addresses.ts";
import { listServers } from "../plan.ts";
import type { Tenant } from "../tenants.ts";
import { hasCloud, ownsServers } from "../../base/machineSources.ts";

/** An address or subnet that only one customer may use. `path` is the stack file key that assigns it. */
interface NetworkClaim {
  path: string;
  /** The id of the server that owns the address or subnet, unless the stack file key already identifies the owner. */
  serverId?: string;
}

interface AddressClaim extends NetworkClaim {
  address: string;
}

interface SubnetClaim extends NetworkClaim {
  subnet: Network;
}

/**
 * Advice that is appended to each address conflict message. A conflict is a false alarm if the two clusters are on
 * unrelated networks.
 */
const OTHER_PROVIDER_HINT =
  "if the clusters are on different providers' networks, keep their stack files in separate folders";

/** The IP addresses that a deployed stack already uses on the provider's network. */
export interface DeployedAddressUsage {
  /** Whether any of the stack's load balancers has been configured. */
  isDeployed: boolean;
  /** The stack's VIPs and the external IP addresses of its load balancers. */
  addresses: ReadonlySet<string>;
}

export const NO_DEPLOYED_ADDRESSES: DeployedAddressUsage = { isDeployed: false, addresses: new Set() };

interface TenantConflict extends Problem {
  /**
   * Whether this stack already uses the contested name or address. If so, the conflict is only a warning, because the
   * other stack may be the one that has to change.
   */
  isAlreadyInUse: boolean;
}

/**
 * Finds names and addresses that two customers both claim. They are refused before anything is created, because Neutron
 * would only reject them in the middle of a run. If this stack already uses them, the conflict is a warning: the other
 * file may be a draft, and must not block a running cluster.
 */
export function checkTenantConflicts(
  own: Tenant,
  others: readonly Tenant[],
  inUse: DeployedAddressUsage,
): { problems: Problem[]; warnings: Problem[] } {
  const conflicts = others.flatMap((other) => [
    ...findNameConflicts(own, other, inUse),
    ...(mayShareNetwork(own, other)
      ? [
          ...findAddressConflicts(own, other, inUse),
          ...findSubnetConflicts(own, other, inUse),
          ...findVipRangeConflicts(own, other, inUse),
          ...findRouterIdConflicts(own, other, inUse),
        ]
      : []),
  ]);
  const select = (isInUse: boolean): Problem[] =>
    conflicts
      .filter(({ isAlreadyInUse }) => isAlreadyInUse === isInUse)
      .map(({ path, cause, hint }) => ({ path, cause, hint }));
  return { problems: select(false), warnings: select(true) };
}

/**
 * Whether two clusters may be on the same external network. The local test OpenStack (dev/lab/) counts as a separate
 * provider, whatever its addresses. Any other two clouds may be projects of one provider.
 */
function mayShareNetwork(own: Tenant, other: Tenant): boolean {
  if (own.spec.external.routed || other.spec.external.routed) return false;
  const isLabCloud = ({ cloud }: Tenant): boolean => cloud?.startsWith("lab-") ?? false;
  if (isLabCloud(own) !== isLabCloud(other)) return false;
  return !usesOpenStack(own) || !usesOpenStack(other) || own.spec.external.network === other.spec.external.network;
}

function usesOpenStack({ spec }: Tenant): boolean {
  return hasCloud(spec.machines);
}

/**
 * Finds resource names that two clusters in one OpenStack project would share. Neutron and Nova allow duplicate names,
 * except for the key pairs of one user.
 */
function findNameConflicts(own: Tenant, other: Tenant, { isDeployed }: DeployedAddressUsage): TenantConflict[] {
  if (!usesOpenStack(own) || !usesOpenStack(other) || own.cloud !== other.cloud) return [];
  const { customer, clusterName } = own.spec;
  if (clusterName === other.spec.clusterName)
    return [
      {
        path: clusterName === customer ? "customer" : "clusterName",
        cause: `is also ${clusterName} in ${other.file}, which uses the same project (openstack:cloud): the servers, groups and key pairs of both clusters would have the same names`,
        hint: "give each cluster its own `clusterName` or its own OpenStack project",
        isAlreadyInUse: isDeployed,
      },
    ];
  if (customer !== other.spec.customer) return [];
  return [
    {
      path: "customer",
      cause: `is also ${customer} in ${other.file}, which uses the same project (openstack:cloud): the servers of both clusters have the same names`,
      hint: "duplicate server names are harmless; to avoid confusion, set a different `customer` in a stack that is not deployed yet",
      isAlreadyInUse: true,
    },
  ];
}

function findAddressConflicts(own: Tenant, other: Tenant, inUse: DeployedAddressUsage): TenantConflict[] {
  const theirs = new Map(listAddressClaims(other).map((each) => [each.address, each]));
  return listAddressClaims(own).flatMap(({ address, path, serverId: of }) => {
    const owner = theirs.get(address);
    if (!owner) return [];
    return [
      {
        path,
        cause: `${formatServerPossessive(of)}${address} is also ${describeAddressOwner(owner, other)}`,
        hint: `change the address in one of the two stack files; ${OTHER_PROVIDER_HINT}`,
        isAlreadyInUse: inUse.addresses.has(address),
      },
    ];
  });
}

/** Reports overlapping /64s once per pair of stacks, because stacks with the same prefix overlap in all of them. */
function findSubnetConflicts(own: Tenant, other: Tenant, inUse: DeployedAddressUsage): TenantConflict[] {
  const [ours, theirs] = [listSubnetClaims(own), listSubnetClaims(other)];
  const subnetsInUse = own.plan.loadBalancers.every(
    ({ external: { ipv6 } }) => ipv6 !== undefined && inUse.addresses.has(ipv6),
  );
  const overlapping = ours.flatMap((one) =>
    theirs.filter((each) => networksOverlap(one.subnet, each.subnet)).map((each) => ({ one, each })),
  );
  const [first] = overlapping;
  if (first) {
    const { one, each } = first;
    return [
      {
        path: one.path,
        cause: `${formatServerPossessive(one.serverId)}${formatNetwork(one.subnet)} is also ${describeAddressOwner(each, other)}${overlapping.length > 1 ? `, and ${overlapping.length - 1} more /64s overlap` : ""}`,
        hint: `assign different /64s to one of the customers (external.ipv6.firstSubnet); ${OTHER_PROVIDER_HINT}`,
        isAlreadyInUse: subnetsInUse,
      },
    ];
  }
  const findContained = (tenant: Tenant, of: readonly SubnetClaim[]) =>
    listAddressClaims(tenant).flatMap((each) => {
      const found = of.find(({ subnet }) => networkContainsIp(subnet, parseIp(each.address)!));
      return found ? [{ each, found }] : [];
    });
  return [
    ...findContained(own, theirs).map(({ each: { address, path, serverId: of }, found }) => ({
      path,
      cause: `${formatServerPossessive(of)}${address} is in ${formatNetwork(found.subnet)}, which is ${describeAddressOwner(found, other)}`,
      hint: `choose addresses from an unused /64; ${OTHER_PROVIDER_HINT}`,
      isAlreadyInUse: inUse.addresses.has(address),
    })),
    ...findContained(other, ours).map(({ each, found }) => ({
      path: found.path,
      cause: `${formatServerPossessive(found.serverId)}${formatNetwork(found.subnet)} contains ${each.address}, which is ${describeAddressOwner(each, other)}`,
      hint: `assign different /64s to the servers (external.ipv6.firstSubnet); ${OTHER_PROVIDER_HINT}`,
      isAlreadyInUse: subnetsInUse,
    })),
  ];
}

/** Finds VIP ranges that overlap another customer's. An overlap lets both customers choose the same VIP. */
function findVipRangeConflicts(own: Tenant, other: Tenant, { isDeployed }: DeployedAddressUsage): TenantConflict[] {
  return own.spec.external.vipRanges.flatMap((range, index) => {
    const theirs = other.spec.external.vipRanges.findIndex((each) =>
      networksOverlap(parseNetworkOrThrow(range), parseNetworkOrThrow(each)),
    );
    if (theirs < 0) return [];
    return [
      {
        path: `external.vipRanges[${index}]`,
        cause: `${range} overlaps ${other.spec.external.vipRanges[theirs]!}, \`external.vipRanges[${theirs}]\` of ${other.file}`,
        hint: `list in each file only the ranges that the provider reserved for that customer; ${OTHER_PROVIDER_HINT}`,
        isAlreadyInUse: isDeployed,
      },
    ];
  });
}

/**
 * Finds a VRRP router id that two clusters on one network share. Unicast adverts reach only the peers. Multicast
 * adverts reach every VRRP router on the network that has the same router id.
 */
function findRouterIdConflicts(own: Tenant, other: Tenant, { isDeployed }: DeployedAddressUsage): TenantConflict[] {
  const external = ({ spec }: Tenant): Network => parseNetworkOrThrow(spec.external.ipv4.cidr);
  const usesMulticast = [own, other].some(({ spec }) => spec.vrrp.transport === "multicast");
  const { ipv4 } = own.spec.vrrp.routerIds;
  if (!usesMulticast || ipv4 !== other.spec.vrrp.routerIds.ipv4 || !networksOverlap(external(own), external(other)))
    return [];
  return [
    {
      path: "vrrp.routerIds.ipv4",
      cause: `${ipv4} is also \`vrrp.routerIds.ipv4\` of ${other.file}, and at least one of the clusters uses multicast: their VRRP adverts would interfere`,
      hint: `change the VRRP router id in one of the two stack files, or use unicast in both (vrrp.transport); ${OTHER_PROVIDER_HINT}`,
      isAlreadyInUse: isDeployed,
    },
  ];
}

function formatServerPossessive(of: string | undefined): string {
  return of === undefined ? "" : `${of}'s `;
}

function describeAddressOwner({ path, serverId: of }: NetworkClaim, { file }: Tenant): string {
  return of === undefined ? `\`${path}\` of ${file}` : `assigned to ${of} in ${file} (\`${path}\`)`;
}

function listAddressClaims({ spec, plan }: Tenant): AddressClaim[] {
  const vips = spec.vips.flatMap(({ name, ...vip }) =>
    (["ipv4", "ipv6"] as const).flatMap((family): AddressClaim[] => {
      const address = vip[family];
      return address === undefined ? [] : [{ address, path: `vips.${name}.${family}` }];
    }),
  );
  const own = plan.loadBalancers.flatMap(({ id, datacenter, external: { ipv4, ipv6 } }): AddressClaim[] =>
    ownsServers(spec.machines)
      ? [{ address: ipv4, path: "external.ipv4.loadBalancers", serverId: id }]
      : [
          { address: ipv4, path: `machines.loadBalancers.${datacenter}.external.ipv4` },
          ...(ipv6 === undefined
            ? []
            : [{ address: ipv6, path: `machines.loadBalancers.${datacenter}.external.ipv6` }]),
        ],
  );
  return [...vips, ...own];
}

/** The IPv6 /64 subnets that a cluster reserves for its servers. Existing hosts may share one /64. */
function listSubnetClaims({ plan }: Tenant): SubnetClaim[] {
  return listServers(plan).flatMap(({ id, ipv6Subnet }): SubnetClaim[] =>
    ipv6Subnet === undefined
      ? []
      : [{ subnet: parseNetworkOrThrow(ipv6Subnet), path: "external.ipv6.firstSubnet", serverId: id }],
  );
}
