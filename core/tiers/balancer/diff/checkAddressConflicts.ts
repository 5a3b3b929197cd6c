import { networkContainsIp, parseIp } from "../../../config/ip.ts";
import type { Problem } from "../../../config/problems.ts";
import { formatNameList, formatKeyPath } from "../../../config/schema/messages.ts";
import { parseNetworkOrThrow } from "../../../plan/addresses.ts";
import type { Plan, PlannedLoadBalancer } from "../../../plan/plan.ts";
import type { Change } from "../../../diff/change.ts";
import type { Deployed } from "../../../state/deployed.ts";
import { listPossiblyDeployedConfigs } from "../../../state/listPossiblyDeployedConfigs.ts";

/**
 * Returns the stack file key to report when a load balancer's external IP address changes: the key of either the subnet
 * or the position in the subnet.
 */
export function configKeyForAddressChange(
  { address, prefixLength }: PreviousAddress,
  { external: { ipv4, ipv6 } }: Pick<Plan, "external">,
): string {
  const isSameSubnet = (cidr: string): boolean => {
    const now = parseNetworkOrThrow(cidr);
    return networkContainsIp(now, parseIp(address)!) && (prefixLength ?? now.prefixLength) === now.prefixLength;
  };
  if (address.includes(":"))
    return ipv6 !== undefined && isSameSubnet(ipv6.prefix) ? "external.ipv6.firstSubnet" : "external.ipv6.prefix";
  return isSameSubnet(ipv4.cidr) ? "external.ipv4.loadBalancers" : "external.ipv4.cidr";
}

/** A load balancer's previous address, with its prefix length if known. */
interface PreviousAddress {
  address: string;
  prefixLength?: number;
}

/** Maps each old external IP address to the load balancer that had it. */
type AddressOwners = ReadonlyMap<string, PreviousAddress & { owner: string }>;

/**
 * Refuses address conflicts during the run. Load balancers hold both their old and new addresses for a while, and
 * departing ones keep theirs until the end. None of these addresses may be an old or new VIP, or belong to another
 * server.
 */
export function checkAddressConflicts(
  plan: Plan,
  deployed: Deployed,
  { kept, leaving, transitions }: Pick<Change, "kept" | "leaving" | "transitions">,
): Problem[] {
  const balancers = kept.flatMap(({ planned, current }) =>
    planned.role === "load-balancer" ? [{ planned, standing: current }] : [],
  );
  const moved = balancers.flatMap(({ planned: { id } }) =>
    transitions[id]?.isDue === true
      ? Object.entries(transitions[id].transition!.previousAddresses).flatMap(([owner, all]) =>
          all.map((each) => ({ ...each, owner })),
        )
      : [],
  );
  const lost = balancers.filter(({ standing: current }) => current.lostPorts.includes("external"));
  if (moved.length > 0 && lost.length > 0)
    return [
      {
        path: configKeyForAddressChange(moved[0]!, plan),
        cause: `cannot be changed while ${formatNameList(lost.map(({ planned }) => planned.id))} ${lost.length === 1 ? "has" : "have"} no external port`,
        hint: "restore the previous addresses, run `pulumi up` and `ha-cluster verify --repair`, then make this change",
      },
    ];
  const departing = leaving.flatMap(({ id: owner, addresses }) =>
    (addresses.external ?? []).map((address) => ({ address, owner })),
  );
  const owners: AddressOwners = new Map([...departing, ...moved].map((each) => [each.address, each]));
  // Adding a datacenter while another is removed is refused in departures.ts, regardless of the addresses.
  const addressesToCheck = listBalancerAddresses(plan.loadBalancers).filter(
    ({ id, address }) =>
      moved.some((each) => each.address === address) || kept.some(({ planned }) => planned.id === id),
  );
  const vips = balancers.flatMap(({ standing: current }) =>
    listPossiblyDeployedConfigs(current, deployed).flatMap(({ vipAddresses }) => vipAddresses),
  );
  return [
    ...checkNewVips(plan, owners),
    ...checkRemovedVips(plan, owners, vips).slice(0, 1),
    ...checkAddressSwaps(plan, addressesToCheck, owners).slice(0, 1),
  ];
}

function checkNewVips({ vips }: Plan, owners: AddressOwners): Problem[] {
  return vips.flatMap(({ name, ...vip }) =>
    (["ipv4", "ipv6"] as const).flatMap((family) => {
      const found = owners.get(vip[family] ?? "");
      if (found === undefined) return [];
      return [
        {
          path: formatKeyPath(["vips", name, family]),
          cause: `${vip[family]!} is still the address of ${found.owner} until the end of this run`,
          hint: "use two runs: change the load balancer addresses first, then add this VIP. Or choose a different address",
        },
      ];
    }),
  );
}

function checkRemovedVips(plan: Plan, owners: AddressOwners, vips: readonly string[]): Problem[] {
  return listBalancerAddresses(plan.loadBalancers)
    .filter(({ address }) => vips.includes(address))
    .map(({ id, address }) => {
      const previous = [...owners.values()].find(
        (each) => each.owner === id && each.address.includes(":") === address.includes(":"),
      );
      return {
        path: configKeyForAddressChange(previous ?? { address }, plan),
        cause: `gives ${id} the address ${address}, which is still a VIP until the end of this run`,
        hint: "use two runs: remove that VIP and run `pulumi up`, then make this change",
      };
    });
}

function checkAddressSwaps(
  plan: Plan,
  own: ReturnType<typeof listBalancerAddresses>,
  owners: AddressOwners,
): Problem[] {
  return own.flatMap(({ id, address }) => {
    const found = owners.get(address);
    if (found === undefined || found.owner === id) return [];
    return [
      {
        path: configKeyForAddressChange(found, plan),
        cause: `gives ${id} the address ${address}, which belongs to ${found.owner} until the end of this run`,
        hint: "use two runs: move the load balancers to unused addresses and run `pulumi up`, then set the final addresses. Each address goes to the datacenter whose slot matches its position in the list",
      },
    ];
  });
}

function listBalancerAddresses(balancers: readonly PlannedLoadBalancer[]): { id: string; address: string }[] {
  return balancers.flatMap(({ id, external: { ipv4, ipv6 } }) =>
    [ipv4, ...(ipv6 === undefined ? [] : [ipv6])].map((address) => ({ id, address })),
  );
}
