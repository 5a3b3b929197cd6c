import type { Backup } from "../backup/backup.ts";
import type { ServerSettings } from "./serverSettings.ts";
import type { DatabaseAccess } from "./users/users.ts";

/** 24 days, just below HAProxy's longest timeout of 2³¹ ms. */
export const MAX_DATABASE_IDLE_SECONDS = 24 * 86_400;

export interface DatabaseCluster {
  /** The name of the database engine, which is also its folder name in core/tiers/database. */
  engine: string;
  /** The cluster's name, identical on every node. */
  name: string;
  /** The address that applications connect to: the internal VIP. */
  address: string;
  port: number;
  /** The port for read-only clients. Absent unless the stack file sets it. */
  readPort?: number;
  /** The port of the status service, which reports whether a node is synced. */
  statusPort: number;
  /** The stack file's settings that are specific to the database engine. */
  settings: Record<string, unknown>;
  /** The options of the database server. Absent unless the stack file sets `database.settings`. */
  serverSettings?: ServerSettings;
  /** The seconds after which HAProxy closes an idle connection. Absent unless the stack file sets it. */
  idleTimeout?: number;
  /** The MiB that writes must leave free on each disk. Absent unless the stack file sets it. */
  diskReserve?: number;
  database: string;
  user: string;
  /** The additional databases and users. Absent if the stack file defines none. */
  access?: DatabaseAccess;
  /**
   * The addresses at which a starting node looks for its peers. They cover all possible datacenter slots, so adding or
   * removing a datacenter restarts no node.
   */
  possiblePeers: string[];
  /** The database nodes, ordered by datacenter number. The first is the initial writer, unless the nodes elect one. */
  nodes: DatabaseNode[];
  /**
   * The third voter of a two-node database cluster. It stores no data and uses the remaining address of
   * {@link possiblePeers}.
   */
  witness?: DatabaseNode;
  /** The backup destination and schedule. Absent unless the stack file configures backups. */
  backup?: Backup;
}

export interface DatabaseNode {
  id: string;
  hostname: string;
  /** The node's name in the cluster. It must stay the same, because a change restarts the node. */
  name: string;
  /** The number of the node's datacenter. It must stay the same, because a change can restart the node. */
  segment: number;
  address: string;
}

/** Returns the plan's database cluster. A stack with cloud servers always has one. */
export function requireDatabaseCluster({ database }: { database?: DatabaseCluster }): DatabaseCluster {
  if (!database)
    throw new Error("this stack has no database: it uses existing hosts, whose databases ha-cluster does not manage");
  return database;
}

/** Returns the database node that has the given server ID. */
export function getDatabaseNode({ nodes }: DatabaseCluster, id: string): DatabaseNode {
  return nodes.find((node) => node.id === id)!;
}

/** Renders the `NODE=`, `NODES=` and `WITNESS=` address lines for the settings file of a database node or witness. */
export function renderClusterMemberSettings({ nodes, witness }: DatabaseCluster, { address }: DatabaseNode): string {
  return `NODE=${address}\nNODES="${nodes.map((node) => node.address).join(" ")}"${witness ? `\nWITNESS=${witness.address}` : ""}`;
}

/** The path of the settings file on a quorum witness server; see role-witness.sh. */
export const WITNESS_SETTINGS_FILE = "/etc/ha-cluster/witness";
