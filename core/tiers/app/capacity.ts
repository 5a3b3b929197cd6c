import { SCRIPTS } from "../../base/file";

/** How many requests an application server answers at a time: so many `processes` of so many `threads`. */
export interface Capacity {
  processes: number;
  threads: number;
  /** Where the stack file says neither: each machine shares as many requests out among the processes that it has room for. */
  fitted?: true;
}

/** Load balancers that send at a time: while one hands over it answers what it has, and the next one has begun. */
export const SENDERS = 2;

/** Kept free for health checks: a server whose requests all take their time is busy, not down. */
export const FREE = 2;

export function requestsOf({ processes, threads }: Capacity): number {
  return processes * threads;
}

/** What bounds the processes of a runtime that follows its machine. */
export interface Room {
  least: number;
  perCore: number;
  /** MiB that there have to be for each. */
  memory: number;
}

/** Of interpreters in which one thread runs at a time. Two at least, so that one may die. */
export const ONE_PER_CORE: Room = { least: 2, perCore: 1, memory: 1536 };

/** A shell command that prints their number; also on the way back to a version that has no such script. */
export function countProcesses(capacity: Capacity, { least, perCore, memory }: Room): string {
  return `${SCRIPTS}/app-processes.sh ${least} ${perCore} ${memory} ${requestsOf(capacity)} || echo ${least}`;
}

/** Whether it is what a runtime has unless the stack file says otherwise. */
export function isUsual({ processes, threads }: Capacity, { capacity }: { capacity: Capacity }): boolean {
  return processes === capacity.processes && threads === capacity.threads;
}

/** How many requests a load balancer may have at one server, by way of one of the services that share it. */
export function share(requests: number, services: number): number {
  return Math.max(1, Math.floor((requests - FREE) / SENDERS / services));
}

/** How many requests a server has to answer at a time, so that every service has a {@link share}. */
export function leastFor(services: number): number {
  return FREE + SENDERS * services;
}
