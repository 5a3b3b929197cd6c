import type { BootVolume } from "../base/bootVolume.ts";
import type { RequestCapacity } from "../tiers/app/capacity.ts";
import type { Backup, BackupSecrets } from "../tiers/backup/backup.ts";
import type { ExistingBalancer, ExistingHost } from "../hosts/hosts.ts";
import type { ServerSettings } from "../tiers/database/serverSettings.ts";
import type { DatabaseAccess } from "../tiers/database/users/users.ts";
import type { StorageSpec } from "../tiers/storage/storage.ts";
import type { BackendOptions, HaproxySettings } from "../tiers/balancer/schema/haproxy.ts";
import type { AppOptions } from "../tiers/app/options.ts";
import type { MonitoringSpec } from "../tiers/monitoring/monitoring.ts";
import type { AlertReceivers } from "../tiers/monitoring/receivers.ts";

/** A validated stack configuration, with all defaults filled in and all addresses in canonical form. */
export interface Spec {
  /** The prefix of server and network names in the cloud. Defaults to the stack's name at its first deployment. */
  customer: string;
  /**
   * Names the resources that cannot be renamed: server groups and the database cluster. Cannot be changed after
   * creation.
   */
  clusterName: string;
  machines: Machines;
  /** Set if the load balancers run the operator's own files. The IPv4 networks and `vrrp` are then unused. */
  ownConfig?: { folder: string; ipv6Ports?: number[] };
  /**
   * The datacenters that serve clients, sorted by slot number: three, or two with a {@link witness} or an accepted
   * {@link quorumRisk}.
   */
  datacenters: Datacenter[];
  /** A third datacenter that counts towards quorum but serves no clients. */
  witness?: Datacenter;
  /** Who accepted, and when, the risk that two datacenters lose quorum if one fails. */
  quorumRisk?: { acceptedBy: string; on: string };
  external: ExternalNetworkSpec;
  internal: InternalNetworkSpec;
  /** The primary VIP first, then the others sorted by name. */
  vips: Vip[];
  /** The load-balanced services, sorted by name. */
  services: Service[];
  clients: ClientLimits;
  haproxy: HaproxySettings;
  /** The TLS certificates, sorted by name. Their private keys are in {@link Secrets}. */
  certificates: Certificate[];
  /** The certificates that the load balancers order themselves, sorted by name. Absent if there are none. */
  acmeCertificates?: AcmeCertificate[];
  loadBalancers: {
    flavor: PerDatacenter<string>;
    image: string;
    bootVolume?: BootVolume;
    /**
     * Pinned Debian package versions. Without a pin, an installed package is kept and a missing one gets the current
     * version.
     */
    packages: { haproxy?: string; keepalived?: string };
  };
  /** The groups of application servers, sorted by name. */
  appServers: AppServers[];
  database: Database;
  backup?: Backup;
  /** The data stores that run in addition to the database, sorted by name. */
  stores: StoreSpec[];
  storage?: StorageSpec;
  /** The operator's NFS export, as HOST:/PATH. Set instead of {@link storage}. */
  nfsExport?: string;
  vrrp: Vrrp;
  ssh: { user: string; allowedFrom: string[]; authorizedKeys: AuthorizedKey[] };
  monitoring: MonitoringSpec;
  interfaces: { external: string; internal: string; server: string };
  /** IDs of servers that may be recreated, one at a time, to change their image or zone. */
  mayReplace: string[];
  /** IDs of servers with data whose deletion the user has confirmed. */
  mayDelete: string[];
  /** Whether `pulumi destroy` may delete the cluster. */
  mayDestroy: boolean;
  /** Name servers for /etc/resolv.conf. If empty, each server keeps its own. */
  nameservers: string[];
  secretVersions: SecretVersions;
}

/**
 * Version numbers of the derived secrets, starting at 1. Changing one derives a new secret from the same root secret.
 */
export interface SecretVersions {
  databasePassword: number;
  vrrpPassword: number;
  /** The version of the SSH key that ha-cluster logs in with. */
  sshKey: number;
  /** The version of the servers' SSH host keys. */
  hostKeys: number;
}

export const INITIAL_SECRET_VERSIONS: SecretVersions = { databasePassword: 1, vrrpPassword: 1, sshKey: 1, hostKeys: 1 };

/** The source of the servers; see core/base/machineSources.ts. */
export type Machines = { source: "openstack" } | DedicatedHosts | ExistingMachines;

export interface DedicatedHosts {
  source: "dedicated";
  /** The fingerprint of the SSH host key with which each host was installed, by server ID. */
  hostKeys: Partial<Record<string, string>>;
}

export interface ExistingMachines {
  source: "existing";
  /** Whether ha-cluster configures the hosts' own IPv6 addresses. False if they are already configured. */
  configureIpv6: boolean;
  /** Digests of the hosts' original HAProxy and keepalived rules that the user allows ha-cluster to drop. */
  acceptLostRules: string[];
  /** The existing load balancer hosts, sorted by datacenter name. */
  hosts: ExistingBalancer[];
}

/** An operator's public SSH key for logging in as `ssh.user`. */
export interface AuthorizedKey {
  name: string;
  /** The key type and base64 data, without a comment. */
  key: string;
}

/** A value for every datacenter, keyed by its name. */
export type PerDatacenter<T> = Record<string, T>;

/** Neutron's default limit of allowed address pairs per port (`max_allowed_address_pair`). */
export const DEFAULT_MAX_ADDRESS_PAIRS = 10;

/** The number of application servers per datacenter that fit in one slot (a block of IP addresses). */
export const SERVERS_PER_ADDRESS_SLOT = 10;

/**
 * The internal port on which an application server offers its current release to the rest of its group. Also set in
 * core/tiers/app/server/take-release.sh.
 */
export const RELEASE_TRANSFER_PORT = 9201;

export interface Datacenter {
  name: string;
  availabilityZone: string;
  /**
   * The datacenter's number, 1 to 3, which determines its servers' addresses, VRRP priority and order, independently of
   * other datacenters. It cannot be changed after creation.
   */
  slot: number;
}

/**
 * The external network. If the provider assigned addresses, `loadBalancers` lists them by slot, and `firstSubnet` is
 * the /64 of the load balancer in slot 1, from which all other servers' subnets are counted. `former` is a previous
 * network that may still contain VIPs, but no server addresses.
 */
export interface ExternalNetworkSpec {
  /** Name of the provider's network, to which the load balancers or the cluster's router are attached. */
  network: string;
  /** Set if `ipv4` and `ipv6` describe the cluster's own front network, behind a router. */
  routed?: { subnetPool?: string; floatingIps: FloatingIps };
  ipv4: { cidr: string; gateway: string; loadBalancers?: string[]; former?: string };
  /** The external IPv6 network. Undefined if the cluster has no IPv6. */
  ipv6?: { prefix: string; gateway: string; firstSubnet?: string; former?: string; slaac?: true };
  /** The MAC addresses of the deployed load balancers' external ports, by server ID. Set only with `ipv6.slaac`. */
  macAddresses?: Record<string, string>;
  /**
   * Whether the cluster reserves its VIPs with Neutron ports. False if the provider reserves them with its own ports.
   */
  reserveVips: boolean;
  /** The IPv4 and IPv6 ranges that the hypervisor's ACL allows for VIPs. */
  vipRanges: string[];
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

export interface InternalNetworkSpec {
  cidr: string;
  /**
   * The internal subnet at the first deployment, from which server addresses are calculated. Equal to {@link cidr}
   * unless the network was enlarged.
   */
  builtAs: string;
  vip: string;
  /** The router through which internal servers reach other networks. If absent, the load balancers route at {@link vip}. */
  gateway?: string;
}

export interface Vip {
  name: string;
  /** Whether this is the primary VIP, which is permanently in keepalived's `virtual_ipaddress`. */
  primary: boolean;
  /** Whether VRRP advertisements include this VIP's IPv4 address. Always true for the primary VIP. */
  advertised: boolean;
  ipv4?: string;
  ipv6?: string;
}

interface ServiceBase {
  name: string;
  /** The sorted names of the VIPs that the service listens on. */
  vips: string[];
  /** Name of the group of application servers. */
  servers: string;
  timeouts: Timeouts;
  /**
   * The maximum number of connections from one load balancer to one application server. The default is computed from
   * the server's thread count, if that is known.
   */
  maxConnectionsPerServer?: number | "unlimited";
  /** A health check that replaces the default one. */
  tcpCheck?: TcpHealthCheck | "none";
  options?: BackendOptions;
}

/** A health check that connects, and optionally sends and expects text. */
export interface TcpHealthCheck extends Omit<HealthCheck, "path" | "host" | "status"> {
  send?: string;
  expect?: string;
}

/** Timeouts in seconds. An unset timeout keeps its value from the defaults of the HAProxy configuration. */
export interface Timeouts {
  /** The maximum wait for the next part of a response; HTTP only. */
  server?: number;
  /** The idle timeout of a WebSocket or plain TCP connection. */
  tunnel?: number;
  /** The maximum wait for a free connection slot on a server. */
  queue?: number;
}

/** The HTTP health check that load balancers send to each application server. */
export interface HealthCheck {
  /**
   * The URL path of the health check (default: /healthz). If neither `path` nor `status` is set, HTTP 401, 403 and 404
   * also count as healthy.
   */
  path?: string;
  /** The Host header of the health check. Defaults to the host name that clients request. */
  host?: string;
  /** The HTTP status that the health check expects. By default, any status from 200 to 399. */
  status?: number;
  /** Seconds between two health checks. The health check timing defaults are in core/tiers/balancer/plan/timers.ts. */
  interval?: number;
  /** Seconds to wait for the health check response. */
  timeout?: number;
  /** Consecutive successful checks that mark a server as up. */
  rise?: number;
  /** Consecutive failed checks that mark a server as down. */
  fall?: number;
}

/** A service with plain HTTP, HTTPS terminated at the load balancer, or both. */
export interface HttpService extends ServiceBase {
  kind: "http";
  http?: number;
  https?: { port: number; certificate: string };
  /**
   * Host names to match, in lowercase and sorted; `*.` matches subdomains. If empty, matches any host that no other
   * service does.
   */
  hosts: string[];
  /** Path prefixes to match, sorted. If empty, matches any path that no other service does. */
  paths: string[];
  /** Whether all HTTP requests are redirected to HTTPS, or none. If absent, that depends on the certificate. */
  redirect?: boolean;
  healthCheck: HealthCheck;
  /** The maximum number of concurrent uploads per client; further uploads get HTTP 429. Unlimited by default. */
  maxUploadsPerClient?: number;
  /** Whether headers are forwarded if their names have characters other than letters, digits and hyphens. */
  underscoresInHeaders: boolean;
  /** Networks of upstream proxies that are trusted to report the client's address. */
  trustedProxies: string[];
}

export interface TcpService extends ServiceBase {
  kind: "tcp";
  port: number;
  /** The TLS server names to match, in the format of {@link HttpService.hosts}. */
  sni?: string[];
}

export type Service = HttpService | TcpService;

/** Per-client limits on the load balancers. A client is an IPv4 address or an IPv6 /64. */
export interface ClientLimits {
  /** The maximum number of concurrent connections, counted separately for HTTP, HTTPS and plain TCP. */
  connections: number;
  /** Networks that are exempt from the connection limit, for example because many users share an address. */
  unlimited: string[];
  /** Whether an HTTP request is aborted when its client closes the connection. */
  abortOnClose: boolean;
}

export interface AcmeCertificate {
  name: string;
  domains: string[];
  email: string;
  /** The URL of the CA's ACME directory. */
  directory: string;
}

export interface Certificate {
  name: string;
  /** PEM: the certificate, then its chain. */
  certificate: string;
}

export interface AppServers extends AppOptions {
  name: string;
  /** The group's original name, which is part of its server names and cannot be changed after creation. */
  serversNamed: string;
  /** The application runtime: a key of `RUNTIMES`. */
  runtime: string;
  /** How many concurrent requests each server handles. Unused if ha-cluster does not deploy the application. */
  capacity: RequestCapacity;
  /** Port the application listens on, on the internal network. */
  port: number;
  /** The number of servers to create. Existing servers are listed in {@link addresses} or {@link hosts}. */
  count: PerDatacenter<number>;
  /**
   * The numbers of the group's IP address blocks, in order. Each block fits ten servers per datacenter, and cannot be
   * changed after creation.
   */
  slots: number[];
  flavor: PerDatacenter<string>;
  image: string;
  bootVolume?: BootVolume;
  /** The application's folder or archive, relative to the stack file. Undefined if releases are deployed manually. */
  release?: string;
  /**
   * A shell command that runs once per release, in the release folder on one server, before the release is activated.
   */
  migrate?: string;
  /** How many application releases each server keeps. Defaults to five. */
  keepReleases?: number;
  /**
   * Set if the application rereads the database password file for each connection, so that a rotation needs no restart.
   */
  readsPasswordFile?: true;
  /** The sorted names of the data stores whose connection settings the application receives. */
  uses: string[];
  /** The sorted paths of the shared folders, relative to the release. Undefined if the group has no NFS export. */
  shared?: string[];
  /** Background commands that run in the release folder on each server, sorted by name. */
  workers: [name: string, command: string][];
  /** The names of the workers that run on one elected server. Absent if there are none. */
  singletonWorkers?: string[];
  /** Environment variables of the application, sorted by name. */
  environment: [name: string, value: string][];
  /** The sorted names of the secret environment variables. Their values are in {@link Secrets}. */
  secrets: string[];
  /** The sorted IPv4 addresses and DNS names of unmanaged servers, which ha-cluster never changes. */
  addresses: string[];
  /** Existing hosts that ha-cluster deploys the application to, sorted by name. */
  hosts: ExistingHost[];
}

export interface StoreSpec {
  /** The kind of data store: a key of `STORES`. Its module defines the valid `settings`. */
  name: string;
  settings: Record<string, unknown>;
  flavor: Record<string, string>;
  image: string;
  bootVolume?: BootVolume;
}

export interface Database {
  /** The database engine: a key of `DATABASE_ENGINES`. */
  engine: string;
  /** The port on the internal VIP at which HAProxy accepts database connections. */
  port: number;
  /** The port of a second frontend on the internal VIP, which balances read-only clients across all nodes. */
  readPort?: number;
  /** The seconds after which HAProxy closes an idle connection. */
  idleTimeout?: number;
  /** The MiB that writes must leave free on each disk. */
  diskReserve?: number;
  /** The options of the database server, from `database.settings`. */
  serverSettings?: ServerSettings;
  access?: DatabaseAccess;
  /** The stack file's settings that are specific to the database engine. */
  settings: Record<string, unknown>;
  flavor: PerDatacenter<string>;
  image: string;
  bootVolume?: BootVolume;
}

export interface Vrrp {
  /** Seconds between VRRP advertisements. */
  advertInterval: number;
  /** The VRRP version for IPv4; IPv6 always uses 3. Defaults to 2 for a whole-second interval, otherwise 3. */
  version: 2 | 3;
  /**
   * Whether IPv4 advertisements include a password. Version 2 only; version 3 has no authentication (RFC 5798 section
   * 9).
   */
  authentication: boolean;
  /** How IPv4 VRRP advertisements are sent. IPv6 always uses unicast. */
  transport: "unicast" | "multicast";
  /** The virtual_router_id of each VRRP instance: 1 to 255, and unique within a network. */
  routerIds: { ipv4: number; ipv6: number; internal: number };
  /** The operator's additional keepalived.conf lines for each VRRP instance. */
  extraLines?: { ipv4?: string[]; ipv6?: string[]; internal?: string[] };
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
