import type { Role } from "../plan/servers.ts";
import type { PlannedServer } from "../plan/plan.ts";
import type { PlannedAndDeployedServer } from "./matched.ts";

/** A load balancer or database that moves to another zone. */
export interface ZoneMove {
  planned: PlannedServer;
  /**
   * IDs of the servers of the same role that are in the target zone at the time of the move. The zone needs capacity
   * for one more.
   */
  peersInZone: string[];
}

/** The order in which servers move between zones. */
export interface ZoneMovePlan {
  /** The availability zone moves that are possible, in execution order. */
  steps: ZoneMove[];
  /** The moves that need spare capacity in an availability zone that has not been checked yet. */
  unprobed: ZoneMove[];
  /** The moves that are impossible, because the target zone has no capacity for another server of that role. */
  blocked: ZoneMove[];
}

/**
 * Whether a zone has capacity for one more server of a role, keyed by {@link zoneCapacityKey}. Zones whose capacity was
 * not tested have no entry.
 */
export type ZoneCapacity = Readonly<Record<string, boolean>>;

export function zoneCapacityKey({ role, availabilityZone }: PlannedServer): string {
  return `${role} ${availabilityZone}`;
}

/** Roles whose servers never share a hypervisor. */
export const ANTI_AFFINITY_ROLES: readonly Role[] = ["load-balancer", "database"];

/**
 * Orders the zone moves of one role. Its servers never share a hypervisor, and each is deleted before it is recreated.
 * A server therefore moves to a zone only after the previous occupant has left. If the moves form a cycle, one server
 * first joins another in a zone with spare capacity. A zone that has not been probed is assumed to have capacity.
 *
 * @param moves the servers to move, in their default order
 * @param initialZones the zones of all deployed servers of this role, by ID
 */
export function planRoleZoneMoves(
  moves: readonly PlannedServer[],
  initialZones: ReadonlyMap<string, string>,
  capacity: ZoneCapacity,
): ZoneMovePlan {
  const currentZones = new Map(initialZones);
  const occupants = ({ availabilityZone }: PlannedServer, where: ReadonlyMap<string, string>): string[] =>
    [...where].filter(([, zone]) => zone === availabilityZone).map(([id]) => id);
  /** How many servers of this role the target zone can hold, with or without spare capacity. */
  const zoneLimit = (node: PlannedServer, hasSpareCapacity: boolean): number => {
    const before = occupants(node, initialZones).length;
    return before === 0 ? 1 : before + (hasSpareCapacity ? 1 : 0);
  };
  const fits = (node: PlannedServer, hasSpareCapacity: boolean): boolean =>
    occupants(node, currentZones).length < zoneLimit(node, hasSpareCapacity);
  const [steps, unprobed]: [ZoneMove[], ZoneMove[]] = [[], []];
  const remaining = [...moves];
  while (remaining.length > 0) {
    const next =
      remaining.find((node) => fits(node, false)) ??
      remaining.find((node) => fits(node, capacity[zoneCapacityKey(node)] === true)) ??
      remaining.find((node) => fits(node, capacity[zoneCapacityKey(node)] ?? true));
    if (next === undefined) break;
    const step = { planned: next, peersInZone: occupants(next, currentZones) };
    if (!fits(next, capacity[zoneCapacityKey(next)] === true)) unprobed.push(step);
    steps.push(step);
    currentZones.set(next.id, next.availabilityZone);
    remaining.splice(remaining.indexOf(next), 1);
  }
  return {
    steps,
    unprobed,
    blocked: remaining.map((planned) => ({ planned, peersInZone: occupants(planned, currentZones) })),
  };
}

/** Orders the zone moves of all replaced load balancers and databases. */
export function planZoneMoves(
  kept: readonly PlannedAndDeployedServer[],
  replaced: readonly PlannedAndDeployedServer[],
  zones: Readonly<Record<string, string>>,
  capacity: ZoneCapacity,
): ZoneMovePlan {
  const initialZones = new Map(kept.map(({ planned, current }) => [planned, zones[planned.id] ?? current.zone]));
  const routes = ANTI_AFFINITY_ROLES.map((role) => {
    const sameRole = [...initialZones].filter(([planned]) => planned.role === role);
    const moves = replaced
      .map(({ planned }) => planned)
      .filter((node) => sameRole.some(([each, zone]) => each.id === node.id && zone !== node.availabilityZone));
    return planRoleZoneMoves(moves, new Map(sameRole.map(([{ id }, zone]) => [id, zone])), capacity);
  });
  return {
    steps: routes.flatMap(({ steps }) => steps),
    unprobed: routes.flatMap(({ unprobed }) => unprobed),
    blocked: routes.flatMap(({ blocked }) => blocked),
  };
}

/**
 * Puts the servers that change availability zone in the order of `steps`. All other servers keep their list positions.
 */
export function applyZoneMoveOrder<T>(all: readonly T[], steps: readonly ZoneMove[], idOf: (each: T) => string): T[] {
  const moving = steps.flatMap(({ planned }) => all.find((each) => idOf(each) === planned.id) ?? []);
  const ids = new Set(moving.map(idOf));
  return all.map((each) => (ids.has(idOf(each)) ? moving.shift()! : each));
}

/** The facts that determine the order in which servers of the same role are updated. */
export interface UpdateOrderFacts {
  zoneMoves: ZoneMovePlan;
  rejoining: readonly string[];
  unhealthy: readonly string[];
}

/**
 * Sorts servers into update order. Unhealthy servers come first, because no other server restarts while one is down.
 * Servers that an interrupted run decommissioned come last; see components/rolloutOrder.ts.
 */
export function sortForUpdate<T extends { id: string }>(
  nodes: readonly T[],
  { zoneMoves, rejoining, unhealthy }: UpdateOrderFacts,
): T[] {
  const rank = ({ id }: T): number => (rejoining.includes(id) ? 2 : Number(!unhealthy.includes(id)));
  return applyZoneMoveOrder(nodes, zoneMoves.steps, ({ id }) => id).toSorted((a, b) => rank(a) - rank(b));
}
