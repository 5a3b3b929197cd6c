import { columns } from "../../core/base/columns";
import { type Drained, isUp, type Place, type Rotation } from "./rotationState";
import { hasOneUp } from "../../core/tiers/store/stores";

/** The rotation state of each load balancer, or an error message if it could not be queried. */
export type Seen = ReadonlyMap<string, Rotation | string>;

export function command(action: "drain" | "ready" | "status", ...servers: readonly string[]): string {
  return ["ha-cluster server", action, ...servers].join(" ");
}

/** Returns the load balancers that responded, with their rotation state. */
export function answered(statesByBalancer: Seen): (readonly [balancer: string, rotation: Rotation])[] {
  return [...statesByBalancer].flatMap(([name, rotation]) =>
    typeof rotation === "string" ? [] : [[name, rotation] as const],
  );
}

/** Returns the sorted names of all servers configured on any load balancer. */
export function serversIn(statesByBalancer: Seen): string[] {
  return [
    ...new Set(answered(statesByBalancer).flatMap(([, { places }]) => places.map(({ server }) => server))),
  ].sort();
}

export function noteOf(statesByBalancer: Seen, server: string): Drained | undefined {
  return answered(statesByBalancer)
    .flatMap(([, { drained }]) => drained)
    .find((each) => each.server === server);
}

export function drainedBy({ who, since }: Pick<Drained, "who" | "since">): string {
  return `drained by ${who} since ${since.replace("T", " ").replace("Z", " UTC")}`;
}

/** Formats a table with a row per server and a column per load balancer, followed by details of any problems. */
export function table(statesByBalancer: Seen, servers: readonly string[]): string {
  const rows = servers.map((server) => [
    server,
    ...[...statesByBalancer.values()].map((rotation) => cell(rotation, server)),
  ]);
  return [
    ...columns([["", ...statesByBalancer.keys()], ...rows]),
    ...paragraph(servers.flatMap((server) => about(statesByBalancer, server))),
    ...paragraph(silent(statesByBalancer)),
  ].join("\n");
}

/** Returns an error message for each load balancer that could not be queried. */
export function silent(statesByBalancer: Seen): string[] {
  return [...statesByBalancer].flatMap(([name, error]) =>
    typeof error === "string" ? [`Cannot query ${name}: ${error}`] : [],
  );
}

function paragraph(lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : ["", ...lines];
}

function cell(rotation: Rotation | string, server: string): string {
  if (typeof rotation === "string") return "unknown";
  const places = rotation.places.filter((each) => each.server === server);
  const states = [
    ...(isDrained(rotation, server) ? ["drain"] : []),
    ...new Set(places.filter((place) => place.status !== "DRAIN").map(state)),
  ];
  const open = openAt(rotation, server);
  return `${states.join(", ") || "not configured"}${open === 0 ? "" : `, ${open} open`}`;
}

function isDrained({ places, drained }: Rotation, server: string): boolean {
  return (
    drained.some((each) => each.server === server) ||
    places.some((each) => each.server === server && each.status === "DRAIN")
  );
}

/** Normal states are lowercase. Abnormal states keep HAProxy's uppercase spelling, so that they stand out. */
function state(place: Place): string {
  return isUp(place) ? "up" : standsBy(place) ? "not the writer" : place.status;
}

function standsBy({ backend, status }: Place): boolean {
  return hasOneUp(backend) && status.startsWith("DOWN");
}

/** Counts the requests or connections that one load balancer still has open to a server. */
export function openAt({ places, earlier }: Rotation, server: string): number {
  const now = places.filter((each) => each.server === server).reduce((sum, { open }) => sum + open, 0);
  return now + (earlier.get(server) ?? 0);
}

function about(statesByBalancer: Seen, server: string): string[] {
  const record = noteOf(statesByBalancer, server);
  const outOfSync = answered(statesByBalancer).filter(([, rotation]) => !isDrained(rotation, server));
  return [
    ...(record ? [`${server}: ${drainedBy(record)}. To put it back, run: ${command("ready", server)}`] : []),
    ...(record
      ? outOfSync.map(([name]) => `${server}: not drained on ${name}. To fix that, run: ${command("drain", server)}`)
      : []),
    ...why(statesByBalancer, server),
  ];
}

/** Describes the failing HAProxy health checks of a server, per load balancer and backend. */
export function why(statesByBalancer: Seen, server: string): string[] {
  return answered(statesByBalancer).flatMap(([name, { places }]) =>
    places
      .filter((place) => place.server === server && !isUp(place) && !standsBy(place) && place.status !== "DRAIN")
      .map(
        ({ backend, status, check, since }) =>
          `${server}: ${status} on ${name} (${backend}) for ${duration(since)}: ${check || "not checked yet"}`,
      ),
  );
}

function duration(seconds: number): string {
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}
