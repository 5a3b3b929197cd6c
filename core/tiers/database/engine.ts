import type { z } from "zod";
import type { KeyEffect } from "../../base/effect";
import type { ConfigFile } from "../../base/file";
import type { Daemon } from "../daemon";
import type { FailoverGuarantee } from "../failover";
import type { DatabaseCluster, DatabaseNode } from "./cluster";
import type { DumpFormat } from "./dump";

/**
 * A database engine. Each has a subfolder with this definition, the scripts installed on its servers (`node/`,
 * including `engine-NAME.sh`, whose functions role-database.sh calls), and its on-demand scripts (`on-demand/`).
 */
export interface Engine {
  /** The name used in messages. */
  title: string;
  /** The default limit of concurrent connections. */
  connections: number;
  /** The engine-specific keys of `database` and their effects. Their values are in {@link DatabaseCluster.settings}. */
  keys: Record<string, EngineKey>;
  /**
   * How the writer is chosen. `sticky`: the load balancers pick the first healthy node, and keep it until it fails. `elected`: the nodes
   * elect it, and only its status check succeeds.
   */
  writer: "sticky" | "elected";
  /** Matches the names of its system databases and users. */
  reserved: RegExp;
  /** Environment variables for applications, in addition to the address and the credentials. */
  variables: Record<string, string>;
  /** For engines with one password per account: derives a login name from the password, so that two passwords can be valid during a rotation. */
  loginOf?: (user: string, password: string) => string;
  /** For engines that trust their peers by address: the only local users who may connect to the peers' ports. */
  trustedUsers?: string[];
  /** The ports that each node listens on. */
  ports: {
    /** For client connections, which the load balancers forward. */
    clients: FirewallPort;
    /** The HTTP health check for load balancers and peers. It answers 200 to `request` while the node is writable, and to `reading` while it is readable. */
    status: FirewallPort & { request: string; reading: string };
    /** Open only to the other nodes. */
    nodes: (FirewallPort & { protocol: "tcp" | "udp" })[];
  };
  /** The engine-specific files of a node. They must include `/etc/ha-cluster/NAME`, with the lines `NODE=` and `NODES=`. */
  files: (cluster: DatabaseCluster, node: DatabaseNode) => ConfigFile[];
  /** The subset of {@link files} that is identical in every cluster. */
  commonFiles: ConfigFile[];
  /** Whether a change of this file restarts the node. */
  restartsFor: (path: string) => boolean;
  /** Its services, without `.service`. They are started by a push, never by a package update. */
  services: string[];
  daemons: Daemon[];
  failover: (settings: DatabaseCluster["settings"]) => FailoverGuarantee;
  /** The Debian packages that must have the same version on every node. */
  packages: string[];
  /** Regular expressions for the packages that only `ha-cluster patch` updates, and unattended-upgrades skips. */
  heldPackages: string[];
  /** The supported upgrade between Debian releases: a node on `to` can join nodes on `from`. Absent if there is none. */
  upgrade?: { from: string; to: string; guide: string };
  /** The statement that makes a table replicated. Absent if {@link DatabaseNodeStatus.unreplicated} reports such tables instead. */
  replicates?: string;
  /** How the surviving nodes resume after losing quorum, without the lost nodes. */
  quorumRecovery: {
    /** Runs on a node. With `look` it prints `serves`, `nothing` or `has CLUSTER NUMBER…` (higher means more data). With the lost nodes' addresses it resumes service. */
    script: string;
    /** The state that the lost servers must be in, to rule out a split brain. */
    lost: "off" | "deleted";
    /** A sentence that describes the possible data loss. */
    dataLossWarning: string;
  };
  witness: WitnessDefinition;
  dump: DumpFormat;
  /** The server script that permits the first node to bootstrap the cluster. */
  bootstrapScript: string;
  /** Parses the "KEY VALUE" lines of `on-demand/inspect.sh`. Returns undefined if the node does not answer. */
  parseStatus: (facts: ReadonlyMap<string, string>) => DatabaseNodeStatus | undefined;
}

/** The quorum member of a two-node cluster, on a server without data. Its shell functions are in `node/witness-NAME.sh`. */
export interface WitnessDefinition {
  /** The service's name, without `.service`. */
  service: string;
  /** Renders the service's unit. A change restarts the service. */
  unit: (cluster: DatabaseCluster, node: DatabaseNode) => string;
  /** Additional settings lines for its scripts. */
  facts: (cluster: DatabaseCluster, node: DatabaseNode) => string;
  /** The users of {@link Engine.trustedUsers} that exist on a witness. */
  trustedUsers?: string[];
}

export interface EngineKey extends KeyEffect {
  schema: z.ZodType;
  /** The reason why the key cannot be `true` with two datacenters. */
  needsThreeDatacenters?: string;
}

interface FirewallPort {
  port: number;
  /** The description of the firewall rule. */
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

/** The status that a database node reports. */
export interface DatabaseNodeStatus {
  /** The reasons why the node is not healthy. Empty if it is synced. */
  problems: Difference[];
  /** Configuration drift that a push repairs. */
  drift: Difference[];
  /** A warning about something that a push does not repair. */
  warning?: Difference & { hint: string };
  unreplicated?: UnreplicatedTable[];
  /** The id of the cluster whose data it holds. Absent if it has no data. */
  cluster?: string;
  /** The number of data nodes in its cluster, including itself. */
  size: number;
}
