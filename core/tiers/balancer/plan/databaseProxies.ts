import {
  type Backend,
  DATABASE_FRONTEND,
  type Frontend,
  type HaproxyPeers,
  HAPROXY_PEERS_PORT,
  type DatabaseStatusCheck,
  type ServerWait,
} from "./haproxy.ts";
import type { LoadBalancer } from "../../../plan/servers.ts";
import { DATABASE_CHECK_TIMERS, DATABASE_KEEPALIVE, ELECTED_WRITER_CHECK_TIMERS } from "./timers.ts";
import { type DatabaseCluster, MAX_DATABASE_IDLE_SECONDS } from "../../database/cluster.ts";
import { databaseBackendOf, getDatabaseEngine, READERS_BACKEND } from "../../database/engines.ts";

/**
 * The name of the haproxy frontend for database reads. The colon avoids a clash with a service's frontend, because
 * service names cannot contain one.
 */
const READERS_FRONTEND = "database:readers-in";

/** By default, HAProxy waits a minute longer than the database, so that the database closes idle sessions itself. */
function planIdleSeconds(database: DatabaseCluster): number {
  const engineSeconds = getDatabaseEngine(database).getIdleSeconds(database.serverSettings ?? {});
  return database.idleTimeout ?? Math.min(engineSeconds + 60, MAX_DATABASE_IDLE_SECONDS);
}

export function planDatabaseFrontends(database: DatabaseCluster): Frontend[] {
  const { address, port, readPort } = database;
  const frontend = (name: string, port: number, backend: string): Frontend => ({
    name,
    mode: "tcp",
    binds: [{ address, port }],
    clientTimeout: planIdleSeconds(database),
    clientKeepalive: DATABASE_KEEPALIVE,
    rules: [{ service: "database", action: { backend } }],
  });
  return [
    frontend(DATABASE_FRONTEND, port, databaseBackendOf(database)),
    ...(readPort === undefined ? [] : [frontend(READERS_FRONTEND, readPort, READERS_BACKEND)]),
  ];
}

/**
 * Plans the haproxy backends of the database. One node is the writer and the others are backups. With several writers,
 * one of two transactions that change the same row would fail at commit.
 */
export function planDatabaseBackends(database: DatabaseCluster): Backend[] {
  const { writerSelection: writer, ports } = getDatabaseEngine(database);
  const backend = (
    name: string,
    check: Omit<DatabaseStatusCheck, "kind" | "port">,
    hasSingleWriter: boolean,
  ): Backend => ({
    name,
    mode: "tcp",
    check: { kind: "status", port: database.statusPort, ...check },
    serverTimeout: planIdleSeconds(database),
    tunnelTimeout: planIdleSeconds(database),
    servers: database.nodes.map((node, index) => ({
      name: node.hostname,
      address: node.address,
      port: ports.clients.port,
      backup: hasSingleWriter && index > 0,
    })),
  });
  const { request, reading, notWriterBody } = ports.status;
  const readersWait: ServerWait = { until: "readers", ...(writer === "sticky" && { statusPort: database.statusPort }) };
  const timers = writer === "elected" ? ELECTED_WRITER_CHECK_TIMERS : DATABASE_CHECK_TIMERS;
  return [
    {
      ...backend(
        databaseBackendOf(database),
        { request, ...timers, ...(notWriterBody && { rejectedBody: notWriterBody }) },
        true,
      ),
      // With retries, haproxy would try the former writer for three seconds, and then close the client's connection
      // together with that node's sessions.
      ...(writer === "elected" && { retries: 0, waitsFor: { until: "elected writer" } }),
      ...(writer === "sticky" && {
        stickyWriter: true,
        waitsFor: { until: "sticky writer", statusPort: database.statusPort },
      }),
    },
    ...(database.readPort === undefined
      ? []
      : [{ ...backend(READERS_BACKEND, { request: reading, ...timers }, false), waitsFor: readersWait }]),
  ];
}

/**
 * Plans the haproxy `peers` section, through which the load balancers agree on the database node that receives writes.
 * Returns undefined if the database nodes elect that node themselves.
 */
export function planHaproxyPeers(
  database: DatabaseCluster,
  local: LoadBalancer,
  balancers: readonly LoadBalancer[],
): HaproxyPeers | undefined {
  if (getDatabaseEngine(database).writerSelection !== "sticky") return undefined;
  const members = balancers.map(({ id, internal }) => ({ name: id, address: internal, port: HAPROXY_PEERS_PORT }));
  return { local: local.id, members: members.toSorted((a, b) => (a.name < b.name ? -1 : 1)) };
}
