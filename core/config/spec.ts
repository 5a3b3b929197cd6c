import type { Capacity } from "../tiers/app/capacity";
import type { Backup, BackupSecrets } from "../tiers/backup/backup";
import type { ExistingBalancer, ExistingHost } from "./hosts";
import type { Access } from "../tiers/database/users/users";

/** What a valid stack file says, with every default filled in and every address in canonical form. */
export interface Spec {
  /** Prefix of the names that servers and networks have in the cloud; the stack's first name unless said otherwise. */
  customer: string;
  /** What can't be renamed is called after it for life: server groups, the cluster of databases. */
  clusterName: string;
  machines: Machines;
  /** By slot. Three; two only with a {@link witness}, or {@link quorumRisk}. */
  datacenters: Datacenter[];
  /** A third one, which votes and serves no clients. */
  witness?: Datacenter;
  /** Who accepted, for the customer, that two datacenters have no quorum, and when. */
  quorumRisk?: { acceptedBy: string; on: string };
  external: External;
  internal: Internal;
  /** The primary first, the others by name. */
  vips: Vip[];
  /** Sorted by name. */
  services: Service[];
  clients: ClientLimits;
  /** Sorted by name. Private keys are in {@link Secrets}. */
  certificates: Certificate[];
  loadBalancers: {
    flavor: PerDatacenter<string>;
    image: string;
    /** Versions as Debian writes them; without one, what is installed stays, and what is missing comes as the archive has it. */
    packages: { haproxy?: string; keepalived?: string };
  };
  /** Sorted by name. */
  appServers: AppServers[];
  database: Database;
  backup?: Backup;
  /** Sorted by name. */
  stores: StoreSpec[];
  vrrp: Vrrp;
  ssh: { user: string; allowedFrom: string[]; authorizedKeys: AuthorizedKey[] };
  /** Networks that may read haproxy's metrics at the load balancers' external addresses. */
  monitoring: { from: string[] };
  interfaces: { external: string; internal: string; server: string };
  /** Ids of servers that may be made anew for another image or zone, one after the other. */
  mayReplace: string[];
  /** Ids of servers with data whose deletion is meant. */
  mayDelete: string[];
  /** Whether all of it may be deleted by `pulumi destroy`. */
  mayDestroy: boolean;
  /** Name servers for /etc/resolv.conf; none keeps what each machine has. */
  nameservers: string[];
  secretVersions: SecretVersions;
}

/** From 1: another version makes another secret of the same root. */
export interface SecretVersions {
  databasePassword: number;
  vrrpPassword: number;
  /** By which the program itself logs in. */
  sshKey: number;
  /** By which it recognises servers. */
  hostKeys: number;
}

export const FIRST_VERSIONS: SecretVersions = { databasePassword: 1, vrrpPassword: 1, sshKey: 1, hostKeys: 1 };

/** Where the machines come from: made in OpenStack, or load balancers that somebody else built. */
export type Machines = { source: "openstack" } | ExistingMachines;

export interface ExistingMachines {
  source: "existing";
  /** Whether the hosts get their own IPv6 addresses from this program, or have them already. */
  configureIpv6: boolean;
  /** Digests of the lists of rules that the takeover may drop. */
  acceptLostRules: string[];
  /** By the names of their datacenters. */
  hosts: ExistingBalancer[];
}

/** Of an operator, who logs in by it as `ssh.user`. */
export interface AuthorizedKey {
  name: string;
  /** Type and key, without a comment. */
  key: string;
}

/** A value per datacenter name; complete. */
export type PerDatacenter<T> = Record<string, T>;

/** As many datacenters as a cluster can have. */
export const MOST_DATACENTERS = 3;

/** Allowed address pairs of a port that Neutron takes, unless its operator sets `max_allowed_address_pair` higher. */
export const MOST_PAIRS = 10;

/** A slot of a group of application servers has places for so many of them in each datacenter. */
export const BLOCK = 10;

/** Where an application server gives its running release to the others of its group; on the internal network. Also in node/app. */
export const RELEASE_PORT = 9201;

export interface Datacenter {
  name: string;
  availabilityZone: string;
  /** 1 to 3, for life: addresses, priorities and order follow from it, and from no neighbour. */
  slot: number;
}

/**
 * `loadBalancers` are their own addresses, by slot, and `firstSubnet` is the /64 of the one in slot 1, after which those of all
 * servers are counted; where the provider gave them. `former` is a network in which VIPs may still have addresses, and servers
 * have none.
 */
export interface External {
  /** Name of the provider's network that the load balancers' external ports are on. */
  network: string;
  ipv4: { cidr: string; gateway: string; loadBalancers?: string[]; former?: string };
  /** Absent until the IPv6 rollout. */
  ipv6?: { prefix: string; gateway: string; firstSubnet?: string; former?: string };
  /** Whether Neutron holds the VIPs by ports of this cluster; false where the provider does so by its own. */
  reserveVips: boolean;
  /** Ranges that the hypervisor's ACL lets VIPs use, both families. */
  vipRanges: string[];
  /** As many allowed address pairs as Neutron was seen to take, if that is more than {@link MOST_PAIRS}. */
  mostPairs?: number;
}

export interface Internal {
  cidr: string;
  /** Servers' addresses are counted from its first, for life. The same as {@link cidr} if it never grew. */
  builtAs: string;
  vip: string;
}

export interface Vip {
  name: string;
  /** The one that stays in `virtual_ipaddress` for life; see core/plan/. */
  primary: boolean;
  /** Whether its IPv4 address is part of the adverts, as the primary's is, and so stays for life too. */
  advertised: boolean;
  ipv4?: string;
  ipv6?: string;
}

interface ServiceBase {
  name: string;
  /** Names of VIPs, sorted. */
  vips: string[];
  /** Name of the group of application servers. */
  servers: string;
  timeouts: Timeouts;
  /** From one load balancer. Unless given, it is computed from the threads of the servers, where those are known. */
  maxConnectionsPerServer?: number | "unlimited";
}

/** Seconds; haproxy's own timers unless given. */
export interface Timeouts {
  /** Until the next part of an answer; HTTP only. */
  server?: number;
  /** On a WebSocket, or a connection in plain TCP, on which nobody speaks. */
  tunnel?: number;
  /** For a free connection slot on a server. */
  queue?: number;
}

/** What every application server is asked for again and again. */
export interface HealthCheck {
  /** Unless given, /healthz. Without `path` and `status`, 401, 403 and 404 also count as healthy. */
  path?: string;
  /** The Host header; unless given, the name that clients ask for. */
  host?: string;
  /** What it has to answer; unless given, any status from 200 to 399. */
  status?: number;
  /** Seconds between two checks. The defaults of these four keys are in core/plan/timers.ts. */
  interval?: number;
  /** Seconds to wait for the response. */
  timeout?: number;
  /** Consecutive successful checks that mark a server as up. */
  rise?: number;
  /** Consecutive failed checks that mark a server as down. */
  fall?: number;
}

/** HTTP in the clear, HTTPS terminated at the load balancer, or both. */
export interface HttpService extends ServiceBase {
  kind: "http";
  http?: number;
  https?: { port: number; certificate: string };
  /** Names that clients ask for, in small letters, `*.` for all below one; sorted. None takes all that no other service does. */
  hosts: string[];
  /** Each with all below it; sorted. None takes all that no other service does. */
  paths: string[];
  /** Answers HTTP with a redirect to HTTPS. */
  redirect: boolean;
  healthCheck: HealthCheck;
  /** Concurrent large request bodies from one client; further ones get a 429. No limit unless given. */
  maxUploadsPerClient?: number;
  /** Whether headers whose names are not letters, digits and hyphens alone reach the application. */
  underscoresInHeaders: boolean;
  /** Networks of proxies in front that say who the client is. */
  trustedProxies: string[];
}

export interface TcpService extends ServiceBase {
  kind: "tcp";
  port: number;
}

export type Service = HttpService | TcpService;

/** What one client may take of the load balancers: an IPv4 address, or a /64 of IPv6. */
export interface ClientLimits {
  /** Open at a time, by each of HTTP, HTTPS and the ports in plain TCP. */
  connections: number;
  /** Networks where many share an address, which may open as many as they like. */
  unlimited: string[];
  /** Whether an HTTP request is aborted when its client closes the connection. */
  abortOnClose: boolean;
}

export interface Certificate {
  name: string;
  /** PEM: the certificate, then its chain. */
  certificate: string;
}

export interface AppServers {
  name: string;
  /** Its first name, which is part of its servers' names for life. */
  serversNamed: string;
  /** What applications run on: a folder of core/tiers/app. */
  runtime: string;
  /** How many requests each server answers at a time; of those that somebody else runs it means nothing. */
  capacity: Capacity;
  /** Port the application listens on, on the internal network. */
  port: number;
  /** Of machines that are made; see {@link addresses} and {@link hosts} for those that exist. */
  count: PerDatacenter<number>;
  /** Where its servers have their places, ten of each datacenter in a slot, in order. For life. */
  slots: number[];
  flavor: PerDatacenter<string>;
  image: string;
  /** Path of a folder or an archive with the application, from the stack file's folder; absent where releases are brought by hand. */
  release?: string;
  /** Shell command that is run once for each release, on one server, in its folder, before any server runs it. */
  migrate?: string;
  /** How many releases stay on a server; five unless said here. */
  keepReleases?: number;
  /** The application reads the databases' password from a file whenever it connects, and so needs no restart for another one. */
  readsPasswordFile?: true;
  /** Names of the stores that it is told of, sorted. */
  uses: string[];
  /** Shell commands that run beside the application on each server, in its folder; sorted by name. */
  workers: [name: string, command: string][];
  /** Environment variables of the application, sorted by name. */
  environment: [name: string, value: string][];
  /** Names of those that are in {@link Secrets}; sorted. */
  secrets: string[];
  /** IPv4 addresses of servers that somebody else runs, in order; none of them is touched. */
  addresses: string[];
  /** That somebody else built and this program runs the application on, sorted by name. */
  hosts: ExistingHost[];
}

export interface StoreSpec {
  /** A folder of core/tiers/store, which knows what its settings are. */
  name: string;
  settings: Record<string, unknown>;
  flavor: Record<string, string>;
  image: string;
}

export interface Database {
  /** What it is: a folder of core/tiers/database. */
  engine: string;
  /** Port of the frontend on the internal VIP. */
  port: number;
  /** Of another one there, which spreads clients that only read over all nodes. */
  readPort?: number;
  access?: Access;
  /** The engine's own keys, as far as they are written. */
  settings: Record<string, unknown>;
  flavor: PerDatacenter<string>;
  image: string;
}

export interface Vrrp {
  /** Seconds between adverts. */
  advertInterval: number;
  /** Of IPv4; IPv6 is always 3. Unless set, 2 for whole seconds and 3 for fractions. */
  version: 2 | 3;
  /** Whether IPv4 adverts carry a password: version 2 only, as version 3 has none (RFC 5798 section 9). */
  authentication: boolean;
  /** Of IPv4; IPv6 is always unicast. */
  transport: "unicast" | "multicast";
  /** virtual_router_id of each instance, 1 to 255; different on one network. */
  routerIds: { ipv4: number; ipv6: number; internal: number };
}

/** What must never be printed. Kept apart from {@link Spec} so that a plan can be shown to anybody. */
export interface Secrets {
  /** At least 32 characters; every other secret of the stack is derived from it. */
  root: string;
  /** What it was before, while another one takes its place. */
  formerRoot?: string;
  /** PEM private keys by certificate name. */
  certificateKeys: Record<string, string>;
  /** Environment variables of applications, by group and name; absent where there are none. */
  environments?: Record<string, Record<string, string>>;
  /** Logs in to machines that exist; absent where machines are made. */
  sshPrivateKey?: string;
  /** Of VRRPv2, at most 8 characters; absent where it is derived from the root secret. */
  vrrpPassword?: string;
  backup?: BackupSecrets;
  /** Of `database.users`, by name; absent where there are none. */
  userPasswords?: Record<string, string>;
}
