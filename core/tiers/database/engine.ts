import type { z } from "zod";
import type { KeyEffect } from "../../base/effect";
import type { ConfigFile } from "../../base/file";
import type { Daemon } from "../daemon";
import type { Failover } from "../failover";
import type { DatabaseCluster, DatabaseNode } from "./cluster";
import type { DumpFormat } from "./dump";

/**
 * What databases are. A folder beside this file has all that is known of one: this, the scripts that machines have of it (`node/`, with
 * `engine-NAME.sh`, whose functions role-database.sh calls by its name), and those that come over SSH when they are wanted (`visitors/`).
 */
export interface Engine {
  /** What messages call it. */
  title: string;
  /** How many it takes at a time, unless somebody told it otherwise. */
  connections: number;
  /** Keys of `database` that it alone has, and what changing them does. What is written of them is in {@link DatabaseCluster.settings}. */
  keys: Record<string, EngineKey>;
  /**
   * How the writer is chosen. `sticky`: the load balancers pick the first healthy node, and keep it until it fails. `elected`: the nodes
   * elect it, and only its status check succeeds.
   */
  writer: "sticky" | "elected";
  /** Names of its own databases and users. */
  reserved: RegExp;
  /** What applications are told beside where it is and who they are. */
  variables: Record<string, string>;
  /** Where an account has one password at a time: as whom applications log in with this one, so that two can be good while it is turned over. */
  loginOf?: (user: string, password: string) => string;
  /** Where nodes believe whatever comes from each other's addresses: the users of a node who alone may speak to their ports. */
  trusted?: string[];
  /** On each node. */
  ports: {
    /** Of load balancers, which pass clients on. */
    clients: Opening;
    /** Says 200 over HTTP to `request` as long as the node may be written to, to `reading` as long as it may be read; load balancers ask, and the other nodes. */
    status: Opening & { request: string; reading: string };
    /** Of the other nodes alone. */
    nodes: (Opening & { protocol: "tcp" | "udp" })[];
  };
  /** What a node has beside what every internal server has. `/etc/ha-cluster/NAME` is among them, with lines `NODE=` and `NODES=`. */
  files: (cluster: DatabaseCluster, node: DatabaseNode) => ConfigFile[];
  /** Of those the ones that are the same in every cluster. */
  common: ConfigFile[];
  /** Whether a node restarts for another text of this file. */
  restartsFor: (path: string) => boolean;
  /** Names of its services without `.service`, which start when a push tells them to and not by an update. */
  services: string[];
  daemons: Daemon[];
  failover: (settings: DatabaseCluster["settings"]) => Failover;
  /** Debian packages that are to have the same version on every node. */
  packages: string[];
  /** Regular expressions for packages that nothing updates but `npm run patch`; see apt.conf(5) of unattended-upgrades. */
  held: string[];
  /** Releases of Debian: a node of the one takes the data of nodes of the other. Absent where all stay on theirs. */
  upgrade?: { from: string; to: string; guide: string };
  /** The statement that makes a table replicated. Absent if {@link NodeState.unreplicated} reports such tables instead. */
  replicates?: string;
  /** How nodes of which none may write go on without those that are lost. */
  without: {
    /** On a node: with `look` it says `serves`, `nothing`, or `has CLUSTER NUMBER…`, the more the higher; with the addresses of the lost it goes on. */
    script: string;
    /** What their servers have to be, so that there are never two truths. */
    lost: "off" | "deleted";
    /** A sentence. */
    costs: string;
  };
  witness: Witness;
  dump: DumpFormat;
  /** Script of the machine that gives the first node leave to found the cluster. */
  founding: string;
  /** @param said lines "KEY VALUE" of `visitors/look.sh`; undefined: the node does not answer */
  read: (said: ReadonlyMap<string, string>) => NodeState | undefined;
}

/** What votes with two nodes, on a machine without data. Its functions are in `node/witness-NAME.sh`. */
export interface Witness {
  /** Without `.service`. */
  service: string;
  /** The text of that unit, for another of which it restarts. */
  unit: (cluster: DatabaseCluster, node: DatabaseNode) => string;
  /** Further lines for its scripts. */
  facts: (cluster: DatabaseCluster, node: DatabaseNode) => string;
  /** Those of {@link Engine.trusted} that such a machine has. */
  trusted?: string[];
}

export interface EngineKey extends KeyEffect {
  shape: z.ZodType;
  /** Why it can't be `true` with two datacenters. */
  needsThree?: string;
}

interface Opening {
  port: number;
  /** For whoever reads a firewall's rules. */
  why: string;
}

interface Difference {
  what: string;
  expected: string;
  found: string;
}

/** A table whose rows exist only on the node that wrote them. */
export interface UnreplicatedTable {
  name: string;
  /** Its storage engine. */
  storage: string;
  /** On this node. */
  rows: number;
  fix: string;
}

/** What a node says of itself. */
export interface NodeState {
  /** Why it may not be written to; nothing on one that is synced. */
  lacks: Difference[];
  /** What it serves with and should not; a push mends it. */
  astray: Difference[];
  /** What is worth a warning, and no push mends. */
  outlook?: Difference & { mend: string };
  unreplicated?: UnreplicatedTable[];
  /** Of the cluster whose data it has; absent where it has none. */
  cluster?: string;
  /** How many nodes it writes together with, itself as well. */
  size: number;
}
