import { SERVER_SCRIPTS_DIR } from "../../base/file";

/** How many requests an application server handles concurrently: `processes` times `threads`. */
export interface RequestCapacity {
  processes: number;
  threads: number;
  /**
   * Set if the stack file specifies neither `processes` nor `threads`. Each server then divides the default number of
   * concurrent requests among as many processes as its cores and memory allow.
   */
  isAutoSized?: true;
}

/**
 * How many load balancers can send requests at the same time: after the VIPs move, the old master finishes its
 * connections while the new master accepts new ones.
 */
export const MAX_ACTIVE_LOAD_BALANCERS = 2;

/**
 * The number of an application server's concurrent requests that are reserved for health checks, so that a server that
 * is busy with slow requests is not marked down.
 */
export const RESERVED_HEALTH_CHECK_REQUESTS = 2;

export function countConcurrentRequests({ processes, threads }: RequestCapacity): number {
  return processes * threads;
}

/** The limits for deriving the number of application processes from a server's cores and memory. */
export interface ProcessLimits {
  min: number;
  perCore: number;
  /** The memory that each process requires, in MiB. */
  memoryMibPerProcess: number;
}

/**
 * The process limits for interpreters that run one thread at a time. The minimum of two lets a server survive the crash
 * of one process.
 */
export const ONE_PROCESS_PER_CORE: ProcessLimits = { min: 2, perCore: 1, memoryMibPerProcess: 1536 };

/**
 * Returns a shell command that prints how many application processes fit the server. The command prints the minimum if
 * app-processes.sh is missing, as after a downgrade of ha-cluster.
 */
export function processCountCommand(
  capacity: RequestCapacity,
  { min, perCore, memoryMibPerProcess }: ProcessLimits,
): string {
  return `${SERVER_SCRIPTS_DIR}/app-processes.sh ${min} ${perCore} ${memoryMibPerProcess} ${countConcurrentRequests(capacity)} || echo ${min}`;
}

/** Whether the process and thread counts equal the defaults of the application runtime. */
export function isDefaultCapacity(
  { processes, threads }: RequestCapacity,
  { capacity }: { capacity: RequestCapacity },
): boolean {
  return processes === capacity.processes && threads === capacity.threads;
}

/** How many concurrent requests one load balancer may send to a server for each of the services that share it. */
export function maxConcurrentRequestsPerService(requests: number, services: number): number {
  return Math.max(1, Math.floor((requests - RESERVED_HEALTH_CHECK_REQUESTS) / MAX_ACTIVE_LOAD_BALANCERS / services));
}

/**
 * Returns how many concurrent requests an application server must handle to serve health checks and at least one
 * request per service from each load balancer that sends traffic.
 */
export function minimumConcurrencyForServices(services: number): number {
  return RESERVED_HEALTH_CHECK_REQUESTS + MAX_ACTIVE_LOAD_BALANCERS * services;
}
