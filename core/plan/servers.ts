import type { DataDisk } from "../tiers/storage/storage.ts";
import type { BootVolume } from "../base/bootVolume.ts";
import type { ExistingBalancer, ExistingHost, OsRelease } from "../hosts/hosts.ts";
import type { RequestCapacity } from "../tiers/app/capacity.ts";
import type { AppOptions } from "../tiers/app/options.ts";
import type { ProxyTimeouts } from "../tiers/app/proxy/proxySettings.ts";

/** The server roles, in the order of `ha-cluster patch`. Rebooting a host restarts its guests, so hosts come last. */
export const ROLES = ["load-balancer", "database", "witness", "store", "storage", "app-server", "host"] as const;
export type Role = (typeof ROLES)[number];

/**
 * Maps each Pulumi component type to its server role. The type appears in the URN of every resource that belongs to a
 * server.
 */
export const ROLE_BY_COMPONENT_TYPE: Readonly<Record<string, Role>> = {
  "ha-cluster:index:LoadBalancer": "load-balancer",
  "ha-cluster:index:DatabaseServer": "database",
  "ha-cluster:index:Witness": "witness",
  "ha-cluster:index:StoreServer": "store",
  "ha-cluster:index:StorageServer": "storage",
  "ha-cluster:index:AppServer": "app-server",
  "ha-cluster:index:Host": "host",
};

/** Whether a server of this role is added and removed only together with its datacenter. */
export function isTiedToDatacenter({ role }: { role: Role }): boolean {
  return role === "load-balancer" || role === "database" || role === "witness" || role === "host";
}

/** The datacenter whose load balancer is the SSH jump host for this server. */
export function jumpHostDatacenterOf({ datacenter, jump }: Pick<Server, "datacenter" | "jump">): string {
  return jump ?? datacenter;
}

export function buildRecordByRole<T>(valueFor: (role: Role) => T): Record<Role, T> {
  return Object.fromEntries(ROLES.map((role) => [role, valueFor(role)])) as Record<Role, T>;
}

/** One server of the cluster. `id` identifies it in the Pulumi state; `hostname` is only for display. */
export interface Server {
  id: string;
  hostname: string;
  role: Role;
  datacenter: string;
  /**
   * The datacenter whose load balancer is this server's SSH jump host. Set only in the quorum witness's datacenter,
   * which has no load balancer.
   */
  jump?: string;
  availabilityZone: string;
  /** The server's OpenStack flavor, or the description of a guest's size. Absent on dedicated and existing hosts. */
  flavor?: string;
  /** The name of the server's OpenStack image. Absent on existing hosts. */
  image?: string;
  /** The Cinder volume that the server boots from. Absent if the server boots from its flavor's disk. */
  bootVolume?: BootVolume;
  /** Set if the server is a container on its datacenter's host. */
  guest?: GuestSize;
  /** The server's IPv4 address on the internal network. */
  internal: string;
  internalInterface: string;
  /** The server's own /64 in the external prefix. Load balancers use theirs; for other servers it is only reserved. */
  ipv6Subnet?: string;
  /** The server's data volume or disk, with its size in GiB. Only the data nodes of the shared storage have one. */
  volume?: { size: number; zone: string; type?: string; disk?: DataDisk };
}

/** In MiB and GiB. */
export interface GuestSize {
  memory: number;
  disk: number;
}

/** The machine that runs all servers of one datacenter in the compact layout. */
export interface HostServer extends Server {
  role: "host";
  slot: number;
  /** Where the other hosts reach it. So does SSH, in a routed network through its floating IP. */
  address: string;
}

export interface LoadBalancer extends Server {
  role: "load-balancer";
  externalInterface: string;
  external: { ipv4: string; ipv6?: string };
  /** The external port's MAC address. Set only in a SLAAC subnet, where it determines the IPv6 address. */
  macAddress?: string;
  basePriority: number;
  release: OsRelease;
  /** The existing host that the load balancer runs on. Absent for a server created in OpenStack. */
  host?: ExistingBalancer;
  /** Whether ha-cluster configures the external IPv6 address. An existing host may already have it configured. */
  configureIpv6: boolean;
}

export interface DatabaseServer extends Server {
  role: "database";
}

/** A quorum member that takes the address and the vote of a third database node, but stores no data. */
export interface WitnessServer extends Server {
  role: "witness";
}

export interface StoreServer extends Server {
  role: "store";
  /** The name of the data store that the server runs, which is also a folder in core/tiers/store. */
  store: string;
  settings: Record<string, unknown>;
}

/** A member of the storage cluster: a data node if it has a volume, otherwise the quorum node. */
export interface StorageServer extends Server {
  role: "storage";
  /** The Corosync node ID, which is the slot of the server's datacenter. */
  nodeId: number;
}

/** A server that receives a service's requests, whether or not ha-cluster manages it. */
export interface BackendServer extends AppOptions {
  /** Only a server that ha-cluster manages has an ID and a datacenter. */
  id?: string;
  datacenter?: string;
  group: string;
  hostname: string;
  internal: string;
  port: number;
  /** The application's process and thread counts. Absent for a server that ha-cluster does not manage. */
  capacity?: RequestCapacity;
  runtime?: string;
  /** Set if a proxy on the server queues the requests for the application. */
  proxy?: ProxyTimeouts;
}

export interface AppServer extends Server, Omit<BackendServer, keyof Server> {
  role: "app-server";
  /** The prefix of the server names in this group. It stays the same when the group is renamed. */
  serversNamed: string;
  runtime: string;
  capacity: RequestCapacity;
  /** The size of request headers, in bytes, that the runtime must accept. */
  maxHeaderSize?: number;
  /** The database migration command, which one server of the group runs for each new application release. */
  migrate?: string;
  /** The number of application releases to keep on the server. The default is five. */
  keepReleases?: number;
  /**
   * The application reads the database password from a file for each connection, so a password rotation needs no
   * restart.
   */
  readsPasswordFile?: true;
  /** The data stores whose connection settings the application receives, sorted by name. */
  uses: string[];
  /** The sorted paths of the shared folders, relative to the release. Absent if the group has no NFS export. */
  shared?: string[];
  /** The URLs that are requested before and after a release switch; see page-check.sh. */
  pages: string[];
  /** Shell commands that run as background workers, by name. */
  workers: [name: string, command: string][];
  /** The names of the workers that run on one elected server. Absent if there are none. */
  singletonWorkers?: string[];
  /** The application's environment variables, in addition to the standard ones. */
  environment: [name: string, value: string][];
  /** The variables that refer to others, and override `environment`. Absent if there are none. */
  variableTemplates?: [name: string, template: VariableTemplate][];
  /** Whether the application also has secret environment variables. */
  hasSecrets: boolean;
  /** The existing host that the application runs on. Absent for a server created in OpenStack. */
  host?: ExistingHost;
}

export interface PlannedStorageServer extends StorageServer {
  /** Whether this data node creates the file system when the storage is first deployed. */
  isBootstrapNode: boolean;
}

/** The shared storage: an NFS server on a DRBD device, which Pacemaker runs on one of two data nodes. */
export interface StoragePlan {
  /** The internal address of the NFS server. */
  vip: string;
  /** The two data nodes and the quorum node, in rollout order. */
  servers: PlannedStorageServer[];
  /** One NFS export for each application group that has the key `shared`, with the addresses of the group's servers. */
  exports: { name: string; clients: string[] }[];
  backup: boolean;
}

export interface ServersByRole {
  hosts?: HostServer[] | undefined;
  balancers: LoadBalancer[];
  databases: DatabaseServer[];
  stores: StoreServer[];
  storage?: StoragePlan;
  apps: BackendServer[];
}

/** The value of an environment variable, as text and references to other variables. */
export type VariableTemplate = (string | { variable: string })[];
