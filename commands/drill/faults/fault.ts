import type { Fleet } from "../../../clients/ssh/fleet.ts";
import { sortUnique } from "../../../core/base/collections.ts";
import type { PowerControl } from "./cloud.ts";

/** How long a storage server may take to boot and resync after a fault has made its watchdog reset it. */
export const STORAGE_RESET_SECONDS = 600;

/** The healthy cluster that a fault is injected into. */
export interface FaultContext {
  fleet: Fleet;
  /** Powers off and pauses servers. Only set if the cloud API is available. */
  cloud?: PowerControl;
  /** The load balancer that holds the VIPs. */
  activeBalancer: string;
  /** The primary database, data store or storage server to disrupt. Set only for faults of the kind `writer`. */
  writer?: WriterServer;
}

/** The server that accepts writes for the database or a store, and its systemd units. */
export interface WriterServer {
  machine: string;
  units: string[];
}

export interface RecoveryTarget {
  /** Seconds from the start of the fault, with the default VRRP interval. */
  seconds: number;
  /** Set if the VIPs must have moved exactly once by then. */
  movesOnce?: true;
  /** Set if the fault is not the load balancer's, so that the VIPs need not move. */
  keepsVips?: true;
}

export interface Fault {
  /** The fault's name as passed to `--fault`, in lowercase letters and hyphens. */
  name: string;
  /** A description for the operator, as a lowercase clause such as "the active load balancer loses power". */
  description: string;
  /**
   * The fault's category, which selects the failover guarantees that the drill checks. `planned`: no request may fail.
   * `crash`: VRRP must detect the failure. `writer`: the database or store must fail over. `other`: the length of the
   * outage is not guaranteed.
   */
  kind: "planned" | "crash" | "writer" | "other";
  /** For a fault that the load balancers' checkers detect: how soon every request must succeed again. */
  recovery?: RecoveryTarget;
  /** Set if health checks pass during the fault, so that the drill must request the home page instead. */
  affectsOnlyPages?: true;
  /** Set if the fault needs the cloud API in addition to SSH. */
  needs?: "cloud";
  /** Returns the servers that the fault affects. */
  listAffectedServers(context: FaultContext): string[];
  /**
   * Injects the fault. Resolves once the fault has started or is scheduled to start within seconds. Unless it {@link
   * needs} the cloud, the fault reverts itself after `seconds`, even if the server is unreachable.
   */
  inject(context: FaultContext, seconds: number): Promise<RevertFault>;
}

/** Reverts a fault and waits until that is complete. Safe to call more than once. */
export type RevertFault = () => Promise<FaultTimes>;

/** When the fault started on the first server and was reverted on the last, in milliseconds since the epoch. */
export interface FaultTimes {
  startedAt: number;
  healed: number;
}

/** Lists the servers of a datacenter, without their host. Load balancers come last, because they are the jump hosts for the others. */
export function listDatacenterServers(fleet: Fleet, datacenter: string): string[] {
  const servers = fleet
    .listServers()
    .filter(
      (name) => fleet.outputs.servers[name]!.datacenter === datacenter && !fleet.listServers("host").includes(name),
    );
  const isBalancer = (name: string): boolean => fleet.outputs.servers[name]!.role === "load-balancer";
  return [...servers.filter((name) => !isBalancer(name)), ...servers.filter(isBalancer)];
}

export function datacenterOf(fleet: Fleet, machine: string): string {
  return fleet.outputs.servers[machine]!.datacenter;
}

/**
 * Lists the other datacenters that have a load balancer, in cyclic order starting after the datacenter of `machine`.
 */
export function listOtherDatacenters(fleet: Fleet, machine: string): string[] {
  const ownDatacenter = datacenterOf(fleet, machine);
  const all = sortUnique(fleet.listServers("load-balancer").map((name) => datacenterOf(fleet, name)));
  const ownIndex = all.indexOf(ownDatacenter);
  return [...all.slice(ownIndex + 1), ...all.slice(0, ownIndex)];
}
