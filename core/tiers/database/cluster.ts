import type { Backup } from "../backup/backup";
import type { DatabaseAccess } from "./users/users";

export interface DatabaseCluster {
  /** The engine's name, which is also the name of its subfolder. */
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
  /** The engine-specific keys that the stack file sets. */
  settings: Record<string, unknown>;
  database: string;
  user: string;
  /** Absent if the stack file defines no additional database or user. */
  access?: DatabaseAccess;
  /**
   * The addresses at which a starting node looks for its peers. They cover all possible datacenter slots, so adding or
   * removing a datacenter restarts no node.
   */
  possiblePeers: string[];
  /** Ordered by datacenter slot. The first is the initial writer, unless the engine elects one. */
  nodes: DatabaseNode[];
  /** The quorum member of a two-node cluster. It uses the remaining address of {@link possiblePeers}. */
  witness?: DatabaseNode;
  /** Absent unless the stack file configures backups. */
  backup?: Backup;
}

export interface DatabaseNode {
  id: string;
  hostname: string;
  /** The node's name in the cluster. It must stay the same, because a change restarts the node. */
  name: string;
  /** The number of its datacenter, which must also stay the same. */
  segment: number;
  address: string;
}

/** Returns the plan's database cluster. A stack with cloud servers always has one. */
export function databaseOf({ database }: { database?: DatabaseCluster }): DatabaseCluster {
  if (!database)
    throw new Error("this stack has no database: it uses existing hosts, whose databases ha-cluster does not manage");
  return database;
}

/** @param id the server's id */
export function databaseNodeOf({ nodes }: DatabaseCluster, id: string): DatabaseNode {
  return nodes.find((node) => node.id === id)!;
}

/** Renders the membership lines of the engine's settings file and of {@link WITNESS_SETTINGS_FILE}. */
export function renderMembers({ nodes, witness }: DatabaseCluster, { address }: DatabaseNode): string {
  return `NODE=${address}\nNODES="${nodes.map((node) => node.address).join(" ")}"${witness ? `\nWITNESS=${witness.address}` : ""}`;
}

/** The witness's counterpart of the engine's settings file; see role-witness.sh. */
export const WITNESS_SETTINGS_FILE = "/etc/ha-cluster/witness";
