import type * as pulumi from "@pulumi/pulumi";
import type { Change } from "../core/diff/change.ts";
import { isBackendTransitionDue } from "../core/tiers/balancer/diff/backendTransition.ts";
import { sortAppServersForRollout } from "../core/tiers/app/diff/releases.ts";
import {
  mustUpdateRolesSerially,
  shouldUpdateWitnessFirst,
  orderStoreServers,
  partitionByReachability,
} from "../core/diff/rollout.ts";
import { sortForUpdate, type UpdateOrderFacts } from "../core/diff/zoneMoves.ts";
import type {
  Plan,
  PlannedAppServer,
  PlannedDatabase,
  PlannedLoadBalancer,
  PlannedStoreServer,
} from "../core/plan/plan.ts";
import type { PrerequisiteResources } from "./context.ts";
import {
  jumpHostDatacenterOf,
  type PlannedStorageServer,
  type Server,
  type WitnessServer,
} from "../core/plan/servers.ts";

interface DeclaredServer {
  /** Completes when the server passes its health check. */
  done: pulumi.Resource;
}

export interface ServerFactories<Balancer, Database, Store, App> {
  /**
   * Declares the wait for old connections to close, which runs on a load balancer before application servers change.
   */
  declareConnectionDrainWait: (dependencies: PrerequisiteResources, by: Balancer | undefined) => PrerequisiteResources;
  balancer: (node: PlannedLoadBalancer, dependencies: PrerequisiteResources) => Balancer;
  database: (node: PlannedDatabase | WitnessServer, jump: Balancer, dependencies: PrerequisiteResources) => Database;
  store: (
    node: PlannedStoreServer | PlannedStorageServer,
    jump: Balancer,
    dependencies: PrerequisiteResources,
  ) => Store;
  /** @param jump the SSH jump host. Absent for an existing host, whose SSH route is in the stack file. */
  app: (node: PlannedAppServer, jump: Balancer | undefined, dependencies: PrerequisiteResources) => App;
}

/**
 * Declares the servers in rollout order: each one changes only after the previous one of its role has passed its
 * health check.
 *
 * Deployed servers come before new ones, so that firewalls, peers and backends already include a new server when it
 * starts. A load balancer that its peers do not know would take the VIPs and reach no database. For the same reason,
 * servers that an interrupted run has drained come last among the deployed ones. A server that moves to another zone is
 * recreated once that zone has capacity for it.
 *
 * If {@link mustUpdateRolesSerially} is true, server roles are updated one after another, so that a server in a newly
 * added part of the internal network can reach all others.
 *
 * New application servers serve no traffic yet. After the first of each group is healthy, the datacenters proceed in
 * parallel.
 *
 * @param dependencies the resources that must complete before any server changes
 */
export function declareInRolloutOrder<
  Balancer extends DeclaredServer,
  Database extends DeclaredServer,
  Store extends DeclaredServer,
  App extends DeclaredServer,
>(
  plan: Plan,
  change: Pick<
    Change,
    | "created"
    | "kept"
    | "protectedServers"
    | "configuredServers"
    | "resized"
    | "replaced"
    | "pause"
    | "outdatedPrefixLength"
    | "backendTransition"
    | keyof UpdateOrderFacts
  >,
  dependencies: PrerequisiteResources,
  factories: ServerFactories<Balancer, Database, Store, App>,
): { balancers: Balancer[]; databases: Database[]; stores: Store[]; apps: App[] } {
  const { kept } = change;
  const deployedIds = new Set(kept.map(({ planned }) => planned.id));
  const [oldBalancers, newBalancers] = partition(sortForUpdate(plan.loadBalancers, change), ({ id }) =>
    deployedIds.has(id),
  );
  const jumps = new Map<string, Balancer>();
  const balancers: Balancer[] = [];
  const databases: Database[] = [];
  const stores: Store[] = [];
  const apps: App[] = [];
  const [hosts, others] = partition(
    sortAppServersForRollout(plan.appServers, change),
    ({ host }) => host !== undefined,
  );
  // Application servers wait until every load balancer has the transitional backend settings, if the run needs any.
  const hasBackendTransition = isBackendTransitionDue(change.backendTransition);
  const addHosts = (after: PrerequisiteResources): void => {
    for (const node of hosts)
      apps.push(factories.app(node, undefined, apps.length > 0 ? dependOnLastServer(apps) : after));
  };
  if (!hasBackendTransition) addHosts(dependencies);
  const start = apps.length > 0 ? dependOnLastServer(apps) : dependencies;
  const addBalancers = (nodes: PlannedLoadBalancer[], after: PrerequisiteResources): void => {
    for (const node of nodes) {
      const declared = factories.balancer(node, [
        ...(balancers.length > 0 ? dependOnLastServer(balancers) : start),
        ...after,
      ]);
      balancers.push(declared);
      jumps.set(node.datacenter, declared);
    }
  };
  const isSequential = mustUpdateRolesSerially(change);
  const addDatabases = (nodes: (PlannedDatabase | WitnessServer)[]): void => {
    for (const node of nodes) {
      const before =
        databases.length > 0
          ? dependOnLastServer(databases)
          : isSequential
            ? dependOnLastServer(balancers)
            : dependencies;
      databases.push(factories.database(node, jumpHostOf(jumps, node), before));
    }
  };
  const afterOthers = (): PrerequisiteResources =>
    isSequential ? [...dependOnLastServer(balancers), ...dependOnLastServer(databases)] : dependencies;
  const addStores = (nodes: PlannedStoreServer[]): void => {
    for (const node of nodes)
      stores.push(factories.store(node, jumpHostOf(jumps, node), [...dependOnLastServer(stores), ...afterOthers()]));
  };

  addBalancers(oldBalancers, []);
  // A new load balancer is the SSH jump host for its datacenter's database server, so it must be deployed first.
  const [reached, unreachable] = partitionByReachability(plan.databases, change);
  const [storesReached, storesUnreached] = orderStoreServers(plan.stores, change);
  const isWitnessEarly = !isSequential && shouldUpdateWitnessFirst(plan, change);
  addDatabases(isWitnessEarly ? [plan.witness!, ...reached] : reached);
  addStores(storesReached);
  addBalancers(newBalancers, [...dependOnLastServer(databases), ...dependOnLastServer(stores)]);
  addDatabases(unreachable);
  // Update the data store servers before the quorum witness. Once the witness is deployed, a later `pulumi up` assumes
  // that they are already configured for the witness's datacenter.
  if (plan.witness && !isWitnessEarly)
    databases.push(
      factories.database(plan.witness, jumpHostOf(jumps, plan.witness), [
        ...dependOnLastServer(databases),
        ...dependOnLastServer(stores),
      ]),
    );
  addStores(storesUnreached);
  // New storage servers are configured in parallel, because a server becomes healthy only once the cluster has quorum.
  const [oldStorage, newStorage] = partition(sortForUpdate(plan.storage?.servers ?? [], change), ({ id }) =>
    change.protectedServers.includes(id),
  );
  let storesDone = dependOnLastServer(stores);
  for (const batch of [newStorage, ...oldStorage.map((node) => [node])].filter(({ length }) => length > 0)) {
    const before = [...storesDone, ...dependOnLastServer(balancers), ...afterOthers()];
    const declared = batch.map((node) => factories.store(node, jumpHostOf(jumps, node), before));
    stores.push(...declared);
    storesDone = declared.map(({ done }) => done);
  }
  // Update application servers only after the data stores and storage are healthy and the database users exist.
  // A migration must not lose its connection to a restart of the writer.
  const needsDatabases = plan.database?.access !== undefined || others.some(({ migrates }) => migrates);
  const relaxed = hasBackendTransition ? dependOnLastServer(balancers) : [];
  if (hasBackendTransition) addHosts(relaxed);
  const first = factories.declareConnectionDrainWait(
    [...afterOthers(), ...storesDone, ...(needsDatabases ? dependOnLastServer(databases) : []), ...relaxed],
    balancers[0],
  );
  const created = new Set(change.created.map(({ id }) => id));
  const [followers, leaders] = partition(others, (node) => created.has(node.id) && !mustDeployFirstInAppGroup(node));
  for (const node of leaders)
    apps.push(factories.app(node, jumpHostOf(jumps, node), apps.length > 0 ? dependOnLastServer(apps) : first));
  const leadersDone = apps.length > 0 ? dependOnLastServer(apps) : first;
  const lastByDatacenter = new Map<string, PrerequisiteResources>();
  for (const node of followers) {
    apps.push(factories.app(node, jumpHostOf(jumps, node), lastByDatacenter.get(node.datacenter) ?? leadersDone));
    lastByDatacenter.set(node.datacenter, dependOnLastServer(apps));
  }
  return { balancers, databases, stores, apps };
}

function mustDeployFirstInAppGroup({ isBootstrapNode, migrates }: PlannedAppServer): boolean {
  return isBootstrapNode || migrates;
}

function jumpHostOf<Balancer>(jumps: ReadonlyMap<string, Balancer>, node: Server) {
  const found = jumps.get(jumpHostDatacenterOf(node));
  if (!found) throw new Error(`${node.id}: datacenter ${jumpHostDatacenterOf(node)} has no load balancer`);
  return found;
}

function dependOnLastServer(declared: readonly DeclaredServer[]): PrerequisiteResources {
  return declared.slice(-1).map(({ done }) => done);
}

function partition<T>(all: readonly T[], first: (each: T) => boolean): [T[], T[]] {
  return [all.filter(first), all.filter((each) => !first(each))];
}
