import { type ClusterStatus, isBackendServerUp } from "../status.ts";
import type { ServerTile } from "./serverTiles.ts";

/** Lists what the inspection found. Unlike alerts, these need no monitoring and have no delay. */
export function listStatusProblems(status: ClusterStatus, tiles: readonly ServerTile[]): string[] {
  const unreachable = status.unreachable.map(({ server }) => server);
  return [
    ...status.vips
      .filter(({ holders }) => holders.length !== 1)
      .map(({ address, holders }) => `The VIP ${address} is held by ${holders.join(" and ") || "no reachable server"}`),
    ...status.backends.flatMap(({ name, singleWriter, servers }) => {
      if (!servers.some(isBackendServerUp)) return `${name} has no ${singleWriter ? "writer" : "healthy server"}`;
      // Backend servers that ha-cluster doesn't manage have no tile.
      return servers
        .filter((server) => server.status.startsWith("DOWN") && !tiles.some((tile) => tile.name === server.name))
        .map((server) => `${server.name}: fails the health check of ${name}`);
    }),
    ...(unreachable.length > 0 ? [`Unreachable: ${unreachable.join(", ")}`] : []),
    ...tiles
      .filter(({ name, problems }) => problems.length > 0 && !unreachable.includes(name))
      .map(({ name, problems }) => `${name}: ${problems.join("; ")}`),
    ...(status.storage?.problems ?? []),
    ...status.certificates.flatMap(({ name, expires, daysLeft, problems = [] }) =>
      [...(daysLeft < 0 ? [`expired on ${expires}`] : []), ...problems].map((text) => `Certificate ${name}: ${text}`),
    ),
    ...status.backups.flatMap(({ name, error }) => (error === undefined ? [] : `Backup of ${name}: ${error}`)),
    ...status.backups.flatMap(({ recoveryGaps = [] }) =>
      recoveryGaps.some(({ until }) => until === null) ? "Point-in-time recovery has an open gap" : [],
    ),
    ...(status.alerts?.error === undefined ? [] : [status.alerts.error]),
  ];
}
