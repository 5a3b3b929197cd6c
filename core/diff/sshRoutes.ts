import { network } from "../plan/addresses";
import type { Plan } from "../plan/plan";
import type { Role } from "../plan/servers";
import type { Deployed, DeployedServer, PortName } from "./deployed";
import { fileIn } from "./files";
import { textsOf } from "./pushedBundles";
import type { Matched, Pair } from "./matched";

/** The addresses that a bundle configures, by port. The internal address is listed last; see core/render/network.ts. */
export function told(role: Role, bundle: string): Partial<Record<PortName, string[]>> {
  const all = [...fileIn(bundle, "/etc/ha-cluster/addresses").matchAll(/^\S+ ([0-9a-f.:]+)\/\d+ \S+$/gm)].map(
    ([, address]) => address!,
  );
  return { ...(role === "load-balancer" && { external: all.slice(0, -1) }), internal: all.slice(-1) };
}

/**
 * Chooses the IPv4 address for SSH to a load balancer, preferring one that is in every bundle that the server may have.
 * The state may list port addresses that the server has not configured yet, or has already removed.
 */
export function wayOf(server: DeployedServer, found: Deployed): string | undefined {
  const portAddresses = (server.addresses.external ?? []).filter((each) => !each.includes(":"));
  if (server.lostPorts.includes("external")) return undefined;
  const texts = textsOf(server, found).map((text) => told(server.role, text).external ?? []);
  return portAddresses.find((each) => texts.length > 0 && texts.every((all) => all.includes(each))) ?? portAddresses[0];
}

/** The kept servers, and the IDs of the unreachable ones. */
type Staying = Pick<Matched, "kept"> & { away: readonly string[] };

/**
 * Returns a lookup for a datacenter's SSH jump host at the start of a run: its own load balancer or, if that is
 * unreachable, another one.
 */
export function jumpsOf({ kept, away }: Staying): (datacenter: string) => DeployedServer | undefined {
  const balancers = kept
    .map(({ standing: current }) => current)
    .filter(({ id, role, way }) => role === "load-balancer" && way !== undefined && !away.includes(id));
  return (datacenter) => balancers.find(({ id }) => id === `lb-${datacenter}`) ?? balancers[0];
}

/** The database on which a password rotation starts, and the load balancer through which it is reached. */
export function toldOfPasswords(change: Staying): { database: DeployedServer; way: DeployedServer } | undefined {
  const found = change.kept.find(({ planned: { id, role } }) => role === "database" && !change.away.includes(id));
  const way = found && jumpsOf(change)(found.planned.datacenter);
  return way && { database: found.standing, way };
}

/** IDs of the kept servers that may have an outdated prefix length for the internal network. */
export function otherLength({ internal }: Plan, kept: readonly Pair[], deployed: Deployed): string[] {
  const prefixLengths = ({ planned, standing: current }: Pair): string[] =>
    textsOf(current, deployed).flatMap((text) =>
      [...fileIn(text, "/etc/ha-cluster/addresses").matchAll(/^\S+ ([0-9.]+)\/(\d+) \S+$/gm)].flatMap(
        ([, address, length]) => (address === planned.internal ? [length!] : []),
      ),
    );
  const { prefixLength } = network(internal.cidr);
  return kept
    .filter((pair) => prefixLengths(pair).some((each) => Number(each) !== prefixLength))
    .map(({ planned }) => planned.id);
}
