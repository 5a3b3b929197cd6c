import type { ExistingBalancer, ExistingHost } from "../hosts/hosts.ts";
import type { RequestCapacity } from "../tiers/app/capacity.ts";
import type { Backup, BackupSecrets } from "../tiers/backup/backup.ts";
import type { BackendOptions } from "../tiers/balancer/schema/haproxy.ts";
import type { ServerSettings } from "../tiers/database/serverSettings.ts";
import type { DatabaseAccess } from "../tiers/database/users/users.ts";
import type { MonitoringSpec } from "../tiers/monitoring/monitoring.ts";
import type { AlertReceivers } from "../tiers/monitoring/schema.ts";
import type { StorageSpec } from "../tiers/storage/storage.ts";
import type { ResolvedServers } from "../base/serverFields.ts";
import type { StackFile } from "./schema/stackFile.ts";

/*
 * Every key of the stack file is part of the spec, with the type and the description from its schema. This file lists
 * only what build.ts computes, reshapes or leaves out.
 */

/** The keys of one entry in a map of the stack file. */
export type EntryOf<Key extends keyof StackFile> = NonNullable<StackFile[Key]>[keyof NonNullable<StackFile[Key]>];

/** Replaces or adds some properties. */
type Override<Keys, Computed> = Omit<Keys, keyof Computed> & Computed;

/**
 * A validated stack configuration, with all defaults filled in and all addresses in canonical form. Maps have become
 * lists, which are sorted by name unless stated otherwise.
 */
export type Spec = Override<
  Omit<StackFile, "rootSecret" | "formerRootSecret">,
  {
    customer: string;
    clusterName: string;
    machines: Machines;
    /** Set if the load balancers run the operator's own files. The IPv4 networks and `vrrp` are then unused. */
    ownConfig?: Omit<NonNullable<StackFile["ownConfig"]>, "secrets">;
    /** The datacenters that serve clients, sorted by slot: three, or two with a `witness` or a `quorumRisk`. */
    datacenters: Datacenter[];
    /** A third datacenter that counts towards quorum but serves no clients. */
    witness?: Datacenter;
    external: ExternalNetworkSpec;
    internal: StackFile["internal"] & { builtAs: string };
    /** The primary VIP comes first. */
    vips: Vip[];
    services: Service[];
    /** The operator's certificates. Their private keys are in {@link Secrets}. */
    certificates: Certificate[];
    /** The certificates that the load balancers order themselves. Absent if there are none. */
    acmeCertificates?: AcmeCertificate[];
    loadBalancers: ResolvedServers<StackFile["loadBalancers"]>;
    appServers: AppServers[];
    database: Database;
    backup?: Backup;
    stores: StoreSpec[];
    storage?: StorageSpec;
    /** The operator's NFS export, as HOST:/PATH. Set instead of `storage`. */
    nfsExport?: string;
    vrrp: Vrrp;
    ssh: Override<StackFile["ssh"], { authorizedKeys: AuthorizedKey[] }>;
    monitoring: MonitoringSpec;
    mayDestroy: boolean;
  }
>;

export type SecretVersions = StackFile["secretVersions"];

export const INITIAL_SECRET_VERSIONS: SecretVersions = { databasePassword: 1, vrrpPassword: 1, sshKey: 1, hostKeys: 1 };

/** The source of the servers; see core/base/machineSources.ts. */
export type Machines = ({ source: "openstack" } & Layout) | DedicatedHosts | ExistingMachines;

export type Layout = Pick<StackFile["machines"], "compact">;

export interface DedicatedHosts extends Layout {
  source: "dedicated";
  /** The fingerprint of the SSH host key with which each host was installed, by server ID. */
  hostKeys: Partial<Record<string, string>>;
}

export interface ExistingMachines extends Omit<StackFile["machines"], "hostKeys" | "privateKey" | "loadBalancers"> {
  source: "existing";
  /** The existing load balancer hosts, sorted by datacenter name. */
  hosts: ExistingBalancer[];
}

/** An operator's public SSH key for logging in as `ssh.user`. */
export interface AuthorizedKey {
  name: string;
  /** The key type and base64 data, without a comment. */
  key: string;
}

/** Neutron's default limit of allowed address pairs per port (`max_allowed_address_pair`). */
export const DEFAULT_MAX_ADDRESS_PAIRS = 10;

/**
 * The number of application servers per datacenter that fit in one slot (a block of IP addresses). A compact cluster
 * has many small groups.
 */
export function countServersPerAddressSlot(isCompact: boolean): number {
  return isCompact ? 1 : 10;
}

/**
 * The internal port on which an application server offers its current release to the rest of its group. Also set in
 * core/tiers/app/server/take-release.sh.
 */
export const RELEASE_TRANSFER_PORT = 9201;

export interface Datacenter extends Omit<EntryOf<"datacenters">, "witness"> {
  name: string;
  availabilityZone: string;
  slot: number;
}

interface ExternalNetworkSpec extends Omit<StackFile["external"], "routed"> {
  /** Set if `ipv4` and `ipv6` describe the cluster's own front network, behind a router. */
  routed?: { subnetPool?: string; floatingIps: FloatingIps };
  ipv6?: Omit<NonNullable<StackFile["external"]["ipv6"]>, "subnetPool">;
  /** The MAC addresses of the deployed load balancers' external ports, by server ID. Set only with `ipv6.slaac`. */
  macAddresses?: Record<string, string>;
  /** The number of allowed address pairs that Neutron is known to accept, if that is more than {@link DEFAULT_MAX_ADDRESS_PAIRS}. */
  maxAddressPairs?: number;
}

/** The floating IPs that have been allocated, by the front network address to which each forwards. */
export type FloatingIps = Readonly<Record<string, string>>;

/** The deployed front network of a cluster with `external.routed`. */
export interface DeployedFrontNetwork {
  cidr?: string;
  ipv6Prefix?: string;
  floatingIps?: FloatingIps;
}

export interface Vip extends Omit<EntryOf<"vips">, "slot"> {
  name: string;
  primary: boolean;
  advertised: boolean;
}

/** The keys of a service that depend on its protocol, or that become its {@link BackendOptions}. */
type ReshapedServiceKey =
  "tcp" | "sni" | "http" | "https" | "certificate" | "healthCheck" | "basicAuth" | "stats" | keyof BackendOptions;

interface ServiceBase extends Omit<EntryOf<"services">, ReshapedServiceKey> {
  name: string;
  vips: string[];
  servers: string;
  timeouts: NonNullable<EntryOf<"services">["timeouts"]>;
  /** A health check that replaces the default one. */
  tcpCheck?: TcpHealthCheck | "none";
  options?: BackendOptions;
}

type HealthCheckKeys = Extract<EntryOf<"services">["healthCheck"], object>;

/** A health check that connects, and optionally sends and expects text. */
export type TcpHealthCheck = Omit<HealthCheckKeys, "path" | "host" | "status">;

/** An HTTP health check. The defaults of its timers are in core/tiers/balancer/plan/timers.ts. */
export type HealthCheck = Omit<HealthCheckKeys, "send" | "expect">;

/** A service with plain HTTP, HTTPS terminated at the load balancer, or both. */
export interface HttpService extends ServiceBase {
  kind: "http";
  http?: number;
  https?: { port: number; certificate: string };
  /** In lowercase. If empty, the service matches any host that no other service does. */
  hosts: string[];
  /** Without trailing slashes. If empty, the service matches any path that no other service does. */
  paths: string[];
  healthCheck: HealthCheck;
  underscoresInHeaders: boolean;
  trustedProxies: string[];
}

export interface TcpService extends ServiceBase {
  kind: "tcp";
  port: number;
  /** The TLS server names to match, in the format of {@link HttpService.hosts}. */
  sni?: string[];
}

export type Service = HttpService | TcpService;

export type AcmeCertificate = NonNullable<EntryOf<"certificates">["acme"]> & { name: string };

export interface Certificate {
  name: string;
  /** PEM: the certificate, then its chain. */
  certificate: string;
}

export type AppServers = Override<
  ResolvedServers<Omit<EntryOf<"appServers">, "processes" | "threads" | "perDatacenter">>,
  {
    name: string;
    serversNamed: string;
    /** How many concurrent requests each server handles. Unused if ha-cluster does not deploy the application. */
    capacity: RequestCapacity;
    /** The number of servers to create, by datacenter. Existing servers are listed in `addresses` or `hosts`. */
    count: Record<string, number>;
    slots: number[];
    workers: [name: string, command: string][];
    /** The names of the workers that run on one elected server. Absent if there are none. */
    singletonWorkers?: string[];
    environment: [name: string, value: string][];
    /** The names of the secret environment variables. Their values are in {@link Secrets}. */
    secrets: string[];
    addresses: string[];
    hosts: ExistingHost[];
  }
>;

export interface StoreSpec extends ResolvedServers<NonNullable<EntryOf<"stores">>> {
  /** The kind of data store: a key of `STORES`. Its module defines the valid `settings`. */
  name: string;
  settings: Record<string, unknown>;
}

export interface Database extends ResolvedServers<Omit<StackFile["database"], "settings" | "databases" | "users">> {
  port: number;
  /** The options of the database server, from `database.settings`. */
  serverSettings?: ServerSettings;
  access?: DatabaseAccess;
  /** The stack file's keys that are specific to the database engine. */
  settings: Record<string, unknown>;
}

export interface Vrrp extends Omit<StackFile["vrrp"], "firstRouterId" | "password"> {
  advertInterval: number;
  version: 2 | 3;
  transport: "unicast" | "multicast";
  routerIds: Required<StackFile["vrrp"]["routerIds"]>;
}

/** Values that must never be printed. They are separate from {@link Spec} so that a plan is safe to share. */
export interface Secrets {
  /** The stack's `rootSecret` (at least 32 characters), from which the cluster's keys and passwords are derived. */
  root: string;
  /** The previous value of the stack's `rootSecret`, while that secret is being rotated. */
  formerRoot?: string;
  /** PEM private keys by certificate name. */
  certificateKeys: Record<string, string>;
  /** The applications' secret environment variables, by group and name. Undefined if there are none. */
  environments?: Record<string, Record<string, string>>;
  /** The SSH key for existing hosts. Undefined if the servers are created in OpenStack. */
  sshPrivateKey?: string;
  /** The VRRPv2 password, at most 8 characters. Undefined if it is derived from the root secret. */
  vrrpPassword?: string;
  backup?: BackupSecrets;
  alerts?: AlertReceivers;
  /** The values of the `<secret:NAME>` placeholders in the operator's own files, by name. */
  ownConfig?: Record<string, string>;
  /** The passwords of `database.users`, by user name. Undefined if there are no users. */
  userPasswords?: Record<string, string>;
  /** The passwords for HTTP basic authentication, by the stack key that lists the users and then by user name. */
  httpUsers?: Record<string, Record<string, string>>;
}
