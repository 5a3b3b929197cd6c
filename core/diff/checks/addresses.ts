import { contains, parseIp } from "../../config/ip";
import type { Problem } from "../../config/problems";
import { listNames, pathText } from "../../config/schema/messages";
import { network } from "../../plan/addresses";
import type { Plan, PlannedLoadBalancer } from "../../plan/plan";
import type { Change } from "../change";
import type { Deployed } from "../deployed";
import { vipsIn } from "../addressesInUse";
import { textsOf } from "../pushedBundles";

/**
 * The configuration key that moves a load balancer away from this address: either the subnet or the position in the
 * subnet.
 */
export function keyOfMove(
  { address, prefixLength }: Former,
  { external: { ipv4, ipv6 } }: Pick<Plan, "external">,
): string {
  const isSameSubnet = (cidr: string): boolean => {
    const now = network(cidr);
    return contains(now, parseIp(address)!) && (prefixLength ?? now.prefixLength) === now.prefixLength;
  };
  if (address.includes(":"))
    return ipv6 !== undefined && isSameSubnet(ipv6.prefix) ? "external.ipv6.firstSubnet" : "external.ipv6.prefix";
  return isSameSubnet(ipv4.cidr) ? "external.ipv4.loadBalancers" : "external.ipv4.cidr";
}

/** A load balancer's previous address, with its prefix length if known. */
interface Former {
  address: string;
  prefixLength?: number;
}

/** The load balancer that had each address. */
type Owners = ReadonlyMap<string, Former & { owner: string }>;

/**
 * Refuses address conflicts during the run. Load balancers hold both their old and new addresses for a while, and
 * departing ones keep theirs until the end. None of these addresses may be an old or new VIP, or belong to another
 * server.
 */
export function collisions(
  plan: Plan,
  deployed: Deployed,
  { kept, leaving, moves }: Pick<Change, "kept" | "leaving" | "moves">,
): Problem[] {
  const balancers = kept.flatMap(({ planned, standing: current }) =>
    planned.role === "load-balancer" ? [{ planned, standing: current }] : [],
  );
  const moved = balancers.flatMap(({ planned: { id } }) =>
    moves[id]?.due === true
      ? Object.entries(moves[id].transition!.formerly).flatMap(([owner, all]) =>
          all.map((each) => ({ ...each, owner })),
        )
      : [],
  );
  const lost = balancers.filter(({ standing: current }) => current.lostPorts.includes("external"));
  if (moved.length > 0 && lost.length > 0)
    return [
      {
        path: keyOfMove(moved[0]!, plan),
        cause: `cannot be changed while ${listNames(lost.map(({ planned }) => planned.id))} ${lost.length === 1 ? "has" : "have"} no external port`,
        mend: "restore the previous addresses, run `pulumi up` and `ha-cluster verify --repair`, then make this change",
      },
    ];
  const departing = leaving.flatMap(({ id: owner, addresses }) =>
    (addresses.external ?? []).map((address) => ({ address, owner })),
  );
  const owners: Owners = new Map([...departing, ...moved].map((each) => [each.address, each]));
  // Adding a datacenter while another is removed is refused in departures.ts, regardless of the addresses.
  const addressesToCheck = ownAddresses(plan.loadBalancers).filter(
    ({ id, address }) =>
      moved.some((each) => each.address === address) || kept.some(({ planned }) => planned.id === id),
  );
  const vips = balancers.flatMap(({ standing: current }) => textsOf(current, deployed).flatMap(vipsIn));
  return [
    ...comingVips(plan, owners),
    ...goingVips(plan, owners, vips).slice(0, 1),
    ...anothers(plan, addressesToCheck, owners).slice(0, 1),
  ];
}

function comingVips({ vips }: Plan, owners: Owners): Problem[] {
  return vips.flatMap(({ name, ...vip }) =>
    (["ipv4", "ipv6"] as const).flatMap((family) => {
      const found = owners.get(vip[family] ?? "");
      if (found === undefined) return [];
      return [
        {
          path: pathText(["vips", name, family]),
          cause: `${vip[family]!} is still the address of ${found.owner} until the end of this run`,
          mend: "use two runs: change the load balancer addresses first, then add this VIP. Or choose a different address",
        },
      ];
    }),
  );
}

function goingVips(plan: Plan, owners: Owners, vips: readonly string[]): Problem[] {
  return ownAddresses(plan.loadBalancers)
    .filter(({ address }) => vips.includes(address))
    .map(({ id, address }) => {
      const previous = [...owners.values()].find(
        (each) => each.owner === id && each.address.includes(":") === address.includes(":"),
      );
      return {
        path: keyOfMove(previous ?? { address }, plan),
        cause: `gives ${id} the address ${address}, which is still a VIP until the end of this run`,
        mend: "use two runs: remove that VIP and run `pulumi up`, then make this change",
      };
    });
}

function anothers(plan: Plan, own: ReturnType<typeof ownAddresses>, owners: Owners): Problem[] {
  return own.flatMap(({ id, address }) => {
    const found = owners.get(address);
    if (found === undefined || found.owner === id) return [];
    return [
      {
        path: keyOfMove(found, plan),
        cause: `gives ${id} the address ${address}, which belongs to ${found.owner} until the end of this run`,
        mend: "use two runs: move the load balancers to unused addresses and run `pulumi up`, then set these. Each address goes to the datacenter whose slot matches its position in the list",
      },
    ];
  });
}

function ownAddresses(balancers: readonly PlannedLoadBalancer[]): { id: string; address: string }[] {
  return balancers.flatMap(({ id, external: { ipv4, ipv6 } }) =>
    [ipv4, ...(ipv6 === undefined ? [] : [ipv6])].map((address) => ({ id, address })),
  );
}
