import type { ExistingBalancer, ExistingHost, Release } from "../config/hosts";
import type { Capacity } from "../tiers/app/capacity";

/** In the order of a rollout. */
export const ROLES = ["load-balancer", "database", "witness", "store", "app-server"] as const;
export type Role = (typeof ROLES)[number];

/** By the types of their components, which stand in the URN of all that belongs to a server. */
export const COMPONENTS: Readonly<Record<string, Role>> = {
  "ha-cluster:index:LoadBalancer": "load-balancer",
  "ha-cluster:index:DatabaseServer": "database",
  "ha-cluster:index:Witness": "witness",
  "ha-cluster:index:StoreServer": "store",
  "ha-cluster:index:AppServer": "app-server",
};

/** Whether such a server comes and goes with its datacenter, and never otherwise. */
export function isOfDatacenter({ role }: { role: Role }): boolean {
  return role === "load-balancer" || role === "database" || role === "witness";
}

/** The datacenter by whose load balancer it is reached. */
export function reachedBy({ datacenter, jump }: Pick<Server, "datacenter" | "jump">): string {
  return jump ?? datacenter;
}

export function byRole<T>(of: (role: Role) => T): Record<Role, T> {
  return Object.fromEntries(ROLES.map((role) => [role, of(role)])) as Record<Role, T>;
}

/** One machine of the cluster. `id` is its identity in Pulumi's state; `hostname` is only what people read. */
export interface Server {
  id: string;
  hostname: string;
  role: Role;
  datacenter: string;
  /** Where that is a witness, and has no load balancer: one that has. */
  jump?: string;
  availabilityZone: string;
  /** Absent on hosts that somebody else built. */
  flavor?: string;
  /** Name of the image that it is made of; absent on hosts that somebody else built. */
  image?: string;
  /** Its IPv4 address on the internal network. */
  internal: string;
  internalInterface: string;
  /** The /64 of the external prefix that is this server's own; used by load balancers, reserved for the others. */
  ipv6Subnet?: string;
}

export interface LoadBalancer extends Server {
  role: "load-balancer";
  externalInterface: string;
  external: { ipv4: string; ipv6?: string };
  basePriority: number;
  release: Release;
  /** What is known of it where somebody else built it; absent where the machine is made. */
  host?: ExistingBalancer;
  /** Whether its IPv6 address is set by us; somebody else's host may have it already. */
  configureIpv6: boolean;
}

export interface DatabaseServer extends Server {
  role: "database";
}

/** Has the address and the vote of a third database, and none of the data. */
export interface WitnessServer extends Server {
  role: "witness";
}

export interface StoreServer extends Server {
  role: "store";
  /** A folder of core/tiers/store. */
  store: string;
  settings: Record<string, unknown>;
}

/** What a service's requests end at, whoever runs it. */
export interface BackendServer {
  group: string;
  hostname: string;
  internal: string;
  port: number;
  /** Absent where somebody else runs it: nobody knows how much it takes at a time. */
  capacity?: Capacity;
  runtime?: string;
}

export interface AppServer extends Server, BackendServer {
  role: "app-server";
  /** What the servers of its group are called, whatever the group is. */
  serversNamed: string;
  runtime: string;
  capacity: Capacity;
  /** Shell command that one server of the group runs in each new release. */
  migrate?: string;
  /** How many releases stay on a server; five unless said here. */
  keepReleases?: number;
  /** The application reads the databases' password from a file whenever it connects, and so needs no restart for another one. */
  readsPasswordFile?: true;
  /** Names of the stores that it is told of, sorted. */
  uses: string[];
  /** Shell commands that run beside the application, by name. */
  workers: [name: string, command: string][];
  /** Environment variables of the application, beside what every one is told. */
  environment: [name: string, value: string][];
  /** Whether there are secret ones, too. */
  hasSecrets: boolean;
  /** What is known of it where somebody else built it; absent where the machine is made. */
  host?: ExistingHost;
}

export interface Servers {
  balancers: LoadBalancer[];
  databases: DatabaseServer[];
  stores: StoreServer[];
  apps: BackendServer[];
}
