import type { z } from "zod";
import type { ConfigFile } from "../../base/file.ts";
import type { Daemon } from "../daemon.ts";
import type { DebianLimit } from "../debianLimit.ts";
import type { DebianUpgrade } from "../debianUpgrade.ts";
import type { FailoverGuarantee } from "../failover.ts";
import type { DatabaseCluster, DatabaseNode } from "./cluster.ts";
import type { DumpFormat } from "./dump.ts";
import type { ServerSettingRule, ServerSettings } from "./serverSettings.ts";

/**
 * A database engine. Each has a subfolder with this definition, the scripts installed on its servers (`node/`,
 * including `engine-NAME.sh`, whose functions role-database.sh calls), and its on-demand scripts (`on-demand/`).
 */
export interface DatabaseEngine {
  /** The database engine's display name in messages. */
  title: string;
  /** The values of the `'@NAME@'` placeholders in its server scripts. */
  scriptConstants?: Record<string, string | number>;
  /** The number of concurrent connections that applications can open, even on the smallest database server. */
  getConnectionLimit: (settings: ServerSettings) => number;
  /** The seconds for which the load balancers must keep a connection without traffic open. May be `Infinity`. */
  getIdleSeconds: (settings: ServerSettings) => number;
  /** The restrictions on `database.settings`. */
  serverSettingRules: ServerSettingRule[];
  /** The path of the file with `database.settings`. The push decides whether a change to it needs a restart. */
  serverSettingsPath: string;
  /** The keys under `database` that only this engine supports. Their values are in {@link DatabaseCluster.settings}. */
  settingDefinitions: Record<string, EngineSettingDefinition>;
  /**
   * How the node that receives writes is chosen. `sticky`: the load balancers pick the first healthy node, and keep it
   * until it fails. `elected`: the nodes elect it, and only its status check succeeds.
   */
  writerSelection: "sticky" | "elected";
  /** Matches the names of the database engine's system databases and users. */
  reservedNamePattern: RegExp;
  /** Environment variables for applications, in addition to the address and the credentials. */
  appEnvironment: Record<string, string>;
  /** For engines with one password per account: derives a login name from the password, so that two passwords can be valid during a rotation. */
  deriveLoginName?: (user: string, password: string) => string;
  /** The only Unix users that may connect to other database nodes. Set for engines that trust peers by IP address. */
  trustedUsers?: string[];
  /** The ports that each node listens on. */
  ports: {
    /** The port for database client connections, which the load balancers forward. */
    clients: FirewallPort;
    /** The HTTP health check for load balancers and peers. It answers 200 to `request` while the node is writable, and to `reading` while it is readable. */
    status: FirewallPort & {
      request: string;
      reading: string;
      /** A regular expression for answers to `request` that mean "not writable" in spite of status 200. */
      notWriterBody?: string;
    };
    /** The ports for traffic between database nodes, which the firewall opens only to the other nodes. */
    nodes: (FirewallPort & { protocol: "tcp" | "udp" })[];
  };
  /** The engine-specific files of a node. They must include `/etc/ha-cluster/NAME`, with the lines `NODE=` and `NODES=`. */
  renderConfigFiles: (cluster: DatabaseCluster, node: DatabaseNode) => ConfigFile[];
  /** The settings of the command-line clients, for application servers. */
  renderClientFiles?: (cluster: DatabaseCluster) => ConfigFile[];
  /** The subset of {@link renderConfigFiles} that is identical in every cluster. */
  staticConfigFiles: ConfigFile[];
  /** Whether changing the configuration file at `path` restarts the database node. */
  needsRestartForFile: (path: string) => boolean;
  /**
   * The database engine's systemd services, without `.service`. Only a configuration push starts them, never a package
   * update. The first one runs the database.
   */
  services: string[];
  /** A folder on the file system that holds the data. */
  dataFolder: string;
  daemons: Daemon[];
  getFailoverGuarantee: (settings: DatabaseCluster["settings"]) => FailoverGuarantee;
  /** The Debian packages that must have the same version on every node. */
  packages: string[];
  /** Regular expressions for the packages that only `ha-cluster patch` updates, and unattended-upgrades skips. */
  heldPackages: string[];
  supportedDebianUpgrade?: DebianUpgrade;
  /** Returns the key under `database` whose value works only on older Debian releases, if there is one. */
  findDebianLimit?: (
    settings: DatabaseCluster["settings"],
  ) => (DebianLimit & { key: string; hint: string }) | undefined;
  /**
   * The SQL statement that turns on replication for a table. Absent if {@link DatabaseNodeStatus.unreplicated} reports
   * unreplicated tables instead.
   */
  replicateTableSql?: string;
  /** How the surviving nodes resume after losing quorum, without the lost nodes. */
  quorumRecovery: {
    /**
     * The quorum recovery script on a database node. With the argument `look`, the script prints `serves`, `nothing` or
     * `has CLUSTER NUMBER…` (higher means more data). With the lost nodes' addresses as arguments, it resumes service.
     */
    script: string;
    /** The state that the lost servers must be in, to rule out a split brain. */
    lost: "off" | "deleted";
    /** The warning that tells the operator which writes the quorum recovery may lose. */
    dataLossWarning: string;
  };
  tls: {
    /** The type of the certificates' keys. Changing it replaces the CA of every deployed cluster. */
    keyKind: "ed25519" | "ecdsa";
    /** Whether the database restarts to drop the old certificates. A witness always does. */
    restartsOnRotation: boolean;
  };
  /** Where slow queries are in a node's journal. */
  slowQueryLog: {
    unit: string;
    /** For a unit that logs other things too. A message continues in the lines that begin with a tab. */
    filter?: {
      /** A Perl regular expression for the first line of any message of the database server. */
      message: string;
      slowQuery: RegExp;
    };
  };
  witness: WitnessDefinition;
  dumpFormat: DumpFormat;
  /** The server script that permits the first node to bootstrap the cluster. */
  bootstrapScript: string;
  /** Parses the "KEY VALUE" lines of `on-demand/inspect.sh`. Returns undefined if the node does not answer. */
  parseStatus: (facts: ReadonlyMap<string, string>) => DatabaseNodeStatus | undefined;
}

/**
 * Defines the quorum witness: the third voter of a two-node database cluster, which stores no data. Its shell functions
 * are in `node/witness-NAME.sh`.
 */
export interface WitnessDefinition {
  /** The name of the witness's systemd service, without `.service`. */
  service: string;
  /** Renders the witness's systemd unit. Changing the unit restarts the service. */
  renderSystemdUnit: (cluster: DatabaseCluster, node: DatabaseNode) => string;
  /** Renders additional KEY=VALUE lines for the settings file that the witness's scripts read. */
  renderScriptSettings: (cluster: DatabaseCluster, node: DatabaseNode) => string;
  /** The users of {@link DatabaseEngine.trustedUsers} that exist on a witness. */
  trustedUsers?: string[];
}

export interface EngineSettingDefinition {
  schema: z.ZodType;
  /** The reason why this setting cannot be `true` in a cluster with only two datacenters. */
  needsThreeDatacenters?: string;
}

interface FirewallPort {
  port: number;
  /** The description of the firewall rule. */
  why: string;
}

interface StatusMismatch {
  what: string;
  expected: string;
  found: string;
}

/** A table whose rows exist only on the node that wrote them. */
export interface UnreplicatedTable {
  name: string;
  /** The table's storage engine. */
  storage: string;
  /** The table's row count on the reporting database node. */
  rows: number;
  fix: string;
}

/** The status that a database node reports. */
export interface DatabaseNodeStatus {
  /** The reasons why the node is not healthy. Empty if it is synced. */
  problems: StatusMismatch[];
  /** Configuration drift that pushing the configuration again repairs. */
  drift: StatusMismatch[];
  /** A problem on the database node that pushing the configuration again does not repair. */
  warning?: StatusMismatch & { hint: string };
  /** The change of a setting that waits for the operator to restart the node. */
  pendingRestart?: string;
  unreplicated?: UnreplicatedTable[];
  /** The tables that can stall replication because they have no primary key, each with the SQL that adds one. */
  tablesWithoutPrimaryKey?: { name: string; fix: string }[];
  /** A checksum of each table's definition, by table name, if every node runs schema changes itself. */
  tableChecksums?: Map<string, string>;
  /** The ID of the database cluster whose data the node holds. Absent if the node has no data. */
  cluster?: string;
  /** The number of data nodes in the database cluster, including the reporting node. */
  dataNodeCount: number;
}
