import type { SampleAppFiles } from "../tiers/app/samples.ts";
import { digestPem } from "../tiers/balancer/plan/certificateChain.ts";
import type { Plan, PlannedServer } from "../plan/plan.ts";
import { listDistinctSites, planServedSite } from "../tiers/balancer/plan/servedSite.ts";
import { isBackendTransitionDue } from "../tiers/balancer/diff/backendTransition.ts";
import type { Change } from "./change.ts";
import type { Deployed } from "../state/deployed.ts";
import { renderConfigTextByServer } from "./files.ts";
import { listPermissionsUsedUp } from "./permissions.ts";
import { releaseChainOf, sortAppServersForRollout } from "../tiers/app/diff/releases.ts";
import { sortForUpdate, type UpdateOrderFacts } from "./zoneMoves.ts";
import { getStoreNameOfServer } from "../tiers/store/stores.ts";
import { renderTemporaryBundle } from "./transitions.ts";
import { jumpHostDatacenterOf } from "../plan/servers.ts";
import { selectSecretVersionsToRecord, type RolloutRecord, type RolloutStep } from "../state/rolloutRecord.ts";
import { omitUndefined } from "../base/collections.ts";

/**
 * Whether roles must be updated one after another instead of in parallel. That is the case when a server will be
 * stopped, applications change their port, or the internal network's prefix length changes.
 */
export function mustUpdateRolesSerially({
  resized,
  replaced,
  outdatedPrefixLength,
  pause,
}: Pick<Change, "resized" | "replaced" | "outdatedPrefixLength" | "pause">): boolean {
  return resized.length + replaced.length + outdatedPrefixLength.length > 0 || pause?.isDue === true;
}

/**
 * Whether the server is reachable at the start of the run: its SSH jump host is deployed, and its datacenter is not
 * new.
 */
function isSshReachableBeforeRollout(
  node: PlannedServer,
  { kept, configuredServers }: Pick<Change, "kept" | "configuredServers">,
): boolean {
  const known = node.jump === undefined || configuredServers.includes(`witness-${node.datacenter}`);
  return known && kept.some(({ planned }) => planned.id === `lb-${jumpHostDatacenterOf(node)}`);
}

/**
 * Whether to update the witness before the databases. A witness that is not voting comes first if the databases are
 * healthy, because they may refuse to restart without its vote. Otherwise the databases come first, because the witness
 * needs running databases to join.
 */
export function shouldUpdateWitnessFirst(
  { witness, databases }: Plan,
  change: Pick<Change, "kept" | "protectedServers" | "configuredServers" | keyof UpdateOrderFacts>,
): boolean {
  const isHealthy = ({ id }: PlannedServer): boolean =>
    change.protectedServers.includes(id) && !change.unhealthy.includes(id);
  if (!witness || isHealthy(witness) || change.rejoining.includes(witness.id)) return false;
  return isSshReachableBeforeRollout(witness, change) && databases.every(isHealthy);
}

/**
 * Splits servers into two lists: deployed servers that SSH can reach through a deployed load balancer, and all others.
 * New servers come last in the second list.
 */
export function partitionByReachability<Node extends PlannedServer>(
  nodes: readonly Node[],
  change: Pick<Change, "kept" | "configuredServers" | keyof UpdateOrderFacts>,
): [reached: Node[], others: Node[]] {
  const isDeployed = (id: string): boolean => change.kept.some(({ planned }) => planned.id === id);
  const ordered = sortForUpdate(nodes, change);
  const reached = ordered.filter((node) => isDeployed(node.id) && isSshReachableBeforeRollout(node, change));
  const others = ordered.filter((node) => !reached.includes(node));
  return [reached, [...others.filter(({ id }) => isDeployed(id)), ...others.filter(({ id }) => !isDeployed(id))]];
}

/**
 * Orders store servers so that recreated ones come first. No server of a store restarts while another is missing, and
 * the others already know the recreated server's address.
 */
export function orderStoreServers<Node extends PlannedServer>(
  nodes: readonly Node[],
  change: Pick<Change, "kept" | "protectedServers" | "configuredServers" | keyof UpdateOrderFacts>,
): [reached: Node[], others: Node[]] {
  const all = partitionByReachability(nodes, change).flat();
  // When a store is first created, its bootstrap server comes first, regardless of which load balancers exist.
  const isNew = (node: Node): boolean =>
    !change.kept.some(
      ({ planned }) => getStoreNameOfServer(planned) === getStoreNameOfServer(node) && planned.role === "store",
    );
  const reached = all.filter((node) => !isNew(node) && isSshReachableBeforeRollout(node, change));
  const isProtected = ({ id }: Node): boolean => change.protectedServers.includes(id);
  return [
    [...reached.filter((node) => !isProtected(node)), ...reached.filter(isProtected)],
    all.filter((node) => !reached.includes(node)),
  ];
}

/**
 * Creates the record of the server updates that this `pulumi up` will make. Its steps must be in the same order as in
 * components/rolloutOrder.ts.
 */
export function createRolloutRecord(
  plan: Plan,
  change: Change,
  { rollout, configs }: Pick<Deployed, "rollout" | "configs">,
  samples: SampleAppFiles,
): RolloutRecord {
  const left = rollout.isComplete ? [] : Object.entries(rollout.possibleBundles).filter(([id]) => id in configs);
  const before = Object.keys(configs).length === 0 ? [] : rollout.certificates;
  const steps: RolloutStep[] = [];
  const made: string[] = [];
  for (const { planned: node } of change.kept) {
    const move = change.transitions[node.id];
    if (move?.isDue !== true || !change.protectedServers.includes(node.id)) continue;
    const text = renderTemporaryBundle(plan, node, change, samples);
    steps.push({ id: node.id, between: move.label, chain: [0, "between"], text });
  }
  const texts = renderConfigTextByServer(plan, samples);
  const keptIds = new Set(change.kept.map(({ planned }) => planned.id));
  // SSH reaches a database server through its datacenter's load balancer, so update the server last if that load
  // balancer is new.
  const databases = sortForUpdate(plan.databases, change);
  const waiting = databases.filter(({ datacenter }) => !keptIds.has(`lb-${datacenter}`));
  // A run with a BackendTransition configures each load balancer twice: before and after the application servers.
  // The first push already installs most new settings. Each load balancer is therefore recorded in the first stage,
  // with no dependency on another server.
  const balancers = sortForUpdate(plan.loadBalancers, change);
  const finishesBalancersLast = isBackendTransitionDue(change.backendTransition);
  const hasChains =
    new Set(plan.appServers.map(releaseChainOf)).size > 1 &&
    (change.isolatesAppGroups || !mustUpdateRolesSerially(change));
  const chainOf = (node: PlannedServer, stage: number): RolloutStep["chain"] => {
    if (node.role === "load-balancer" && finishesBalancersLast) return [1, node.id];
    if (node.role === "database" && change.changesOnlyDatabaseAccounts) return [stage, node.id];
    return [stage, node.role === "app-server" && hasChains ? releaseChainOf(node) : node.role];
  };
  const roles: readonly (readonly PlannedServer[])[] = [
    ...(plan.hosts ? [sortForUpdate(plan.hosts, change)] : []),
    finishesBalancersLast ? [] : balancers,
    [...databases.filter((each) => !waiting.includes(each)), ...waiting],
    [...orderStoreServers(plan.stores, change).flat(), ...(plan.witness ? [plan.witness] : [])],
    ...(plan.storage ? [sortForUpdate(plan.storage.servers, change)] : []),
    sortAppServersForRollout(plan.appServers, change),
    finishesBalancersLast ? balancers : [],
  ];
  roles.forEach((nodes, index) => {
    const number = mustUpdateRolesSerially(change) ? index + 1 : 1;
    for (const node of nodes) {
      const { id } = node;
      const chain = chainOf(node, number);
      const text = texts[id]!;
      if (!(id in configs)) made.push(id);
      else if (configs[id]!.bundle !== text) steps.push({ id, chain, text });
      else if (change.transitions[id]?.open === true)
        steps.push({ id, after: change.pushTriggers.config[id]!, chain, text });
    }
  });
  return {
    number: rollout.number + 1,
    left: Object.fromEntries(left),
    steps,
    made,
    ...omitUndefined({ versions: selectSecretVersionsToRecord(change.versions, false) }),
    certificates: {
      brought: plan.certificates.map(({ certificate }) => digestPem(certificate)),
      ...(before && { before }),
    },
    served: listDistinctSites([planServedSite(plan), ...((Object.keys(configs).length > 0 && rollout.served) || [])]),
    expiredPermissions: { before: change.permissions.expired, after: listPermissionsUsedUp(change) },
  };
}
