import type { ExistingHost } from "../config/hosts";
import { type AuthorizedKey, type Datacenter, type Spec, MOST_DATACENTERS } from "../config/spec";
import type { DatabaseCluster } from "../tiers/database/cluster";
import { externalAddress, internalAddress, type Place, rowOf, serverSubnet } from "./addresses";
import { applicationOf, existingApps, existingBackends, existingBalancers } from "./existing";
import { planFirewall, type Firewall } from "./firewall";
import type { Haproxy } from "./haproxy";
import { planHaproxy } from "./planHaproxy";
import { type NeighbouringNetwork, planNetworks } from "./networks";
import { vipPairs } from "./addressPairs";
import { planRelay, type Relay } from "./relay";
import type { AppServer, DatabaseServer, LoadBalancer, Role, Server, StoreServer, WitnessServer } from "./servers";
import type { WantedVersions } from "./versions";
import { basePriority, planVrrp, type SyncGroup } from "./vrrp";
import { storeOf } from "../tiers/store/stores";
import { planDatabase } from "./database/cluster";
import { allDatacenters } from "../config/slots";

/** Everything decided before a resource exists: same spec, same plan, byte for byte. It holds no secret. */
export type Plan = CloudPlan | HostsPlan;

/** Of machines that OpenStack makes. */
export interface CloudPlan extends AnyPlan {
  source: "openstack";
  database: DatabaseCluster;
}

/** Of hosts that exist, behind which somebody else runs the database. */
interface HostsPlan extends AnyPlan {
  source: "existing";
  database?: never;
  /** Digests of the lists of rules that the takeover may drop. */
  acceptLostRules: string[];
}

interface AnyPlan {
  customer: string;
  /** What can't be renamed is called after it for life. */
  clusterName: string;
  quorumRisk?: NonNullable<Spec["quorumRisk"]>;
  sshUser: string;
  /** Of operators, who log in as that user. */
  authorizedKeys: AuthorizedKey[];
  nameservers: string[];
  /** For a cluster that stands see core/diff/rootSecret.ts. */
  secretVersions: WantedVersions;
  external: Spec["external"];
  internal: Spec["internal"];
  vips: Spec["vips"];
  certificates: Spec["certificates"];
  /** Versions that the load balancers' packages must have, sorted by name. */
  packages: { name: string; version: string }[];
  /** In the order of a rollout: lowest base priority first, so that the usual master is changed last. */
  loadBalancers: PlannedLoadBalancer[];
  /** In the order of a rollout, which follows the load balancers they are reached by; the first founds the cluster. */
  databases: PlannedDatabase[];
  witness?: WitnessServer;
  /** In the order of a rollout, store by store, those beside a witness last; the first of each founds it. */
  stores: PlannedStoreServer[];
  /** In the order of a rollout; the first of each group founds it. */
  appServers: PlannedAppServer[];
  /** What may come in where; both the cloud's security groups and each server's nftables are made of it. */
  firewall: Firewall;
}

export interface PlannedLoadBalancer extends LoadBalancer {
  /** Addresses on the external network that it has beside its own, in a transition. */
  formerly?: OwnAddress[];
  syncGroup: SyncGroup;
  haproxy: Haproxy;
  relay: Relay;
  networks: NeighbouringNetwork[];
  /** Addresses that the hypervisor's ACL must let this server use besides its own. */
  externalPairs: string[];
  internalPairs: string[];
}

export interface OwnAddress {
  address: string;
  prefixLength: number;
}

export interface PlannedDatabase extends DatabaseServer {
  /** Whether it founds the cluster in the first build of a stack; later all are alike. */
  founder: boolean;
}

/** On the internal network alone. */
export type InternalServer = PlannedDatabase | WitnessServer | PlannedStoreServer | PlannedAppServer;

export type PlannedServer = PlannedLoadBalancer | InternalServer;

/** In the order of a rollout. */
export function serversOf(
  plan: Pick<Plan, "loadBalancers" | "databases" | "witness" | "stores" | "appServers">,
): PlannedServer[] {
  return [...plan.loadBalancers, ...internalServersOf(plan)];
}

/** The folder in core/tiers/ of what a server runs; load balancers are the core, and have none. */
export function tierOf({ database }: Plan, node: PlannedServer): string | undefined {
  if (node.role === "load-balancer") return undefined;
  return node.role === "app-server" ? node.runtime : node.role === "store" ? node.store : database!.engine;
}

export function internalServersOf(
  plan: Pick<Plan, "databases" | "witness" | "stores" | "appServers">,
): InternalServer[] {
  return [...plan.databases, ...(plan.witness ? [plan.witness] : []), ...plan.stores, ...plan.appServers];
}

/** What is known of a server that somebody else built. */
export function hostOf(node: { id: string; host?: ExistingHost }): ExistingHost {
  if (!node.host) throw new Error(`${node.id} is not among the hosts that exist`);
  return node.host;
}

/** Of machines that are made, whatever the image is called: Debian 12, and 13, which reads all that 12 does. */
const MADE_RELEASE = "debian-12";

/**
 * What a gateway's port may send from, as it passes on packets of any sender: all of IPv4 but multicast and above, which
 * Neutron refuses in allowed address pairs.
 */
export const ANY_SENDER = ["0.0.0.0/1", "128.0.0.0/2", "192.0.0.0/3"];

export function plan(spec: Spec): Plan {
  const { machines } = spec;
  const existing = machines.source === "existing";
  const balancers = (existing ? existingBalancers(spec, machines) : loadBalancers(spec)).toReversed();
  const databases = existing ? [] : databaseServers(spec);
  const apps = existing ? existingApps(spec) : appServers(spec);
  const witness = spec.witness && witnessServer(spec, spec.witness);
  const stores = storeServers(spec);
  const servers = { balancers, databases, stores, apps: [...existingBackends(spec), ...apps] };
  const database = existing ? undefined : planDatabase(spec, databases, witness);
  return {
    customer: spec.customer,
    clusterName: spec.clusterName,
    ...(database
      ? { source: "openstack", database }
      : { source: "existing", acceptLostRules: existing ? machines.acceptLostRules : [] }),
    ...(spec.quorumRisk && { quorumRisk: spec.quorumRisk }),
    sshUser: spec.ssh.user,
    authorizedKeys: spec.ssh.authorizedKeys,
    nameservers: spec.nameservers,
    secretVersions: spec.secretVersions,
    external: spec.external,
    internal: spec.internal,
    vips: spec.vips,
    certificates: spec.certificates,
    packages: Object.entries(spec.loadBalancers.packages)
      .map(([name, version]) => ({ name, version }))
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
    loadBalancers: balancers.map((node) => {
      const haproxy = planHaproxy(spec, node, servers, database);
      return {
        ...node,
        syncGroup: planVrrp(spec, node, balancers),
        haproxy,
        relay: planRelay(node, balancers, haproxy),
        networks: planNetworks(spec, node, balancers),
        externalPairs: vipPairs(spec),
        internalPairs: [spec.internal.vip, ...ANY_SENDER],
      };
    }),
    databases: databases.toReversed().map((node, index) => ({ ...node, founder: index === 0 })),
    ...(witness && { witness }),
    // Who founds a store is its first writer.
    stores: planStoreServers(
      spec,
      stores.toReversed().sort((a, b) => Number("jump" in a) - Number("jump" in b)),
    ),
    appServers: planAppServers(apps.toReversed()),
    firewall: planFirewall(spec, servers, database),
  };
}

function loadBalancers(spec: Spec): LoadBalancer[] {
  return spec.datacenters.map((datacenter) => {
    const place = { slot: datacenter.slot, row: 0 };
    return {
      ...server(spec, "load-balancer", `lb-${datacenter.name}`, datacenter, place, spec.loadBalancers),
      role: "load-balancer" as const,
      externalInterface: spec.interfaces.external,
      internalInterface: spec.interfaces.internal,
      external: externalAddress(spec, place),
      basePriority: basePriority(datacenter.slot),
      release: MADE_RELEASE,
      configureIpv6: true,
    };
  });
}

function databaseServers(spec: Spec): DatabaseServer[] {
  return spec.datacenters.map((datacenter) => ({
    ...server(spec, "database", `db-${datacenter.name}`, datacenter, { slot: datacenter.slot, row: 0 }, spec.database),
    role: "database" as const,
    internalInterface: spec.interfaces.server,
  }));
}

function witnessServer(spec: Spec, datacenter: Datacenter): WitnessServer {
  const { name, slot } = datacenter;
  return {
    ...server(spec, "witness", `witness-${name}`, datacenter, { slot, row: 0 }, spec.database),
    role: "witness",
    internalInterface: spec.interfaces.server,
  };
}

/** Beside a witness as well: a store acknowledges what two of its servers have, so a third that only votes would not keep it going. */
function storeServers(spec: Spec): StoreServer[] {
  return spec.stores.flatMap((store) =>
    allDatacenters(spec).map((datacenter) => {
      const { name, settings } = store;
      const place = { slot: datacenter.slot, row: storeOf(name).row };
      return {
        ...server(spec, "store", `${name}-${datacenter.name}`, datacenter, place, store),
        role: "store" as const,
        internalInterface: spec.interfaces.server,
        store: name,
        settings,
      };
    }),
  );
}

function appServers(spec: Spec): AppServer[] {
  return spec.appServers.flatMap((group) =>
    spec.datacenters.flatMap((datacenter) =>
      Array.from({ length: group.count[datacenter.name] ?? 0 }, (_, index) => {
        const place = { slot: datacenter.slot, row: rowOf(group, index) };
        return {
          ...server(
            spec,
            "app-server",
            `${group.serversNamed}-${datacenter.name}-${index + 1}`,
            datacenter,
            place,
            group,
          ),
          role: "app-server" as const,
          internalInterface: spec.interfaces.server,
          ...applicationOf(spec, group),
        };
      }),
    ),
  );
}

function server(
  spec: Spec,
  role: Role,
  id: string,
  datacenter: Datacenter,
  place: Place,
  { flavor, image }: { flavor: Record<string, string>; image: string },
): Omit<Server, "role" | "internalInterface"> {
  const subnet = serverSubnet(spec, role, place);
  return {
    id,
    hostname: `${spec.customer}-${id}`,
    datacenter: datacenter.name,
    ...(datacenter.name === spec.witness?.name && { jump: spec.datacenters.at(-1)!.name }),
    availabilityZone: datacenter.availabilityZone,
    flavor: flavor[datacenter.name]!,
    image,
    internal: internalAddress(spec, role, place),
    ...(subnet === undefined ? {} : { ipv6Subnet: subnet }),
  };
}

export interface PlannedAppServer extends AppServer {
  /** Whether it may serve the sample in the first build of its group; later it takes its release from the others, like all. */
  founder: boolean;
  /** Whether it does what a new release needs once (`migrate`), before any server of its group runs that. */
  migrates: boolean;
  /** Internal addresses of the other servers of its group, in the order in which it asks them. */
  neighbours: string[];
  /** Path of the release that it is told to run, below /srv/app; absent where releases are brought by hand. */
  release?: string;
}

/** @param servers in the order of a rollout */
function planAppServers(servers: readonly AppServer[]): PlannedAppServer[] {
  const groups = new Map<string, AppServer[]>(servers.map(({ group }) => [group, []]));
  for (const node of servers) groups.get(node.group)!.push(node);
  return servers.map((node) => {
    const group = groups.get(node.group)!;
    return {
      ...node,
      founder: group[0] === node,
      migrates: group[0] === node && node.migrate !== undefined,
      neighbours: group.filter((each) => each !== node).map(({ internal }) => internal),
    };
  });
}

export interface PlannedStoreServer extends StoreServer {
  /** Whether it may begin without data in the first build of its store. */
  founder: boolean;
  /** Internal addresses of the other servers of its store. */
  peers: string[];
  /** Those of all datacenters that there can be, its own as well: nobody has to restart for one that comes or goes. */
  places: string[];
}

/** @param servers in the order of a rollout */
function planStoreServers(spec: Spec, servers: readonly StoreServer[]): PlannedStoreServer[] {
  return servers.map((node) => {
    const alike = servers.filter(({ store }) => store === node.store);
    const { row } = storeOf(node.store);
    return {
      ...node,
      founder: alike[0] === node,
      peers: alike.filter((each) => each !== node).map(({ internal }) => internal),
      places: Array.from({ length: MOST_DATACENTERS }, (_, index) =>
        internalAddress(spec, "store", { slot: index + 1, row }),
      ),
    };
  });
}
