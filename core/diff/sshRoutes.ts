import { network } from "../plan/addresses";
import type { Plan } from "../plan/plan";
import type { Role } from "../plan/servers";
import type { Deployed, DeployedServer, PortName } from "./deployed";
import { fileIn } from "./files";
import { textsOf } from "./pushedBundles";
import type { Matched, Pair } from "./matched";

/** By port, the addresses that a push brought: the internal one is the last; see core/render/network.ts. */
export function told(role: Role, bundle: string): Partial<Record<PortName, string[]>> {
  const all = [...fileIn(bundle, "/etc/ha-cluster/addresses").matchAll(/^\S+ ([0-9a-f.:]+)\/\d+ \S+$/gm)].map(
    ([, address]) => address!,
  );
  return { ...(role === "load-balancer" && { external: all.slice(0, -1) }), internal: all.slice(-1) };
}

/**
 * By what is sure to be there: a port may have addresses, by the state, that its machine has not been told yet, or not any more.
 */
export function wayOf(server: DeployedServer, found: Deployed): string | undefined {
  const own = (server.addresses.external ?? []).filter((each) => !each.includes(":"));
  if (server.lostPorts.includes("external")) return undefined;
  const texts = textsOf(server, found).map((text) => told(server.role, text).external ?? []);
  return own.find((each) => texts.length > 0 && texts.every((all) => all.includes(each))) ?? own[0];
}

/** Who stays, and the ids of those that can't be told anything; as a change has them. */
type Staying = Pick<Matched, "kept"> & { away: readonly string[] };

/** By which load balancer a datacenter's servers are reached before anybody is changed: its own, unless that is away. */
export function jumpsOf({ kept, away }: Staying): (datacenter: string) => DeployedServer | undefined {
  const balancers = kept
    .map(({ standing }) => standing)
    .filter(({ id, role, way }) => role === "load-balancer" && way !== undefined && !away.includes(id));
  return (datacenter) => balancers.find(({ id }) => id === `lb-${datacenter}`) ?? balancers[0];
}

/** The database that is told of passwords before anybody is changed, and the load balancer by which it is reached. */
export function toldOfPasswords(change: Staying): { database: DeployedServer; way: DeployedServer } | undefined {
  const found = change.kept.find(({ planned: { id, role } }) => role === "database" && !change.away.includes(id));
  const way = found && jumpsOf(change)(found.planned.datacenter);
  return way && { database: found.standing, way };
}

/** See `Change` in core/diff/change.ts. */
export function otherLength({ internal }: Plan, kept: readonly Pair[], deployed: Deployed): string[] {
  const told = ({ planned, standing }: Pair): string[] =>
    textsOf(standing, deployed).flatMap((text) =>
      [...fileIn(text, "/etc/ha-cluster/addresses").matchAll(/^\S+ ([0-9.]+)\/(\d+) \S+$/gm)].flatMap(
        ([, address, length]) => (address === planned.internal ? [length!] : []),
      ),
    );
  const { prefixLength } = network(internal.cidr);
  return kept
    .filter((pair) => told(pair).some((each) => Number(each) !== prefixLength))
    .map(({ planned }) => planned.id);
}
