import { createHash } from "node:crypto";
import type { z } from "zod";
import type { ConfigFile } from "../../base/file.ts";
import type { Daemon } from "../daemon.ts";
import type { DebianLimit } from "../debianLimit.ts";
import type { DebianUpgrade } from "../debianUpgrade.ts";
import type { FailoverGuarantee } from "../failover.ts";
import type { VendorRepository } from "./vendor.ts";

/**
 * A data service for applications, with one server in each datacenter, reached at the internal VIP. Each store has a
 * subfolder with this definition and its server script `kind-NAME.sh` (see role-store.sh). The schema, servers,
 * firewalls, load balancer configuration, rollout order, `verify`, `patch` and `replace` are all derived from it.
 */
export interface Store<Keys extends z.ZodRawShape = z.ZodRawShape> {
  /** The data store's display name in messages. */
  title: string;
  /** The schemas of the stack file keys under `stores.NAME`, in addition to `flavor`, `bootVolume` and `image`. */
  settingSchemas: Keys;
  /**
   * The index of the block of internal IP addresses for this data store's servers. The index must be unique among
   * stores and never change. See core/plan/addresses.ts.
   */
  addressBlockIndex: 0 | 1 | 2 | 3;
  /** The TCP port on each server and on the internal VIP. */
  port: number;
  /** The TCP ports on which the data store's servers connect to each other. */
  peerPorts: { port: number; why: string }[];
  /** The health check with which load balancers select the one server that receives all clients. */
  healthCheckSteps: TcpCheckStep[];
  /**
   * A one-word command that the writer answers with a line, even before a login. If set, load balancers pass a new
   * client on only when the writer answers it.
   */
  pingCommand?: string;
  /** The seconds after which load balancers mark a hung server down (default 4). Until then its clients cannot move to a new writer. */
  checkTimeoutSeconds?(settings: z.output<z.ZodObject<Keys>>): number;
  /**
   * Which servers pass the load balancers' health check in a healthy data store. With `all`, the first server receives
   * the clients and the others are standbys.
   */
  serversPassingCheck: "writer" | "all";
  /** Whether the data store needs a majority of its servers, and therefore stops when one of two servers is down. */
  needsMajority: boolean;
  /** Whether applications and peers log in with passwords. These are rotated together with the database password. */
  usesPasswords: boolean;
  /** Set if the data store cannot restrict its internal accounts to the addresses of its own servers. */
  loginFilter?: StoreLoginFilter;
  /**
   * Set if a password rotation needs all servers to be up, because a server that misses a step cannot rejoin or blocks
   * the rotation.
   */
  passwordRotationNeedsAllServers?: true;
  /** Set if the data store's servers read their passwords only at startup. */
  restartsOnPasswordChange?: true;
  /** Set if the data store needs a separate user for each password; see {@link deriveUserNameFromPassword}. */
  userPerPassword?: true;
  /** The vendor's package repository. If set, `settingSchemas` must include `buildAptRepositorySchemaFields`. */
  vendorAptRepository?: VendorRepository;
  supportedDebianUpgrade?: DebianUpgrade;
  /** Absent if the store runs on every supported Debian release. */
  debianLimit?: DebianLimit;
  /**
   * Renders additional lines for {@link STORE_SETTINGS_FILE}: settings that the store's scripts apply without a
   * restart.
   */
  renderScriptSettings?(settings: z.output<z.ZodObject<Keys>>): string;
  /**
   * Renders a server's data store configuration files. Changing a file restarts the data store. Only root can read
   * /etc/ha-cluster.
   *
   * @param memberAddresses the addresses of all possible servers, including unused datacenter slots
   */
  renderConfigFiles(
    settings: z.output<z.ZodObject<Keys>>,
    address: string,
    memberAddresses: readonly string[],
  ): ConfigFile[];
  /** Renders the files whose change restarts nothing. The hook NAME_apply_cluster_settings applies them. */
  renderReloadedFiles?(settings: z.output<z.ZodObject<Keys>>, address: string): ConfigFile[];
  daemons: Daemon[];
  /** Set if the first daemon keeps answering its peers while this folder's disk hangs, and so has to be killed. */
  monitoredDataFolder?: string;
  /** Returns the data store's failover guarantees. If absent, `ha-cluster drill` does not test a writer failure. */
  failover?(settings: z.output<z.ZodObject<Keys>>): FailoverGuarantee;
  /**
   * The data store's Debian packages, installed at the first deployment. Only `ha-cluster patch` updates them (except
   * the vendor's package), and `verify` compares their versions.
   */
  packages: string[];
}

/** How the load balancers refuse logins to a data store's internal accounts. */
export interface StoreLoginFilter {
  /** The mode of the data store's HAProxy frontend and backend. */
  mode: "tcp" | "http";
  /** Lines for the data store's HAProxy frontend. */
  rules: string[];
  luaFile?: ConfigFile;
}

/** One step of a health check: a line to send, and regular expressions without spaces that the response must match. If `binary`, both are hex bytes. */
export interface TcpCheckStep {
  send: string;
  expect: string[];
  binary?: true;
}

/** Derives the user name from a password. The scripts of stores with `userPerPassword` must derive the same name. */
export function deriveUserNameFromPassword(password: string): string {
  return `app-${createHash("sha256").update(password).digest("hex").slice(0, 8)}`;
}

/** The path of the KEY=VALUE settings file that a data store's scripts and systemd units read; see role-store.sh. */
export const STORE_SETTINGS_FILE = "/etc/ha-cluster/store";
export const STORE_SECRETS_FILE = "/etc/ha-cluster/secrets/store";
export const STORE_ACCEPTED_PASSWORDS_FILE = "/var/lib/ha-cluster/store-accepted";
