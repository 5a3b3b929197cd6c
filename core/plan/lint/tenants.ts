import { contains, formatNetwork, type Network, overlaps, parseIp } from "../../config/ip";
import type { Problem } from "../../config/problems";
import { network } from "../addresses";
import { serversOf } from "../plan";
import type { Tenant } from "../tenants";

/** An address or subnet that only one customer may use. `path` is the stack key that assigns it. */
interface Holding {
  path: string;
  /** The id of the server that owns it, unless the key already identifies the owner. */
  of?: string;
}

interface Address extends Holding {
  address: string;
}

interface Subnet extends Holding {
  subnet: Network;
}

/** Ends each hint, because a conflict is a false alarm if the two clusters are on unrelated networks. */
const ELSEWHERE = "if the clusters are on different providers' networks, keep their stack files in separate folders";

/** What a deployed stack already uses on the provider's network. */
export interface Held {
  /** Whether any of its load balancers has been configured. */
  built: boolean;
  /** Its VIPs and its load balancers' own addresses. */
  addresses: ReadonlySet<string>;
}

export const NOTHING_HELD: Held = { built: false, addresses: new Set() };

interface Clash extends Problem {
  /**
   * Whether this stack already uses the contested name or address. The stack that came later has to change, which may
   * be the other one.
   */
  before: boolean;
}

/**
 * Finds names and addresses that two customers both claim. They are refused before anything is created, because Neutron
 * would only reject them in the middle of a run. If this stack already uses them, the conflict is a warning: the other
 * file may be a draft, and must not block a running cluster.
 */
export function checkTenants(
  own: Tenant,
  others: readonly Tenant[],
  inUse: Held,
): { problems: Problem[]; warnings: Problem[] } {
  const conflicts = others.flatMap((other) => [
    ...names(own, other, inUse),
    ...(onOneNetwork(own, other)
      ? [
          ...addresses(own, other, inUse),
          ...subnets(own, other, inUse),
          ...ranges(own, other, inUse),
          ...routers(own, other, inUse),
        ]
      : []),
  ]);
  const select = (isInUse: boolean): Problem[] =>
    conflicts.filter(({ before }) => before === isInUse).map(({ path, cause, mend }) => ({ path, cause, mend }));
  return { problems: select(false), warnings: select(true) };
}

/**
 * The embedded lab cloud is a separate provider, whatever its addresses. Any other two clouds may be projects of one
 * provider.
 */
function onOneNetwork(own: Tenant, other: Tenant): boolean {
  const isLabCloud = ({ cloud }: Tenant): boolean => cloud?.startsWith("lab-") ?? false;
  if (isLabCloud(own) !== isLabCloud(other)) return false;
  return !made(own) || !made(other) || own.spec.external.network === other.spec.external.network;
}

function made({ spec }: Tenant): boolean {
  return spec.machines.source === "openstack";
}

/** Neutron and Nova allow duplicate names, except for the key pairs of one user. */
function names(own: Tenant, other: Tenant, { built }: Held): Clash[] {
  if (!made(own) || !made(other) || own.cloud !== other.cloud) return [];
  const { customer, clusterName } = own.spec;
  if (clusterName === other.spec.clusterName)
    return [
      {
        path: clusterName === customer ? "customer" : "clusterName",
        cause: `is also ${clusterName} in ${other.file}, which uses the same project (openstack:cloud): the servers, groups and key pairs of both clusters would have the same names`,
        mend: "give each cluster its own name or its own project",
        before: built,
      },
    ];
  if (customer !== other.spec.customer) return [];
  return [
    {
      path: "customer",
      cause: `is also ${customer} in ${other.file}, which uses the same project (openstack:cloud): the servers of both clusters have the same names`,
      mend: "this is harmless; to avoid confusion, set a different `customer` in a stack that is not deployed yet",
      before: true,
    },
  ];
}

function addresses(own: Tenant, other: Tenant, inUse: Held): Clash[] {
  const theirs = new Map(addressesOf(other).map((each) => [each.address, each]));
  return addressesOf(own).flatMap(({ address, path, of }) => {
    const owner = theirs.get(address);
    if (!owner) return [];
    return [
      {
        path,
        cause: `${whose(of)}${address} is also ${described(owner, other)}`,
        mend: `change the address in one of the two files; ${ELSEWHERE}`,
        before: inUse.addresses.has(address),
      },
    ];
  });
}

/** Reports overlapping /64s once per pair of stacks, because stacks with the same prefix overlap in all of them. */
function subnets(own: Tenant, other: Tenant, inUse: Held): Clash[] {
  const [ours, theirs] = [subnetsOf(own), subnetsOf(other)];
  const subnetsInUse = own.plan.loadBalancers.every(
    ({ external: { ipv6 } }) => ipv6 !== undefined && inUse.addresses.has(ipv6),
  );
  const overlapping = ours.flatMap((one) =>
    theirs.filter((each) => overlaps(one.subnet, each.subnet)).map((each) => ({ one, each })),
  );
  const [first] = overlapping;
  if (first) {
    const { one, each } = first;
    return [
      {
        path: one.path,
        cause: `${whose(one.of)}${formatNetwork(one.subnet)} is also ${described(each, other)}${overlapping.length > 1 ? `, and ${overlapping.length - 1} more /64s overlap` : ""}`,
        mend: `assign different /64s to one of the customers (external.ipv6.firstSubnet); ${ELSEWHERE}`,
        before: subnetsInUse,
      },
    ];
  }
  const findContained = (tenant: Tenant, of: readonly Subnet[]) =>
    addressesOf(tenant).flatMap((each) => {
      const found = of.find(({ subnet }) => contains(subnet, parseIp(each.address)!));
      return found ? [{ each, found }] : [];
    });
  return [
    ...findContained(own, theirs).map(({ each: { address, path, of }, found }) => ({
      path,
      cause: `${whose(of)}${address} is in ${formatNetwork(found.subnet)}, which is ${described(found, other)}`,
      mend: `choose addresses from an unused /64; ${ELSEWHERE}`,
      before: inUse.addresses.has(address),
    })),
    ...findContained(other, ours).map(({ each, found }) => ({
      path: found.path,
      cause: `${whose(found.of)}${formatNetwork(found.subnet)} contains ${each.address}, which is ${described(each, other)}`,
      mend: `assign different /64s to the servers (external.ipv6.firstSubnet); ${ELSEWHERE}`,
      before: subnetsInUse,
    })),
  ];
}

/** Overlapping VIP ranges let both customers choose the same VIP. Nothing fails until they do. */
function ranges(own: Tenant, other: Tenant, { built }: Held): Clash[] {
  return own.spec.external.vipRanges.flatMap((range, index) => {
    const theirs = other.spec.external.vipRanges.findIndex((each) => overlaps(network(range), network(each)));
    if (theirs < 0) return [];
    return [
      {
        path: `external.vipRanges[${index}]`,
        cause: `${range} overlaps ${other.spec.external.vipRanges[theirs]!}, \`external.vipRanges[${theirs}]\` of ${other.file}`,
        mend: `list in each file only the ranges that the provider reserved for that customer; ${ELSEWHERE}`,
        before: built,
      },
    ];
  });
}

/**
 * Unicast adverts reach only the peers. Multicast adverts reach every VRRP router on the network that has the same
 * router id.
 */
function routers(own: Tenant, other: Tenant, { built }: Held): Clash[] {
  const external = ({ spec }: Tenant): Network => network(spec.external.ipv4.cidr);
  const usesMulticast = [own, other].some(({ spec }) => spec.vrrp.transport === "multicast");
  const { ipv4 } = own.spec.vrrp.routerIds;
  if (!usesMulticast || ipv4 !== other.spec.vrrp.routerIds.ipv4 || !overlaps(external(own), external(other))) return [];
  return [
    {
      path: "vrrp.routerIds.ipv4",
      cause: `${ipv4} is also \`vrrp.routerIds.ipv4\` of ${other.file}, and at least one of the clusters uses multicast: their VRRP adverts would interfere`,
      mend: `change the id in one of the two files, or use unicast in both (vrrp.transport); ${ELSEWHERE}`,
      before: built,
    },
  ];
}

function whose(of: string | undefined): string {
  return of === undefined ? "" : `${of}'s `;
}

function described({ path, of }: Holding, { file }: Tenant): string {
  return of === undefined ? `\`${path}\` of ${file}` : `assigned to ${of} in ${file} (\`${path}\`)`;
}

function addressesOf({ spec, plan }: Tenant): Address[] {
  const vips = spec.vips.flatMap(({ name, ...vip }) =>
    (["ipv4", "ipv6"] as const).flatMap((family): Address[] => {
      const address = vip[family];
      return address === undefined ? [] : [{ address, path: `vips.${name}.${family}` }];
    }),
  );
  const own = plan.loadBalancers.flatMap(({ id, datacenter, external: { ipv4, ipv6 } }): Address[] =>
    spec.machines.source === "openstack"
      ? [{ address: ipv4, path: "external.ipv4.loadBalancers", of: id }]
      : [
          { address: ipv4, path: `machines.loadBalancers.${datacenter}.external.ipv4` },
          ...(ipv6 === undefined
            ? []
            : [{ address: ipv6, path: `machines.loadBalancers.${datacenter}.external.ipv6` }]),
        ],
  );
  return [...vips, ...own];
}

/** The /64s reserved for individual servers. Existing hosts may share one. */
function subnetsOf({ plan }: Tenant): Subnet[] {
  return serversOf(plan).flatMap(({ id, ipv6Subnet }): Subnet[] =>
    ipv6Subnet === undefined ? [] : [{ subnet: network(ipv6Subnet), path: "external.ipv6.firstSubnet", of: id }],
  );
}
