import { MAX_DATACENTERS } from "../../../config/schema/datacenters.ts";
import type { Spec } from "../../../config/spec.ts";
import { computeInternalAddress } from "../../../plan/addresses.ts";
import type { Server } from "../../../plan/servers.ts";
import { getDatabaseEngine } from "../engines.ts";
import type { DatabaseCluster, DatabaseNode } from "../cluster.ts";
import { APP_DATABASE_NAME } from "../users/users.ts";
import { allDatacenters } from "../../../config/slots.ts";

export function planDatabase(spec: Spec, servers: Server[], witness?: Server): DatabaseCluster {
  const node = ({ id, hostname, datacenter, internal }: Server): DatabaseNode => ({
    id,
    hostname,
    name: `${spec.clusterName}-${id}`,
    segment: allDatacenters(spec).find(({ name }) => name === datacenter)!.slot,
    address: internal,
  });
  return {
    engine: spec.database.engine,
    name: spec.clusterName,
    address: spec.internal.vip,
    port: spec.database.port,
    ...(spec.database.readPort !== undefined && { readPort: spec.database.readPort }),
    statusPort: getDatabaseEngine(spec.database).ports.status.port,
    settings: spec.database.settings,
    ...(spec.database.serverSettings && { serverSettings: spec.database.serverSettings }),
    ...(spec.database.idleTimeout !== undefined && { idleTimeout: spec.database.idleTimeout }),
    ...(spec.database.diskReserve !== undefined && { diskReserve: spec.database.diskReserve }),
    database: APP_DATABASE_NAME,
    user: APP_DATABASE_NAME,
    ...(spec.database.access && { access: spec.database.access }),
    possiblePeers: Array.from({ length: MAX_DATACENTERS }, (_, index) =>
      computeInternalAddress(spec, "database", { slot: index + 1, row: 0 }),
    ),
    nodes: servers.map(node),
    ...(witness && { witness: node(witness) }),
    ...(spec.backup && { backup: spec.backup }),
  };
}
