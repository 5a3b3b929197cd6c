import { MOST_DATACENTERS, type Spec } from "../../config/spec";
import { internalAddress } from "../addresses";
import type { DatabaseServer } from "../servers";
import { engineOf } from "../../tiers/database/engines";
import type { DatabaseCluster } from "../../tiers/database/cluster";
import { OWN } from "../../tiers/database/users/users";

export function planDatabase(spec: Spec, servers: DatabaseServer[]): DatabaseCluster {
  return {
    engine: spec.database.engine,
    name: spec.clusterName,
    address: spec.internal.vip,
    port: spec.database.port,
    ...(spec.database.readPort !== undefined && { readPort: spec.database.readPort }),
    statusPort: engineOf(spec.database).ports.status.port,
    settings: spec.database.settings,
    database: OWN,
    user: OWN,
    ...(spec.database.access && { access: spec.database.access }),
    places: Array.from({ length: MOST_DATACENTERS }, (_, index) =>
      internalAddress(spec, "database", { slot: index + 1, row: 0 }),
    ),
    nodes: servers.map(({ id, hostname, datacenter, internal }) => ({
      id,
      hostname,
      name: `${spec.clusterName}-${id}`,
      segment: spec.datacenters.find(({ name }) => name === datacenter)!.slot,
      address: internal,
    })),
    ...(spec.backup && { backup: spec.backup }),
  };
}
