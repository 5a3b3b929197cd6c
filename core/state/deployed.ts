import type { BootVolume } from "../base/bootVolume.ts";
import type { ServedSite } from "../tiers/balancer/plan/servedSite.ts";
import type { GuestSize, Role } from "../plan/servers.ts";
import type { RecordedReleases } from "../tiers/app/release.ts";
import type { DeployedFrontNetwork, SecretVersions } from "../config/spec.ts";
import type { SecretVersion } from "../plan/versions.ts";
import type { ServerConfig } from "./ServerFiles.ts";
import type { CommandFacts } from "./commandText.ts";
import type { DeployedInventory, RunAuthor } from "./inventory.ts";

/** The deployed state of a stack, parsed from the Pulumi state. */
export interface Deployed extends DeployedInventory {
  /** The URNs of the cluster's top-level components, by type. */
  componentUrns: Partial<Record<string, string>>;
  /** The Nova servers or dedicated hosts in the Pulumi state, sorted by ID. */
  servers: DeployedServer[];
  /**
   * IDs of the servers that have Neutron ports but no Nova instance, because the instance was deleted or could not be
   * created.
   */
  serversWithoutInstance: string[];
  serverResources: ServerResource[];
  /** All of the cluster's resources. */
  resources: DeployedResource[];
  /** The customer name in the names of networks and servers. Absent until the internal network exists. */
  customer?: string;
  /** The cluster name in the names of the server groups. */
  clusterName?: string;
  /** The sizes of the storage volumes in GiB, by server ID. Absent if the stack has no volumes. */
  volumeSizes?: Record<string, number>;
  /** Nova IDs of the server groups. */
  serverGroups: Partial<Record<Role, string>>;
  /** The CIDR of the internal network's first subnet, which stays the same when the network is enlarged. */
  internalCidr?: string;
  /** The highest number of allowed address pairs on any external Neutron port. */
  maxAllowedAddressPairs: number;
  /** The MAC addresses of the load balancers' external ports, by server ID. */
  macAddresses?: Record<string, string>;
  /** Neutron ID of the provider network to which the load balancers or the router are attached. */
  externalNetwork?: string;
  routed?: DeployedFrontNetwork;
  /** Names of the ports that reserve the VIPs in Neutron; see {@link vipPortName}. */
  vipReservationPortNames: string[];
  /**
   * The SSH user in the stack outputs. A failed `up` also updates the outputs, so use this value only for servers with
   * no recorded user.
   */
  sshUser?: string;
  /** The reason for the last run of each one-time step that belongs to no server. */
  labels: Partial<Record<(typeof CLUSTER_STEPS)[number], string>>;
  /**
   * The program's SSH public key, recorded at the start of the last run. For earlier ha-cluster versions, it is read from the Nova
   * key pair.
   */
  publicKey?: string;
  /** Whether a database was ever configured, even if its server no longer exists. */
  isBootstrapped: boolean;
  /**
   * Sorted server name prefixes of the application groups that were ever configured, even if their servers no longer
   * exist.
   */
  bootstrappedGroups: string[];
  /** The configuration that each server last received in full, by server ID. */
  configs: Record<string, ServerConfig>;
  /** The temporary configuration of the servers that are halfway through a two-step rollout, by server ID. */
  temporaryConfigs: Record<string, ServerConfig>;
  /** The last run of each step, by server ID. `relaxed-checks` pushes transitional backends to a load balancer. */
  steps: Record<PushStep | "release" | "relaxed-checks", Record<string, DeployedStep>>;
  /** Names of the cloud resources that an interrupted run was creating. They may or may not exist. */
  pendingCreates: string[];
  rollout: LastRollout;
  /** Whether a run has completed, and nothing stops `pulumi destroy`. */
  isUnprotected: boolean;
  /** The application release that the last `pulumi up` deployed or tried to deploy, by application group. */
  releases: RecordedReleases;
  /** The release that was last uploaded to each application server, by server ID. */
  uploadedReleases: Record<string, string>;
}

export type PortName = "external" | "internal";

export interface DeployedResource {
  urn: string;
  type: string;
  /** The ID of the server that the resource is a part of. */
  server?: string;
  /** The URNs of the resources that it waited for when it was last registered. */
  dependencies: string[];
}

/** A server's Nova instance, or one of its Neutron ports, or its data volume. */
export interface ServerResource {
  kind: "server" | "port" | "volume";
  /** The Pulumi type and name. */
  type: string;
  name: string;
  urn: string;
  /** The ID in the cloud. */
  id: string;
  /** The server's ID in the plan. */
  server: string;
  isTainted: boolean;
  /** The Cinder zone and type of a volume. */
  zone?: string;
  volumeType?: string;
}

/** A Nova server, a dedicated host or a guest, as recorded in the state. Only the first has an image. */
export interface DeployedServer {
  id: string;
  role: Role;
  /** The Nova server ID, or the fingerprint of the host key with which a dedicated host was installed. */
  machine: string;
  hostname: string;
  zone: string;
  /** Empty if the provider has read the server after its flavor was deleted. */
  flavor: string;
  /** The image name. `imageId` is its Glance ID. */
  image: string;
  imageId: string;
  /** The Cinder volume that the server boots from. Absent if the server boots from its flavor's disk. */
  bootVolume?: BootVolume;
  guest?: GuestRecord;
  /** The path of the disk that a dedicated host has for the shared storage. */
  disk?: string;
  /**
   * The fixed IP addresses of each Neutron port, in Neutron's order. For a deleted port, the addresses come from the
   * server's last configuration.
   */
  addresses: Partial<Record<PortName, string[]>>;
  /** The address for SSH connections to a load balancer. Absent if its external Neutron port was deleted. */
  sshAddress?: string;
  /** Neutron ID of a load balancer's external port. */
  externalPort?: string;
  /** The server's Neutron ports that are missing from the Pulumi state and will be recreated. */
  lostPorts: PortName[];
  /** Whether the server has been fully configured at least once. If so, it may serve traffic and hold data. */
  pushed: boolean;
  /**
   * Whether the server was imported from OpenStack into the state. Such a server may hold data even though the state
   * records no configuration for it.
   */
  adopted?: true;
  /**
   * Fingerprint of the temporary host key in the user data. Absent if an older ha-cluster version put the permanent key
   * there.
   */
  firstHostKey?: string;
  /** Set if the state records no login to this instance with its permanent host key. */
  isHostKeyUnconfirmed?: true;
  /** Whether the server's installed scripts can drain it before it is stopped or deleted. */
  supportsDecommission: boolean;
  /**
   * The SSH user and key versions, encoded as in login.ts. Absent if the server was last configured by an ha-cluster
   * version that did not record them.
   */
  user?: string;
  /** The reason for the last run of each one-time step, such as "port 8080 to 9090". */
  labels: Partial<Record<OneTimeServerStep, string>>;
  /** Whether the server was taken out of service for removal, and has not returned to service since. */
  isDecommissioned: boolean;
  /**
   * Whether removing a dedicated host releases it, or the operator has confirmed that it is wiped or disconnected.
   * Absent if it never received a file.
   */
  release?: "due" | "skipped";
  /** The error from Nova or the Pulumi provider, if the last operation on the server failed. */
  failed?: string;
}

/**
 * The stack's last `pulumi up`. Pulumi's own records are not enough: a push that lost its connection counts as failed
 * even if the server applied the files, and the next run discards most pending operations of a killed run.
 */
export interface LastRollout {
  /** The sequence number of the `pulumi up`, starting at 1. It is 0 for ha-cluster versions that kept no record. */
  number: number;
  /** Whether the last `pulumi up` ran to completion. */
  isComplete: boolean;
  /** IDs of the servers that match the state even if the run failed: it left them alone, or finished their push. */
  settled?: string[];
  /**
   * The configuration files that an interrupted run may have left on each server, instead of those in the state, by
   * server ID. Empty for new servers.
   */
  possibleBundles: Record<string, string[]>;
  /** Who started the last `pulumi up`. Older ha-cluster versions did not record this. */
  by?: RunAuthor;
  /** The text stored in OpenStack to record the run's number and author; see program/cloud/runNotes.ts. */
  note?: string;
  /** The versions of the derived passwords and SSH keys that servers may have; see core/diff/secretVersions.ts. */
  versions?: ActiveSecretVersions;
  /** Digests of the certificates that the load balancers may serve. Older ha-cluster versions did not record them. */
  certificates?: string[];
  /** What the load balancers may be serving. Releases up to 0.2.0 did not record it. */
  served?: ServedSite[];
  /** Fingerprints of the secrets in the stack file. Older ha-cluster versions did not record them. */
  secrets?: SecretFingerprints;
  /** A fingerprint of the secret files that the run planned for each server. Releases up to 0.3.0 recorded none. */
  secretFiles?: Record<string, string>;
  /** The permissions that completed runs have used up. Releases up to 0.3.0 did not record them. */
  expiredPermissions?: Permissions;
}

/** The stack file's permissions that last for one change; see core/diff/permissions.ts. */
export interface Permissions {
  mayReplace: readonly string[];
  mayDestroy: boolean;
}

/**
 * Fingerprints of the secrets in the stack file, from which the next `pulumi up` detects changed secrets. The state
 * stores the secrets themselves only in encrypted form, and the fingerprints reveal nothing about them; see
 * {@link DerivedSecrets.fingerprints}.
 */
export interface SecretFingerprints {
  /** The fingerprint of the stack's `rootSecret`, which is the key for all other fingerprints. */
  root: string;
  /** The fingerprint of `vrrp.password`. Absent if the stack file does not set that key. */
  vrrpPassword?: string;
  /** Fingerprints of the backup secrets, by stack file key. Absent if backups are not configured. */
  backup?: Record<string, string>;
  /** Fingerprints of the passwords of `database.users`, by user name. Absent if there are no users. */
  users?: Record<string, string>;
  /** One fingerprint of all users and passwords for HTTP basic authentication. Absent if there are none. */
  httpUsers?: string;
  /** Fingerprints of the `basicAuth` passwords, by service and user. Releases up to 0.2.0 did not record them. */
  logins?: Record<string, Record<string, string>>;
  /** One fingerprint of all of `monitoring.alerts`. */
  alerts?: string;
  /** Fingerprints of the applications' secret environment variables, by application group and variable name. */
  environments: Record<string, Record<string, string>>;
}

/**
 * For each kind of secret, the versions that any server may have, with the configured version last. Each run records
 * them before it changes anything, because the servers cannot be queried and the secrets in the state are encrypted.
 */
export type ActiveSecretVersions = Record<keyof SecretVersions, SecretVersion[]>;

/**
 * The two steps of a database password rotation: accept both passwords, then only the new one. The values are also the
 * names of the Pulumi Commands.
 */
export type PasswordRotationStep = "database-passwords" | "database-password";

export const CLUSTER_STEPS = ["ports-pause", "database-passwords", "database-password", "database-accounts"] as const;

/**
 * The steps of a push, in order. Each is a Command named `<server ID>-<step>`. `adoption` prepares a
 * dedicated or existing host, and does not run on cloud servers.
 */
export const PUSH_STEPS = ["scripts", "adoption", "secrets", "config"] as const;

export type PushStep = (typeof PUSH_STEPS)[number];

/**
 * The steps that run on a server only when they are due: installing a new server's packages, adding and removing SSH
 * keys and host keys, accepting and revoking passwords, installing a temporary configuration (`between`), and leaving
 * service (`farewell`).
 */
export const ONE_TIME_SERVER_STEPS = [
  "packages",
  "login",
  "old-key",
  "host-key",
  "old-host-key",
  "passwords",
  "password",
  "between",
  "farewell",
] as const;

export type OneTimeServerStep = (typeof ONE_TIME_SERVER_STEPS)[number];

/** The last run of a remote Command. */
export interface DeployedStep extends CommandFacts {
  /** The machine that it ran on: a Nova ID, or the host key of an existing host. */
  machine?: string;
}

/** The inputs of the component that records a guest, once its host has created or changed it. */
export interface GuestRecord extends Pick<DeployedServer, "hostname" | "addresses" | "user"> {
  /** The ID of its host. */
  host: string;
  /** The number of the `pulumi up` that created the guest. */
  installation: number;
  /** The installation that `ha-cluster replace` has deleted for this one. */
  replaces?: number;
  size: GuestSize;
}
