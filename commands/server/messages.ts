import { formatColumns } from "../../core/base/format.ts";
import {
  type DrainRecord,
  formatEjectionHint,
  isEjected,
  isUp,
  type BackendServerStatus,
  type RotationState,
} from "../../clients/ssh/balancers/rotationState.ts";
import { isWriterBackend } from "../../core/tiers/store/stores.ts";

/** The backend server states by load balancer name, or an error message if that load balancer could not be queried. */
export type BackendStatesByBalancer = ReadonlyMap<string, RotationState | string>;

export function formatServerCommand(action: "drain" | "ready" | "status", ...servers: readonly string[]): string {
  return ["ha-cluster server", action, ...servers].join(" ");
}

/** Returns the load balancers that responded, each with the states of its backend servers. */
export function listReachableBalancers(
  statesByBalancer: BackendStatesByBalancer,
): (readonly [balancer: string, rotation: RotationState])[] {
  return [...statesByBalancer].flatMap(([name, rotation]) =>
    typeof rotation === "string" ? [] : [[name, rotation] as const],
  );
}

/** Returns the sorted names of all servers configured on any load balancer. */
export function listBackendServers(statesByBalancer: BackendStatesByBalancer): string[] {
  return [
    ...new Set(
      listReachableBalancers(statesByBalancer).flatMap(([, { backendServers }]) =>
        backendServers.map(({ server }) => server),
      ),
    ),
  ].sort();
}

export function findDrainRecord(statesByBalancer: BackendStatesByBalancer, server: string): DrainRecord | undefined {
  return listReachableBalancers(statesByBalancer)
    .flatMap(([, { drained }]) => drained)
    .find((each) => each.server === server);
}

export function describeDrainRecord({ who, since }: Pick<DrainRecord, "who" | "since">): string {
  return `drained by ${who} since ${since.replace("T", " ").replace("Z", " UTC")}`;
}

/** Formats a table with a row per server and a column per load balancer, followed by details of any problems. */
export function formatBackendStatusTable(
  statesByBalancer: BackendStatesByBalancer,
  servers: readonly string[],
): string {
  const rows = servers.map((server) => [
    server,
    ...[...statesByBalancer.values()].map((rotation) => formatStatusCell(rotation, server)),
  ]);
  return [
    ...formatColumns([["", ...statesByBalancer.keys()], ...rows]),
    ...prependBlankLine(servers.flatMap((server) => describeServerIssues(statesByBalancer, server))),
    ...prependBlankLine(describeUnreachableBalancers(statesByBalancer)),
  ].join("\n");
}

/** Returns an error message for each load balancer that could not be queried. */
export function describeUnreachableBalancers(statesByBalancer: BackendStatesByBalancer): string[] {
  return [...statesByBalancer].flatMap(([name, error]) =>
    typeof error === "string" ? [`Cannot query ${name}: ${error}`] : [],
  );
}

function prependBlankLine(lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : ["", ...lines];
}

function formatStatusCell(rotation: RotationState | string, server: string): string {
  if (typeof rotation === "string") return "unknown";
  const places = rotation.backendServers.filter((each) => each.server === server);
  const states = [
    ...(isDrained(rotation, server) ? ["drain"] : []),
    ...new Set(places.filter((place) => place.status !== "DRAIN").map(formatServerState)),
  ];
  const open = countOpenConnections(rotation, server);
  return `${states.join(", ") || "not configured"}${open === 0 ? "" : `, ${open} open`}`;
}

export function isDrained({ backendServers, drained }: RotationState, server: string): boolean {
  return (
    drained.some((each) => each.server === server) ||
    backendServers.some((each) => each.server === server && each.status === "DRAIN")
  );
}

/** Formats a backend server's status. Normal states are lowercase; abnormal ones stay uppercase to stand out. */
function formatServerState(place: BackendServerStatus): string {
  return isUp(place) ? "up" : isStandbyReplica(place) ? "not the writer" : place.status;
}

function isStandbyReplica({ backend, status }: BackendServerStatus): boolean {
  return isWriterBackend(backend) && status.startsWith("DOWN");
}

/** Counts the requests or connections that one load balancer still has open to a server. */
export function countOpenConnections({ backendServers, oldProcessConnections }: RotationState, server: string): number {
  const now = backendServers.filter((each) => each.server === server).reduce((sum, { open }) => sum + open, 0);
  return now + (oldProcessConnections.get(server) ?? 0);
}

function describeServerIssues(statesByBalancer: BackendStatesByBalancer, server: string): string[] {
  const record = findDrainRecord(statesByBalancer, server);
  const outOfSync = listReachableBalancers(statesByBalancer).filter(([, rotation]) => !isDrained(rotation, server));
  return [
    ...(record
      ? [`${server}: ${describeDrainRecord(record)}. To put it back, run: ${formatServerCommand("ready", server)}`]
      : []),
    ...(record
      ? outOfSync.map(
          ([name]) => `${server}: not drained on ${name}. To fix that, run: ${formatServerCommand("drain", server)}`,
        )
      : []),
    ...describeFailedChecks(statesByBalancer, server),
  ];
}

/** Describes the failing HAProxy health checks of a server, per load balancer and backend. */
export function describeFailedChecks(statesByBalancer: BackendStatesByBalancer, server: string): string[] {
  return listReachableBalancers(statesByBalancer).flatMap(([name, { backendServers }]) =>
    backendServers
      .filter(
        (place) => place.server === server && !isUp(place) && !isStandbyReplica(place) && place.status !== "DRAIN",
      )
      .map(
        ({ backend, status, check, since }) =>
          `${server}: ${status} on ${name} (${backend}) for ${formatSeconds(since)}: ${isEjected({ status }) ? formatEjectionHint(name) : check || "not checked yet"}`,
      ),
  );
}

function formatSeconds(seconds: number): string {
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}
