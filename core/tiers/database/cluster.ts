import type { Backup } from "../backup/backup";
import type { Access } from "./users/users";

export interface DatabaseCluster {
  /** A folder beside this file. */
  engine: string;
  /** Its own name, the same on every node. */
  name: string;
  /** Where the application finds it: the internal VIP. */
  address: string;
  port: number;
  /** For those who only read; absent where the stack file asks for none. */
  readPort?: number;
  /** Port of the service that says whether a node is synced. */
  statusPort: number;
  /** The engine's own keys, as far as the stack file has them. */
  settings: Record<string, unknown>;
  database: string;
  user: string;
  /** Absent where the stack file names no other database, and no user. */
  access?: Access;
  /**
   * Where a node that starts looks for the others: the places of all datacenters that there can be, so that one that comes
   * or goes changes nothing for which nodes would restart.
   */
  places: string[];
  /** By the slots of their datacenters; the first is the initial writer, unless they elect one. */
  nodes: DatabaseNode[];
  /** Votes in the third of the {@link places}, where there are two nodes. */
  witness?: DatabaseNode;
  /** Absent where the stack file asks for none. */
  backup?: Backup;
}

export interface DatabaseNode {
  id: string;
  hostname: string;
  /** Its name in the cluster, for life: for another one it restarts. */
  name: string;
  /** Number of its datacenter, for life as well. */
  segment: number;
  address: string;
}

/** A stack whose machines are made always has one. */
export function databaseOf({ database }: { database?: DatabaseCluster }): DatabaseCluster {
  if (!database) throw new Error("this stack has no database: its machines exist, and somebody else runs them");
  return database;
}

/** @param id of its server */
export function nodeOf({ nodes }: DatabaseCluster, id: string): DatabaseNode {
  return nodes.find((node) => node.id === id)!;
}

/** Lines of the file that each engine has of its own, and of {@link WITNESS_FACTS}. */
export function renderMembers({ nodes, witness }: DatabaseCluster, { address }: DatabaseNode): string {
  return `NODE=${address}\nNODES="${nodes.map((node) => node.address).join(" ")}"${witness ? `\nWITNESS=${witness.address}` : ""}`;
}

/** What a witness has in the place of its engine's own file; see node/role-witness.sh. */
export const WITNESS_FACTS = "/etc/ha-cluster/witness";
