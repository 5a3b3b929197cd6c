import type * as pulumi from "@pulumi/pulumi";
import type { Change } from "../core/diff/change.ts";
import { isBackendTransitionDue } from "../core/tiers/balancer/diff/backendTransition.ts";
import { releaseChainOf, sortAppServersForRollout } from "../core/tiers/app/diff/releases.ts";
import { findGroupAccount } from "../core/tiers/database/users/groupAccounts.ts";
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
import type { PrerequisiteResources, ServerOrder } from "./context.ts";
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
  balancer: (node: PlannedLoadBalancer, order: ServerOrder) => Balancer;
  database: (node: PlannedDatabase | WitnessServer, jump: Balancer, order: ServerOrder) => Database;
  store: (node: PlannedStoreServer | PlannedStorageServer, jump: Balancer, order: ServerOrder) => Store;
  /** @param jump the SSH jump host. Absent for an existing host, whose SSH route is in the stack file. */
  app: (node: PlannedAppServer, jump: Balancer | undefined, order: ServerOrder) => App;
}

/**
 * Declares the servers in rollout order: each one changes only after the previous one of its role, or of its chain of
 * application groups, has passed its health check.
 *
 * Nothing runs on a server behind the load balancers while one of them changes. They are its gateway, and a handover
 * breaks its outgoing connections, such as those of apt, a backup check or a build.
 *
 * Deployed servers come before new ones, so that firewalls, peers and backends already include a new server when it
 * starts. A load balancer that its peers do not know would take the VIPs and reach no database. For the same reason,
 * servers that an interrupted run has drained come last among the deployed ones. A server that moves to another zone is
 * recreated once that zone has capacity for it.
 *
 * If {@link mustUpdateRolesSerially} is true, server roles are updated one after another, so that a server in a newly
 * added part of the internal network can reach all others.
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
    | "bootstrappedGroups"
    | "protectedServers"
    | "configuredServers"
    | "resized"
    | "replaced"
    | "pause"
    | "outdatedPrefixLength"
    | "backendTransition"
    | "changesOnlyDatabaseAccounts"
    | keyof UpdateOrderFacts
  >,
  dependencies: PrerequisiteResources,
  factories: ServerFactories<Balancer, Database, Store, App>,
): { balancers: Balancer[]; databases: Database[]; stores: Store[]; apps: App[] } {
  const jumps = new Map<string, Balancer>();
  const balancers: Balancer[] = [];
  const databases: Database[] = [];
  const stores: Store[] = [];
  const apps: App[] = [];
  const isSequential = mustUpdateRolesSerially(change);
  const afterBalancers = (): PrerequisiteResources =>
    balancers.length > 0 ? dependOnLastServer(balancers) : dependencies;
  const behindBalancers = (...others: PrerequisiteResources[]): ServerOrder => ({
    reachable: afterBalancers(),
    gate: [...afterBalancers(), ...others.flat()],
  });
  const addBalancers = (nodes: PlannedLoadBalancer[], after: PrerequisiteResources): void => {
    for (const node of nodes) {
      // The only application servers that precede the load balancers are existing hosts.
      const hostsDone = balancers.length > 0 ? [] : apps.map(({ done }) => done);
      const gate = [...afterBalancers(), ...hostsDone, ...after];
      const declared = factories.balancer(node, { reachable: dependencies, gate });
      balancers.push(declared);
      jumps.set(node.datacenter, declared);
    }
  };
  // The first database server creates the accounts for all of them. The others then only record them, side by side.
  const afterDatabases = (): PrerequisiteResources =>
    dependOnLastServer(change.changesOnlyDatabaseAccounts ? databases.slice(0, 1) : databases);
  const addDatabases = (nodes: (PlannedDatabase | WitnessServer)[], after: PrerequisiteResources = []): void => {
    for (const node of nodes)
      databases.push(factories.database(node, jumpHostOf(jumps, node), behindBalancers(afterDatabases(), after)));
  };
  const afterEarlierRoles = (): PrerequisiteResources => (isSequential ? dependOnLastServer(databases) : []);
  const addStores = (nodes: PlannedStoreServer[]): void => {
    for (const node of nodes)
      stores.push(
        factories.store(
          node,
          jumpHostOf(jumps, node),
          behindBalancers(dependOnLastServer(stores), afterEarlierRoles()),
        ),
      );
  };

  const created = new Set(change.created.map(({ id }) => id));
  const foundsGroup = ({ isBootstrapNode, serversNamed }: PlannedAppServer): boolean =>
    isBootstrapNode && !change.bootstrappedGroups.includes(serversNamed);
  const lastInChain = new Map<string, PrerequisiteResources>();
  const lastMigration = new Map<string | undefined, PrerequisiteResources>();
  const addApps = (nodes: PlannedAppServer[], needs: (node: PlannedAppServer) => PrerequisiteResources): void => {
    // A new server serves no traffic yet, so it waits only for the deployed ones and for the first of its group.
    const [followers, leaders] = partition(
      nodes,
      (node) => created.has(node.id) && !node.migrates && !foundsGroup(node),
    );
    for (const node of [...leaders, ...followers]) {
      const chain = isSequential ? node.role : releaseChainOf(node);
      const database = findGroupAccount(node)?.database;
      const order = behindBalancers(needs(node), lastInChain.get(chain) ?? [], lastMigration.get(database) ?? []);
      apps.push(factories.app(node, node.host ? undefined : jumpHostOf(jumps, node), order));
      if (leaders.includes(node)) lastInChain.set(chain, dependOnLastServer(apps));
      if (node.migrates && database !== undefined) lastMigration.set(database, dependOnLastServer(apps));
    }
  };

  const [hosts, others] = partition(
    sortAppServersForRollout(plan.appServers, change),
    ({ host }) => host !== undefined,
  );
  // Application servers wait until every load balancer has the transitional backend settings, if the run needs any.
  const hasBackendTransition = isBackendTransitionDue(change.backendTransition);
  if (!hasBackendTransition) addApps(hosts, () => []);
  const deployedIds = new Set(change.kept.map(({ planned }) => planned.id));
  const [oldBalancers, newBalancers] = partition(sortForUpdate(plan.loadBalancers, change), ({ id }) =>
    deployedIds.has(id),
  );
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
  if (plan.witness && !isWitnessEarly) addDatabases([plan.witness], dependOnLastServer(stores));
  addStores(storesUnreached);
  // New storage servers are configured in parallel, because a server becomes healthy only once the cluster has quorum.
  const [oldStorage, newStorage] = partition(sortForUpdate(plan.storage?.servers ?? [], change), ({ id }) =>
    change.protectedServers.includes(id),
  );
  let storesDone = dependOnLastServer(stores);
  for (const batch of [newStorage, ...oldStorage.map((node) => [node])].filter(({ length }) => length > 0)) {
    const order = behindBalancers(storesDone, afterEarlierRoles());
    const declared = batch.map((node) => factories.store(node, jumpHostOf(jumps, node), order));
    stores.push(...declared);
    storesDone = declared.map(({ done }) => done);
  }

  if (hasBackendTransition) addApps(hosts, () => []);
  const afterPause = factories.declareConnectionDrainWait(
    [...afterBalancers(), ...(isSequential ? [...dependOnLastServer(databases), ...storesDone] : [])],
    balancers[0],
  );
  // A migration must not lose its connection to a restart of the writer.
  const databasesDone = afterDatabases();
  addApps(others, ({ uses, shared, migrates }) => [
    ...afterPause,
    ...(uses.length > 0 || shared ? storesDone : []),
    ...(plan.database?.access !== undefined || migrates ? databasesDone : []),
  ]);
  return { balancers, databases, stores, apps };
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
