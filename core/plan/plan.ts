import type { ExistingHost } from "../hosts/hosts.ts";
import { MAX_DATACENTERS } from "../config/schema/datacenters.ts";
import type { AuthorizedKey, Datacenter, Spec, DedicatedHosts, Layout } from "../config/spec.ts";
import type { DatabaseCluster } from "../tiers/database/cluster.ts";
import {
  computeExternalAddresses,
  computeInternalAddress,
  computeStorageVip,
  type ServerPosition,
  appServerAddressIndex,
  serverIpv6Subnet,
} from "./addresses.ts";
import {
  planAppGroupSettings,
  planExistingAppServers,
  planUnmanagedBackends,
  planExistingLoadBalancers,
} from "../hosts/plan/existing.ts";
import { planFirewall, type Firewall } from "./firewall.ts";
import type { HaproxyPlan } from "../tiers/balancer/plan/haproxy.ts";
import { planDatabaseShares } from "../tiers/database/plan/planDatabaseShare.ts";
import { planHaproxy } from "../tiers/balancer/plan/planHaproxy.ts";
import { type MonitoredNetwork, planMonitoredNetworks } from "../tiers/balancer/plan/monitoredNetworks.ts";
import { planVipAddressPairs } from "../tiers/balancer/plan/addressPairs.ts";
import { planConnectionRelay, type ConnectionRelay } from "../tiers/balancer/plan/relay.ts";
import type {
  AppServer,
  DatabaseServer,
  HostServer,
  LoadBalancer,
  PlannedStorageServer,
  Role,
  Server,
  StoragePlan,
  StoreServer,
  WitnessServer,
} from "./servers.ts";
import type { PlannedSecretVersions } from "./versions.ts";
import { basePriority, planVrrp, type SyncGroup } from "../tiers/balancer/plan/vrrp.ts";
import { getStoreDefinition } from "../tiers/store/stores.ts";
import { computeFileSystemUuid } from "../tiers/storage/storage.ts";
import { planDatabase } from "../tiers/database/plan/planDatabase.ts";
import { allDatacenters } from "../config/slots.ts";
import type { OwnConfigPlan } from "../hosts/plan/ownConfig/planOwnConfig.ts";
import { needsNodeExporters } from "../tiers/monitoring/monitoring.ts";
import { hasCloud } from "../base/machineSources.ts";
import { formatGuestSize, planGuestSize, planHosts } from "../tiers/compact/plan/hosts.ts";

/**
 * The complete design of a cluster: its servers, addresses, routing and firewall rules. The same validated stack file
 * always gives the same plan. A plan contains no secrets.
 */
export type Plan = CloudPlan | DedicatedHostsPlan | ExistingHostsPlan;

/** The plan of a cluster whose servers are created in OpenStack. */
export interface CloudPlan extends BasePlan {
  source: "openstack";
  database: DatabaseCluster;
}

/** The plan of a cluster on empty hosts that the operator has installed. */
export interface DedicatedHostsPlan extends BasePlan, DedicatedHosts {
  database: DatabaseCluster;
}

/** The plan of a cluster on existing hosts instead of OpenStack servers. Such a cluster has no managed database. */
interface ExistingHostsPlan extends BasePlan {
  source: "existing";
  database?: never;
  /** Digests of the hand-written HAProxy and keepalived rules that the operator allows ha-cluster to discard. */
  acceptLostRules: string[];
}

interface BasePlan extends Layout {
  customer: string;
  /** The cluster's name. It cannot be changed after creation, because resources that cannot be renamed contain it. */
  clusterName: string;
  quorumRisk?: NonNullable<Spec["quorumRisk"]>;
  sshUser: string;
  /** The public keys of the operators, who log in as `sshUser`. */
  authorizedKeys: AuthorizedKey[];
  nameservers: string[];
  /**
   * The rotation counters of the generated keys and passwords, from the stack file. For a deployed cluster,
   * `withSecretVersions` adds the fingerprint of the stack's `rootSecret`.
   */
  secretVersions: PlannedSecretVersions;
  external: Spec["external"];
  internal: Spec["internal"];
  vips: Spec["vips"];
  certificates: Spec["certificates"];
  acmeCertificates?: Spec["acmeCertificates"];
  /** Set only if the servers run node exporters. */
  monitoring?: Spec["monitoring"];
  /** Versions that the load balancers' packages must have, sorted by name. */
  packages: { name: string; version: string }[];
  /** The hosts of the compact layout, in rollout order. All other servers are then their guests. */
  hosts?: HostServer[];
  /** The load balancers in rollout order: lowest VRRP priority first, so that the usual master is changed last. */
  loadBalancers: PlannedLoadBalancer[];
  /**
   * The database servers in rollout order, which follows the order of their SSH jump hosts (the load balancers). The
   * first node bootstraps the database cluster.
   */
  databases: PlannedDatabase[];
  witness?: WitnessServer;
  /**
   * The data store servers in rollout order, with the servers in the witness datacenter last. The first server of each
   * store bootstraps it.
   */
  stores: PlannedStoreServer[];
  storage?: StoragePlan;
  /** The operator's NFS export, which holds the shared folders instead of {@link storage}. */
  nfsExport?: string;
  /** The application servers in rollout order. */
  appServers: PlannedAppServer[];
  /** The allowed incoming traffic. Both the security groups and each server's nftables rules are generated from it. */
  firewall: Firewall;
}

export interface PlannedLoadBalancer extends LoadBalancer {
  /** Old external IP addresses that the load balancer keeps until an address change has been rolled out. */
  previousAddresses?: InterfaceAddress[];
  /** The operator's own files. If set, they are deployed instead of `syncGroup` and `haproxy`. */
  ownConfig?: OwnConfigPlan;
  syncGroup: SyncGroup;
  haproxy: HaproxyPlan;
  relay: ConnectionRelay;
  networks: MonitoredNetwork[];
  /**
   * The allowed address pairs of the external and internal ports: source addresses that the server may use besides its
   * own.
   */
  externalPairs: string[];
  internalPairs: string[];
}

export interface InterfaceAddress {
  address: string;
  prefixLength: number;
}

export interface PlannedDatabase extends DatabaseServer {
  /**
   * Whether this node bootstraps the database cluster when the stack is first deployed. It has no effect afterwards.
   */
  isBootstrapNode: boolean;
}

/** A server that is only on the internal network. */
export type InternalServer =
  PlannedDatabase | WitnessServer | PlannedStoreServer | PlannedStorageServer | PlannedAppServer;

export type PlannedServer = PlannedLoadBalancer | InternalServer | HostServer;

/** Lists all servers in rollout order. */
export function listServers(
  plan: Pick<Plan, "hosts" | "loadBalancers" | "databases" | "witness" | "stores" | "storage" | "appServers">,
): PlannedServer[] {
  return [...(plan.hosts ?? []), ...plan.loadBalancers, ...listInternalServers(plan)];
}

/** Lists the servers that the cloud or the operator supplies, which leaves out guests. */
export function listMachines(plan: Plan): PlannedServer[] {
  return plan.hosts ?? listServers(plan);
}

/**
 * The name of the runtime, store or database engine that a server runs, which is also its folder in core/tiers/.
 * Undefined for load balancers, storage servers and hosts.
 */
export function serverSoftwareOf({ database }: Plan, node: PlannedServer): string | undefined {
  if (node.role === "load-balancer" || node.role === "storage" || node.role === "host") return undefined;
  return node.role === "app-server" ? node.runtime : node.role === "store" ? node.store : database!.engine;
}

export function listInternalServers(
  plan: Pick<Plan, "databases" | "witness" | "stores" | "storage" | "appServers">,
): InternalServer[] {
  return [
    ...plan.databases,
    ...(plan.witness ? [plan.witness] : []),
    ...plan.stores,
    ...(plan.storage?.servers ?? []),
    ...plan.appServers,
  ];
}

/** Returns the existing host that a planned server runs on. Throws for a server created in OpenStack. */
export function requireExistingHost(node: { id: string; host?: ExistingHost }): ExistingHost {
  if (!node.host) throw new Error(`${node.id} is not an existing host`);
  return node.host;
}

/**
 * The OS release assumed for cloud servers, whatever their image. Debian 13 accepts every configuration written for
 * Debian 12.
 */
const CLOUD_SERVER_OS_RELEASE = "debian-12";

/**
 * The allowed address pairs of a gateway's port, which forwards packets from any source. They cover all of IPv4 below
 * the multicast range, because Neutron rejects multicast and higher addresses.
 */
export const ALL_UNICAST_RANGES = ["0.0.0.0/1", "128.0.0.0/2", "192.0.0.0/3"];

export function createPlan(spec: Spec): Plan {
  const { machines } = spec;
  const existing = machines.source === "existing";
  const balancers = (existing ? planExistingLoadBalancers(spec, machines) : planLoadBalancers(spec)).toReversed();
  const databases = existing ? [] : planDatabaseServers(spec);
  const apps = existing ? planExistingAppServers(spec) : planCloudAppServers(spec);
  const witness = spec.witness && planWitnessServer(spec, spec.witness);
  const stores = planCloudStoreServers(spec);
  const storage = planStorage(spec, apps);
  const hosts = planHosts(spec);
  const servers = { hosts, balancers, databases, stores, storage, apps: [...planUnmanagedBackends(spec), ...apps] };
  const database = existing ? undefined : planDatabase(spec, databases, witness);
  const firewall = planFirewall(spec, servers, database);
  return {
    customer: spec.customer,
    clusterName: spec.clusterName,
    ...(existing
      ? { source: "existing", acceptLostRules: machines.acceptLostRules }
      : { ...machines, database: database! }),
    ...(spec.quorumRisk && { quorumRisk: spec.quorumRisk }),
    sshUser: spec.ssh.user,
    authorizedKeys: spec.ssh.authorizedKeys,
    nameservers: spec.nameservers,
    secretVersions: spec.secretVersions,
    external: spec.external,
    internal: spec.internal,
    vips: spec.vips,
    certificates: spec.certificates,
    ...(spec.acmeCertificates && { acmeCertificates: spec.acmeCertificates }),
    ...(needsNodeExporters(spec.monitoring) && { monitoring: spec.monitoring }),
    packages: Object.entries(spec.loadBalancers.packages)
      .map(([name, version]) => ({ name, version }))
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
    ...(hosts && { hosts }),
    loadBalancers: balancers.map((node) => {
      const haproxy = planHaproxy(spec, node, servers, database);
      if (spec.monitoring.exposeServers)
        haproxy.metrics.servers = [
          balancers,
          databases,
          witness ?? [],
          stores,
          storage?.servers ?? [],
          apps,
          hosts ?? [],
        ]
          .flat()
          .map(({ hostname, internal }) => ({ hostname, internal }));
      return {
        ...node,
        syncGroup: planVrrp(spec, node, balancers),
        haproxy,
        relay: planConnectionRelay(node, balancers, haproxy),
        networks: planMonitoredNetworks(spec, node, balancers),
        externalPairs: planVipAddressPairs(spec),
        internalPairs: [spec.internal.vip, ...(firewall.vipsBypassingGateway ?? ALL_UNICAST_RANGES)],
      };
    }),
    databases: databases.toReversed().map((node, index) => ({ ...node, isBootstrapNode: index === 0 })),
    ...(witness && { witness }),
    // The server that bootstraps a data store becomes its primary, so it should not be in the witness datacenter.
    stores: planStoreServers(
      spec,
      stores.toReversed().sort((a, b) => Number("jump" in a) - Number("jump" in b)),
    ),
    ...(storage && { storage }),
    ...(spec.nfsExport !== undefined && { nfsExport: spec.nfsExport }),
    appServers: planAppServers(apps.toReversed(), database),
    firewall,
  };
}

function planLoadBalancers(spec: Spec): LoadBalancer[] {
  return spec.datacenters.map((datacenter) => {
    const place = { slot: datacenter.slot, row: 0 };
    return {
      ...planCloudServer(spec, "load-balancer", `lb-${datacenter.name}`, datacenter, place, spec.loadBalancers),
      role: "load-balancer" as const,
      externalInterface: spec.interfaces.external,
      internalInterface: spec.interfaces.internal,
      ...computeExternalAddresses(spec, `lb-${datacenter.name}`, place),
      basePriority: basePriority(datacenter.slot),
      release: CLOUD_SERVER_OS_RELEASE,
      configureIpv6: true,
    };
  });
}

function planDatabaseServers(spec: Spec): DatabaseServer[] {
  return spec.datacenters.map((datacenter) => ({
    ...planCloudServer(
      spec,
      "database",
      `db-${datacenter.name}`,
      datacenter,
      { slot: datacenter.slot, row: 0 },
      spec.database,
    ),
    role: "database" as const,
    internalInterface: spec.interfaces.server,
  }));
}

function planWitnessServer(spec: Spec, datacenter: Datacenter): WitnessServer {
  const { name, slot } = datacenter;
  return {
    ...planCloudServer(spec, "witness", `witness-${name}`, datacenter, { slot, row: 0 }, spec.database),
    role: "witness",
    internalInterface: spec.interfaces.server,
  };
}

/**
 * Plans one server per data store in every datacenter, including the quorum witness's datacenter. A store acknowledges
 * a write once two servers have it, so a member that only votes would not keep it available.
 */
function planCloudStoreServers(spec: Spec): StoreServer[] {
  return spec.stores.flatMap((store) =>
    allDatacenters(spec).map((datacenter) => {
      const { name, settings } = store;
      const place = { slot: datacenter.slot, row: getStoreDefinition(name).addressBlockIndex };
      return {
        ...planCloudServer(spec, "store", `${name}-${datacenter.name}`, datacenter, place, store),
        role: "store" as const,
        internalInterface: spec.interfaces.server,
        store: name,
        settings,
      };
    }),
  );
}

/**
 * Plans one storage server in every datacenter. The quorum node is a server of its own, even in a witness datacenter,
 * so that fencing never resets a server that holds a vote of the database or of a data store.
 */
function planStorage(spec: Spec, apps: readonly AppServer[]): StoragePlan | undefined {
  const { storage } = spec;
  if (!storage) return undefined;
  const fileSystemUuid = computeFileSystemUuid(spec.clusterName, spec.internal.builtAs);
  const bootstrapDatacenter = spec.datacenters.find(({ name }) => storage.datacenters.includes(name));
  const servers = allDatacenters(spec).map((datacenter): PlannedStorageServer => {
    const { name, slot, availabilityZone } = datacenter;
    const zone = storage.volumeZone?.[name] ?? availabilityZone;
    const path = storage.disk?.[name];
    const disk = path === undefined ? {} : { disk: { path, fileSystemUuid } };
    return {
      ...planCloudServer(spec, "storage", `storage-${name}`, datacenter, { slot, row: 0 }, storage),
      role: "storage",
      internalInterface: spec.interfaces.server,
      nodeId: slot,
      isBootstrapNode: datacenter === bootstrapDatacenter,
      ...(storage.datacenters.includes(name) && {
        volume: { size: storage.size, zone, type: storage.volumeType, ...disk },
      }),
    };
  });
  const exports = spec.appServers
    .filter(({ shared }) => shared)
    .map(({ name, serversNamed }) => ({
      name: serversNamed,
      clients: apps.filter(({ group }) => group === name).map(({ internal }) => internal),
    }));
  const backup = spec.backup !== undefined && storage.backup !== false;
  return { vip: computeStorageVip(spec), servers: servers.toReversed(), exports, backup };
}

function planCloudAppServers(spec: Spec): AppServer[] {
  return spec.appServers.flatMap((group) =>
    spec.datacenters.flatMap((datacenter) =>
      Array.from({ length: group.count[datacenter.name] ?? 0 }, (_, index) => {
        const place = { slot: datacenter.slot, row: appServerAddressIndex(spec, group, index) };
        return {
          ...planCloudServer(
            spec,
            "app-server",
            `${group.serversNamed}-${datacenter.name}-${index + 1}`,
            datacenter,
            place,
            group,
          ),
          role: "app-server" as const,
          internalInterface: spec.interfaces.server,
          ...planAppGroupSettings(spec, group),
        };
      }),
    ),
  );
}

function planCloudServer(
  spec: Spec,
  role: Role,
  id: string,
  datacenter: Datacenter,
  place: ServerPosition,
  keys: Pick<Spec["loadBalancers"], "flavor" | "image" | "bootVolume" | "guest">,
): Omit<Server, "role" | "internalInterface"> {
  const { flavor, image, bootVolume } = keys;
  const guest = spec.machines.compact && planGuestSize(role, keys);
  const subnet = serverIpv6Subnet(spec, role, place);
  return {
    id,
    hostname: `${spec.customer}-${id}`,
    datacenter: datacenter.name,
    ...(datacenter.name === spec.witness?.name && { jump: spec.datacenters.at(-1)!.name }),
    availabilityZone: datacenter.availabilityZone,
    ...(guest
      ? { guest, flavor: formatGuestSize(guest) }
      : hasCloud(spec.machines) && { flavor: flavor[datacenter.name]!, image }),
    ...(bootVolume && { bootVolume }),
    internal: computeInternalAddress(spec, role, place),
    ...(subnet === undefined ? {} : { ipv6Subnet: subnet }),
  };
}

export interface PlannedAppServer extends AppServer {
  /**
   * Whether this server may start with the sample application when its group is created. Later it copies the
   * application from the group's other servers.
   */
  isBootstrapNode: boolean;
  /** Whether this server runs the `migrate` command for each new release, before any server of the group starts it. */
  migrates: boolean;
  /**
   * The internal addresses of the group's other servers, in the order in which this server tries to copy the
   * application release from them.
   */
  neighbours: string[];
  /** How many database connections the server may use when it sizes its workers. */
  databaseShare?: number;
  /** The path of the application release to run, relative to /srv/app. Absent if releases are deployed manually. */
  release?: string;
}

/**
 * Assigns each application server its peers, and picks the server of each group that runs migrations.
 *
 * @param servers in rollout order
 */
function planAppServers(servers: readonly AppServer[], database: DatabaseCluster | undefined): PlannedAppServer[] {
  const shares = database && planDatabaseShares(servers, database);
  const groups = new Map<string, AppServer[]>(servers.map(({ group }) => [group, []]));
  for (const node of servers) groups.get(node.group)!.push(node);
  return servers.map((node) => {
    const group = groups.get(node.group)!;
    return {
      ...node,
      isBootstrapNode: group[0] === node,
      ...(shares?.has(node.group) && { databaseShare: shares.get(node.group)! }),
      migrates: group[0] === node && node.migrate !== undefined,
      neighbours: group.filter((each) => each !== node).map(({ internal }) => internal),
    };
  });
}

export interface PlannedStoreServer extends StoreServer {
  /** Whether this server may start without data when its store is first deployed. */
  isBootstrapNode: boolean;
  /** The internal IP addresses of the other servers of the same data store. */
  peers: string[];
  /**
   * The IP address reserved for this data store's server in every possible datacenter, so that adding or removing a
   * datacenter needs no restart.
   */
  possiblePeers: string[];
}

/**
 * Assigns each data store server its peers, and picks the server that bootstraps each data store.
 *
 * @param servers in rollout order
 */
function planStoreServers(spec: Spec, servers: readonly StoreServer[]): PlannedStoreServer[] {
  return servers.map((node) => {
    const members = servers.filter(({ store }) => store === node.store);
    const { addressBlockIndex: row } = getStoreDefinition(node.store);
    return {
      ...node,
      isBootstrapNode: members[0] === node,
      peers: members.filter((each) => each !== node).map(({ internal }) => internal),
      possiblePeers: Array.from({ length: MAX_DATACENTERS }, (_, index) =>
        computeInternalAddress(spec, "store", { slot: index + 1, row }),
      ),
    };
  });
}
