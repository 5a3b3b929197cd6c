import { columns } from "../operate/columns";
import { type Drained, isUp, type Place, type Rotation } from "./seen";
import { hasOneUp } from "../tiers/store/stores";

/** By load balancer; a text says why one could not be asked. */
export type Seen = ReadonlyMap<string, Rotation | string>;

export function command(does: "drain" | "ready" | "status", ...servers: readonly string[]): string {
  return ["npm run server --", does, ...servers].join(" ");
}

/** Those that answered. */
export function answered(seen: Seen): (readonly [balancer: string, rotation: Rotation])[] {
  return [...seen].flatMap(([name, rotation]) => (typeof rotation === "string" ? [] : [[name, rotation] as const]));
}

/** Every server that a load balancer knows, in order. */
export function serversIn(seen: Seen): string[] {
  return [...new Set(answered(seen).flatMap(([, { places }]) => places.map(({ server }) => server)))].sort();
}

export function noteOf(seen: Seen, server: string): Drained | undefined {
  return answered(seen)
    .flatMap(([, { drained }]) => drained)
    .find((each) => each.server === server);
}

export function drainedBy({ who, since }: Pick<Drained, "who" | "since">): string {
  return `drained by ${who} since ${since.replace("T", " ").replace("Z", " UTC")}`;
}

/** Servers in rows, load balancers in columns; below, what there is to know of those that are not simply up. */
export function table(seen: Seen, servers: readonly string[]): string {
  const rows = servers.map((server) => [server, ...[...seen.values()].map((rotation) => cell(rotation, server))]);
  return [
    ...columns([["", ...seen.keys()], ...rows]),
    ...paragraph(servers.flatMap((server) => about(seen, server))),
    ...paragraph(silent(seen)),
  ].join("\n");
}

/** Load balancers that did not answer, and why. */
export function silent(seen: Seen): string[] {
  return [...seen].flatMap(([name, why]) => (typeof why === "string" ? [`${name} could not be asked: ${why}`] : []));
}

function paragraph(lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : ["", ...lines];
}

function cell(rotation: Rotation | string, server: string): string {
  if (typeof rotation === "string") return "not asked";
  const places = rotation.places.filter((each) => each.server === server);
  const states = [
    ...(isDrained(rotation, server) ? ["drain"] : []),
    ...new Set(places.filter((place) => place.status !== "DRAIN").map(state)),
  ];
  const open = openAt(rotation, server);
  return `${states.join(", ") || "not there"}${open === 0 ? "" : `, ${open} open`}`;
}

function isDrained({ places, drained }: Rotation, server: string): boolean {
  return (
    drained.some((each) => each.server === server) ||
    places.some((each) => each.server === server && each.status === "DRAIN")
  );
}

/** One that is out of the ordinary is in capitals, as haproxy has it. */
function state(place: Place): string {
  return isUp(place) ? "up" : standsBy(place) ? "not the writer" : place.status;
}

function standsBy({ backend, status }: Place): boolean {
  return hasOneUp(backend) && status.startsWith("DOWN");
}

/** Requests, or connections, that one load balancer still has there. */
export function openAt({ places, earlier }: Rotation, server: string): number {
  const now = places.filter((each) => each.server === server).reduce((sum, { open }) => sum + open, 0);
  return now + (earlier.get(server) ?? 0);
}

function about(seen: Seen, server: string): string[] {
  const note = noteOf(seen, server);
  const unaware = answered(seen).filter(([, rotation]) => !isDrained(rotation, server));
  return [
    ...(note ? [`${server}: ${drainedBy(note)}; ${command("ready", server)} takes it back`] : []),
    ...(note
      ? unaware.map(([name]) => `${server}: ${name} does not know that; ${command("drain", server)} tells it`)
      : []),
    ...why(seen, server),
  ];
}

/** What haproxy's checks say of a server where they don't find it well. */
export function why(seen: Seen, server: string): string[] {
  return answered(seen).flatMap(([name, { places }]) =>
    places
      .filter((place) => place.server === server && !isUp(place) && !standsBy(place) && place.status !== "DRAIN")
      .map(
        ({ backend, status, check, since }) =>
          `${server}: ${status} for ${name} (${backend}) since ${duration(since)}: ${check || "not checked yet"}`,
      ),
  );
}

function duration(seconds: number): string {
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}
