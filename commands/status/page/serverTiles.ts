import type { Role } from "../../../core/plan/servers.ts";
import { type ClusterServerStatus, type ClusterStatus, isBackendServerUp } from "../status.ts";

/** How a server appears on the page. */
export interface ServerTile extends ClusterServerStatus {
  /** What the server does at the moment, such as "active" or "replica". */
  duty: string | undefined;
  /** Its firing alerts, and whether it is drained. */
  notes: string[];
  level: "ok" | "warn" | "bad";
}

export const ROLE_TITLES: Record<Role, string> = {
  "load-balancer": "Load balancer",
  "app-server": "Application",
  database: "Database",
  witness: "Witness",
  store: "Store",
  storage: "Storage",
  host: "Host",
};

/** The roles in the order in which a request passes them. */
export const ROLE_ORDER = Object.keys(ROLE_TITLES) as Role[];

export function listServerTiles(status: ClusterStatus): ServerTile[] {
  return ROLE_ORDER.flatMap((role) => status.servers.filter((server) => server.role === role)).map((server) =>
    buildServerTile(server, status),
  );
}

function buildServerTile(server: ClusterServerStatus, status: ClusterStatus): ServerTile {
  const isThisServer = (entry: { server: string | null }): boolean => entry.server === server.name;
  if (status.unreachable.some(isThisServer))
    return { ...server, duty: undefined, problems: ["unreachable"], notes: [], level: "bad" };
  const problems = new Set(server.problems);
  const alerts = status.alerts?.firing.filter(isThisServer) ?? [];
  const notes = new Set(alerts.map(({ name, silenced }) => (silenced ? `${name} (silenced)` : name)));
  const [database, storage] = [status.databases.find(isThisServer), status.storage?.servers.find(isThisServer)];
  if (database && database.role !== "witness" && database.state !== "healthy") problems.add(database.state);
  if (storage && !["online", "Connected, UpToDate"].includes(storage.state)) notes.add(storage.state);
  let duty: string | undefined = (database ?? storage)?.role;
  if (server.role === "load-balancer")
    duty = status.vips.some(({ holders }) => holders.includes(server.name)) ? "active" : "standby";
  for (const backend of status.backends) {
    const entry = backend.servers.find(({ name }) => name === server.name);
    if (!entry) continue;
    if (/^(DRAIN|MAINT)/.test(entry.status)) notes.add("out of rotation");
    else if (backend.singleWriter) duty ??= isBackendServerUp(entry) ? "writer" : "replica";
    else if (!isBackendServerUp(entry)) problems.add(`fails the health check of ${backend.name}`);
  }
  const isBad = problems.size > 0 || alerts.some(({ severity, silenced }) => severity === "critical" && !silenced);
  return {
    ...server,
    duty: duty === "unknown" || duty === server.role ? undefined : duty,
    problems: [...problems],
    notes: [...notes],
    level: isBad ? "bad" : notes.size > 0 ? "warn" : "ok",
  };
}
