import { parseNetworkOrThrow } from "../plan/addresses.ts";
import type { Plan } from "../plan/plan.ts";
import type { Deployed, DeployedServer } from "../state/deployed.ts";
import { listPossiblyDeployedConfigs } from "../state/listPossiblyDeployedConfigs.ts";
import type { MatchedServers, PlannedAndDeployedServer } from "./matched.ts";

/** The deployed servers that stay in the plan, and the IDs of the unreachable servers. */
type ServerReachability = Pick<MatchedServers, "kept"> & { unreachable: readonly string[] };

/**
 * Returns a lookup for a datacenter's SSH jump host at the start of a run: its own load balancer or, if that is
 * unreachable, another one.
 */
export function jumpHostLookup({
  kept,
  unreachable,
}: ServerReachability): (datacenter: string) => DeployedServer | undefined {
  const balancers = kept
    .map(({ current }) => current)
    .filter(
      ({ id, role, sshAddress }) => role === "load-balancer" && sshAddress !== undefined && !unreachable.includes(id),
    );
  return (datacenter) => balancers.find(({ id }) => id === `lb-${datacenter}`) ?? balancers[0];
}

/** The database on which a password rotation starts, and the load balancer through which it is reached. */
export function findPasswordRotationTarget(
  change: ServerReachability,
): { database: DeployedServer; jumpHost: DeployedServer } | undefined {
  const found = change.kept.find(
    ({ planned: { id, role } }) => role === "database" && !change.unreachable.includes(id),
  );
  const jumpHost = found && jumpHostLookup(change)(found.planned.datacenter);
  return jumpHost && { database: found.current, jumpHost };
}

/** Lists the IDs of the deployed servers that may have an outdated prefix length for the internal network. */
export function findOutdatedPrefixLengths(
  { internal }: Plan,
  kept: readonly PlannedAndDeployedServer[],
  deployed: Deployed,
): string[] {
  const { prefixLength } = parseNetworkOrThrow(internal.cidr);
  return kept
    .filter(({ planned }) =>
      listPossiblyDeployedConfigs(planned, deployed)
        .flatMap(({ addresses }) => addresses)
        .some((each) => each.address === planned.internal && each.prefixLength !== prefixLength),
    )
    .map(({ planned }) => planned.id);
}
