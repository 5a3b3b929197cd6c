import type * as pulumi from "@pulumi/pulumi";
import type { Change } from "../core/diff/change";
import { isTransitionDue } from "../core/diff/healthTransition";
import { inTheirTurn } from "../core/diff/releases";
import { isAlone, isWitnessFirst, lostFirst, standingFirst } from "../core/diff/rollout";
import { inTheirOrder, type Order } from "../core/diff/zoneMoves";
import type {
  Plan,
  PlannedAppServer,
  PlannedDatabase,
  PlannedLoadBalancer,
  PlannedStoreServer,
} from "../core/plan/plan";
import type { Gate } from "./context";
import { reachedBy, type Server, type WitnessServer } from "../core/plan/servers";

interface Made {
  /** Finished when it has proved that it serves. */
  done: pulumi.Resource;
}

export interface Makers<Balancer, Database, Store, App> {
  /** What else the applications wait for, on a load balancer. */
  pause: (gate: Gate, by: Balancer | undefined) => Gate;
  balancer: (node: PlannedLoadBalancer, gate: Gate) => Balancer;
  database: (node: PlannedDatabase | WitnessServer, jump: Balancer, gate: Gate) => Database;
  store: (node: PlannedStoreServer, jump: Balancer, gate: Gate) => Store;
  /** @param jump absent where somebody else built the machine, and said the way there */
  app: (node: PlannedAppServer, jump: Balancer | undefined, gate: Gate) => App;
}

/**
 * Everything one after the other: each is changed only when the one before has proved that it serves. Those that stand come
 * before those that are new, so that firewalls, peers and backends know a newcomer when it comes: a load balancer that its
 * peers do not know yet would take the VIPs, and reach no database. For the same reason those come last of them that a run
 * which was cut had sent away. Who moves to another zone goes when that has room for it.
 * Where {@link isAlone} says so no two roles are changed side by side either: whoever is made in what is new of the internal
 * network finds everybody else there.
 *
 * Application servers that are made serve nobody yet: when the first of each group has proved itself, they come datacenter beside datacenter.
 *
 * @param gate what has to be done before any of it
 */
export function inTurn<Balancer extends Made, Database extends Made, Store extends Made, App extends Made>(
  plan: Plan,
  change: Pick<
    Change,
    | "created"
    | "kept"
    | "held"
    | "served"
    | "resized"
    | "replaced"
    | "pause"
    | "otherLength"
    | "healthTransition"
    | keyof Order
  >,
  gate: Gate,
  make: Makers<Balancer, Database, Store, App>,
): { balancers: Balancer[]; databases: Database[]; stores: Store[]; apps: App[] } {
  const { kept } = change;
  const standing = new Set(kept.map(({ planned }) => planned.id));
  const [oldBalancers, newBalancers] = parted(inTheirOrder(plan.loadBalancers, change), ({ id }) => standing.has(id));
  const jumps = new Map<string, Balancer>();
  const balancers: Balancer[] = [];
  const databases: Database[] = [];
  const stores: Store[] = [];
  const apps: App[] = [];
  const [hosts, others] = parted(inTheirTurn(plan.appServers, change), ({ host }) => host !== undefined);
  // In a health check transition, no application server switches until every load balancer has relaxed its checks.
  const relaxesChecks = isTransitionDue(change.healthTransition);
  const addHosts = (after: Gate): void => {
    for (const node of hosts) apps.push(make.app(node, undefined, apps.length > 0 ? last(apps) : after));
  };
  if (!relaxesChecks) addHosts(gate);
  const begin = apps.length > 0 ? last(apps) : gate;
  const addBalancers = (nodes: PlannedLoadBalancer[], after: Gate): void => {
    for (const node of nodes) {
      const made = make.balancer(node, [...(balancers.length > 0 ? last(balancers) : begin), ...after]);
      balancers.push(made);
      jumps.set(node.datacenter, made);
    }
  };
  const alone = isAlone(change);
  const addDatabases = (nodes: (PlannedDatabase | WitnessServer)[]): void => {
    for (const node of nodes) {
      const before = databases.length > 0 ? last(databases) : alone ? last(balancers) : gate;
      databases.push(make.database(node, jump(jumps, node), before));
    }
  };
  const afterOthers = (): Gate => (alone ? [...last(balancers), ...last(databases)] : gate);
  const addStores = (nodes: PlannedStoreServer[]): void => {
    for (const node of nodes) stores.push(make.store(node, jump(jumps, node), [...last(stores), ...afterOthers()]));
  };

  addBalancers(oldBalancers, []);
  // The way to a database of a new load balancer's datacenter is that load balancer: it can't wait for it.
  const [reached, unreached] = standingFirst(plan.databases, change);
  const [storesReached, storesUnreached] = lostFirst(plan.stores, change);
  const early = !alone && isWitnessFirst(plan, change);
  addDatabases(early ? [plan.witness!, ...reached] : reached);
  addStores(storesReached);
  addBalancers(newBalancers, [...last(databases), ...last(stores)]);
  addDatabases(unreached);
  // When it stands, so does its datacenter for the next run: by then the stores' servers have to know theirs there.
  if (plan.witness && !early)
    databases.push(make.database(plan.witness, jump(jumps, plan.witness), [...last(databases), ...last(stores)]));
  addStores(storesUnreached);
  // Applications are told of a store when it serves, and of a user when the databases have it.
  const users = plan.database?.access ? last(databases) : [];
  const relaxed = relaxesChecks ? last(balancers) : [];
  if (relaxesChecks) addHosts(relaxed);
  const first = make.pause([...afterOthers(), ...last(stores), ...users, ...relaxed], balancers[0]);
  const created = new Set(change.created.map(({ id }) => id));
  const [followers, leaders] = parted(others, (node) => created.has(node.id) && !leads(node));
  for (const node of leaders) apps.push(make.app(node, jump(jumps, node), apps.length > 0 ? last(apps) : first));
  const proved = apps.length > 0 ? last(apps) : first;
  const lanes = new Map<string, Gate>();
  for (const node of followers) {
    apps.push(make.app(node, jump(jumps, node), lanes.get(node.datacenter) ?? proved));
    lanes.set(node.datacenter, last(apps));
  }
  return { balancers, databases, stores, apps };
}

function leads({ founder, migrates }: PlannedAppServer): boolean {
  return founder || migrates;
}

function jump<Balancer>(jumps: ReadonlyMap<string, Balancer>, node: Server) {
  const found = jumps.get(reachedBy(node));
  if (!found) throw new Error(`${node.id}: datacenter ${reachedBy(node)} has no load balancer`);
  return found;
}

function last(made: readonly Made[]): Gate {
  return made.slice(-1).map(({ done }) => done);
}

function parted<T>(all: readonly T[], first: (each: T) => boolean): [T[], T[]] {
  return [all.filter(first), all.filter((each) => !first(each))];
}
