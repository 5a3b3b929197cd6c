import { formatNetwork, parseNetwork } from "../config/ip.ts";
import { ACME_SHARE_PORT } from "../tiers/balancer/plan/acme.ts";
import { RELEASE_TRANSFER_PORT, type Spec } from "../config/spec.ts";
import type { DatabaseCluster } from "../tiers/database/cluster.ts";
import { getDatabaseEngine, databasePortsOf } from "../tiers/database/engines.ts";
import { canWriteOnBothSides } from "../tiers/database/witness.ts";
import { METRICS_PORT, HAPROXY_PEERS_PORT } from "../tiers/balancer/plan/haproxy.ts";
import { RELAY_VXLAN_PORT } from "../tiers/balancer/plan/relay.ts";
import { planVipAddressPairs } from "../tiers/balancer/plan/addressPairs.ts";
import { listServedIpv4Vips } from "../tiers/balancer/plan/servedVips.ts";
import type {
  AppServer,
  BackendServer,
  DatabaseServer,
  ServersByRole,
  StoragePlan,
  StorageServer,
  StoreServer,
  WitnessServer,
} from "./servers.ts";
import { getStoreDefinition } from "../tiers/store/stores.ts";
import { HAPROXY_AGENT_PORT } from "../tiers/app/agent.ts";
import { BACKUP_PROXY_PORT } from "../tiers/backup/proxy.ts";
import { isStoreBackedUp } from "../tiers/store/backup.ts";
import { STORAGE_PORTS } from "../tiers/storage/storage.ts";
import { MONITORING_PORTS, needsNodeExporters } from "../tiers/monitoring/monitoring.ts";
import { OVERLAY_PORTS } from "../tiers/compact/plan/hosts.ts";

/** A firewall zone: one security group in the cloud, and one set of input rules on the servers. */
export type FirewallZone = "lb-external" | "lb-internal" | "database" | "app" | "storage" | "host" | `store-${string}`;

/** A value for each firewall zone. The zones of the shared storage, the data stores and the hosts are optional. */
export type ByFirewallZone<T> = Record<Exclude<FirewallZone, "storage" | "host">, T> & { storage?: T; host?: T };

export function listFirewallZones({ cloudFlows }: Firewall): FirewallZone[] {
  return Object.keys(cloudFlows) as FirewallZone[];
}

/** The firewall zone of a server that is only on the internal network. */
export function firewallZoneOf(
  node: DatabaseServer | WitnessServer | StoreServer | StorageServer | AppServer,
): FirewallZone {
  if (node.role === "storage") return "storage";
  return node.role === "store" ? `store-${node.store}` : node.role === "app-server" ? "app" : "database";
}

/** A firewall rule that allows incoming traffic. */
export interface FirewallRule {
  family: "ipv4" | "ipv6";
  protocol: "tcp" | "udp" | "icmp" | "vrrp" | "any";
  /** The destination port of a TCP or UDP rule. */
  port?: number;
  /** The allowed sources, as networks or single addresses. An empty list allows any source. */
  from: string[];
  /** The allowed destination addresses. Only nftables enforces them. If absent, all of the server's addresses. */
  to?: string[];
  /**
   * The firewall zone that contains the addresses in `from`, if any. The cloud rule can then name that zone's security
   * group instead of each address.
   *
   * `lb-internal` is excluded because the load balancers are gateways. Neutron allows every source address that the
   * group's ports may use, including their allowed address pairs, and a gateway forwards packets from any source.
   */
  fromZone?: Exclude<FirewallZone, "lb-internal">;
  /** The rule's description. It is stored in the security group and in nftables.conf. */
  why: string;
}

/** The source of one security group rule; Neutron accepts one per rule. Without either field, any source is allowed. */
export interface SecurityGroupRuleSource {
  zone?: FirewallZone;
  cidr?: string;
}

export function listRuleSources({ from, fromZone }: FirewallRule): SecurityGroupRuleSource[] {
  if (fromZone !== undefined) return [{ zone: fromZone }];
  return from.length === 0 ? [{}] : from.map((text) => ({ cidr: formatNetwork(parseNetwork(text)!) }));
}

export interface Firewall {
  /** The rules of the servers' own nftables. Those of `app` are the union of `appGroupFlows`. */
  flows: ByFirewallZone<FirewallRule[]>;
  /** The nftables rules of each application group, which say nothing about the other groups. */
  appGroupFlows: Record<string, FirewallRule[]>;
  /** The rules of the cloud's security groups. A gateway's port must also allow the traffic that it forwards. */
  cloudFlows: Partial<Record<FirewallZone, FirewallRule[]>>;
  /** The CIDR of the internal network, whose packets the load balancers forward and masquerade. */
  masquerade: string;
  /** The VIPs that application servers reach through the internal VIP, although their default route leads elsewhere. */
  vipsBypassingGateway?: string[];
  /**
   * The database ports that only certain local users may connect to. Set for database engines whose nodes trust every
   * connection from another node's address.
   */
  reserved?: RestrictedPorts;
}

/** TCP ports at these addresses to which only the listed local users may connect. */
export interface RestrictedPorts {
  addresses: readonly string[];
  ports: readonly number[];
  users: readonly string[];
}

export const SSH_PORT = 22;

export function planFirewall(spec: Spec, servers: ServersByRole, database: DatabaseCluster | undefined): Firewall {
  const balancers: FirewallRuleSources = { from: servers.balancers.map((node) => node.internal).sort() };
  const voters = servers.databases.map((node) => node.internal).concat(database?.witness?.address ?? []);
  const databases: FirewallRuleSources = { from: voters.sort(), fromZone: "database" };
  const fromApps = (nodes: readonly BackendServer[]): FirewallRuleSources => ({
    from: nodes.map((node) => node.internal).sort(),
    fromZone: "app",
  });
  const internal: FirewallRuleSources = { from: [spec.internal.cidr] };
  const tcp = (port: number, senders: FirewallRuleSources, why: string): FirewallRule => ({
    family: "ipv4",
    protocol: "tcp",
    port,
    ...senders,
    why,
  });
  const ping: FirewallRule = { family: "ipv4", protocol: "icmp", ...internal, why: "ping and errors" };
  const electing = spec.appServers
    .filter((group) => Object.keys(group.jobs ?? {}).length > 0 || group.singletonWorkers)
    .map(({ name }) => name);
  const holdsElections = ({ group }: BackendServer): boolean => electing.includes(group);
  const flows: ByFirewallZone<FirewallRule[]> = {
    "lb-external": planExternalFirewallRules(spec, servers),
    "lb-internal": [
      { family: "ipv4", protocol: "vrrp", ...balancers, why: "VRRP between load balancers" },
      { ...tcp(RELAY_VXLAN_PORT, balancers, "relay to a load balancer that drains"), protocol: "udp" },
      ...(database && getDatabaseEngine(database).writerSelection === "sticky"
        ? [tcp(HAPROXY_PEERS_PORT, balancers, "haproxy peers, which share the database writer")]
        : []),
      ...(database ? databasePortsOf(database) : []).map((port) => databaseFrontendRule(port, spec.internal.cidr)),
      ...spec.stores.map(({ name }) => tcp(getStoreDefinition(name).port, internal, `${name} frontend`)),
      ...servicePorts(spec, "ipv4").map((port) => ({
        ...tcp(port, internal, "services on the VIPs"),
        to: listServedIpv4Vips(spec),
      })),
      ...(spec.acmeCertificates ? [tcp(ACME_SHARE_PORT, balancers, "ACME certificates between load balancers")] : []),
      tcp(METRICS_PORT, internal, "Prometheus exporter"),
      ping,
    ],
    database: database === undefined ? [] : databaseFlows(),
    app: appFlows(servers.apps),
  };
  for (const { name } of spec.stores) flows[`store-${name}`] = storeFlows(name);
  if (servers.storage) flows.storage = storageFlows(servers.storage);
  const toHosts = servers.hosts && planHostFirewallRules(spec);
  if (toHosts) flows.host = [...toHosts];
  const groups = Map.groupBy(servers.apps, ({ group }) => group);
  const appGroupFlows = Object.fromEntries(groups.entries().map(([group, nodes]) => [group, appFlows(nodes)]));
  if (needsNodeExporters(spec.monitoring))
    for (const rules of [...Object.values(flows), ...Object.values(appGroupFlows)])
      if (rules !== flows["lb-external"]) rules.push(tcp(MONITORING_PORTS.node, balancers, "node exporter"));
  if (spec.monitoring.receivers) {
    const gossip = tcp(MONITORING_PORTS.gossip, balancers, "Alertmanager gossip");
    flows["lb-internal"].push(
      tcp(MONITORING_PORTS.alertmanager, balancers, "Alertmanager"),
      gossip,
      { ...gossip, protocol: "udp" },
      tcp(MONITORING_PORTS.blackbox, balancers, "blackbox exporter"),
    );
  }
  const gateway: FirewallRule = { family: "ipv4", protocol: "any", ...internal, why: "by way of the gateway" };
  const reserved = database && planRestrictedPorts(database);
  const cloudFlows = toHosts
    ? { "lb-external": flows["lb-external"], host: toHosts }
    : { ...flows, "lb-internal": [gateway] };
  return {
    masquerade: spec.internal.cidr,
    // A load balancer replies directly on the internal network, so a router would see only half of each connection.
    ...(spec.internal.gateway !== undefined && { vipsBypassingGateway: listServedIpv4Vips(spec) }),
    flows,
    appGroupFlows,
    cloudFlows,
    ...(reserved && { reserved }),
  };

  function appFlows(nodes: readonly BackendServer[]): FirewallRule[] {
    return [
      tcp(SSH_PORT, balancers, "SSH by way of a load balancer"),
      ...[...new Set(nodes.map((node) => node.port))]
        .sort((a, b) => a - b)
        .map((port) => tcp(port, balancers, "application, from load balancers")),
      tcp(HAPROXY_AGENT_PORT, balancers, "whether load balancers are to drain it"),
      // Admit the whole internal network, because peers may not have a new server's address yet. If they dropped its
      // queries, the new server would treat them as down and run their jobs a second time.
      ...(nodes.some(holdsElections) ? [tcp(HAPROXY_AGENT_PORT, internal, "election for scheduled jobs")] : []),
      tcp(HAPROXY_AGENT_PORT, fromApps(nodes), "an application server asks the others for their last rollout"),
      tcp(RELEASE_TRANSFER_PORT, fromApps(nodes), "an application server takes its release from another"),
      ping,
    ];
  }

  function storeFlows(name: string): FirewallRule[] {
    const { title, port, peerPorts } = getStoreDefinition(name);
    const from = servers.stores.filter(({ store }) => store === name).map((node) => node.internal);
    return [
      tcp(SSH_PORT, balancers, "SSH by way of a load balancer"),
      tcp(port, balancers, `${title} by way of a load balancer`),
      ...peerPorts.map((each) => tcp(each.port, { from, fromZone: `store-${name}` }, each.why)),
      ping,
    ];
  }

  function storageFlows({ servers: members, exports }: StoragePlan): FirewallRule[] {
    const peers: FirewallRuleSources = { from: members.map((node) => node.internal).sort(), fromZone: "storage" };
    const clients = exports.flatMap((each) => each.clients).sort();
    return [
      tcp(SSH_PORT, balancers, "SSH through a load balancer"),
      { ...tcp(STORAGE_PORTS.corosync, peers, "Corosync"), protocol: "udp" },
      tcp(STORAGE_PORTS.drbd, peers, "DRBD replication"),
      // The security group admits all application servers with one rule; nftables admits only the NFS clients.
      ...(clients.length > 0 ? [tcp(STORAGE_PORTS.nfs, { from: clients, fromZone: "app" }, "NFS")] : []),
      ping,
    ];
  }

  function databaseFlows(): FirewallRule[] {
    const { clients, status, nodes } = getDatabaseEngine(database!).ports;
    return [
      tcp(SSH_PORT, balancers, "SSH by way of a load balancer"),
      tcp(clients.port, balancers, clients.why),
      tcp(status.port, balancers, status.why),
      tcp(status.port, databases, "a node asks the others before it restarts"),
      ...(servers.apps.some(holdsElections) && canWriteOnBothSides(database!)
        ? [tcp(status.port, fromApps(servers.apps.filter(holdsElections)), "tie-breaker for scheduled jobs")]
        : []),
      ...nodes.map(({ port, protocol, why }) => ({ ...tcp(port, databases, why), protocol })),
      ...(spec.backup ? backupProxyFlows() : []),
      ping,
    ];
  }

  function backupProxyFlows(): FirewallRule[] {
    const rule = (clients: { internal: string }[], fromZone: "storage" | `store-${string}`, name: string) =>
      tcp(BACKUP_PROXY_PORT, { from: clients.map((node) => node.internal).sort(), fromZone }, `backups of ${name}`);
    const serversOf = (name: string) => servers.stores.filter(({ store }) => store === name);
    return [
      ...spec.stores
        .filter(({ name, settings }) => isStoreBackedUp(getStoreDefinition(name), settings))
        .map(({ name }) => rule(serversOf(name), `store-${name}`, name)),
      ...(servers.storage?.backup ? [rule(servers.storage.servers, "storage", "the shared storage")] : []),
    ];
  }
}

function planRestrictedPorts(database: DatabaseCluster): RestrictedPorts | undefined {
  const { ports, trustedUsers: users } = getDatabaseEngine(database);
  return (
    users && { addresses: database.possiblePeers, ports: [ports.status, ...ports.nodes].map(({ port }) => port), users }
  );
}

/**
 * The firewall rule that lets internal servers reach haproxy's database port.
 *
 * @param cidr the internal network
 */
export function databaseFrontendRule(port: number, cidr: string): FirewallRule {
  return { family: "ipv4", protocol: "tcp", port, from: [cidr], why: "database frontend" };
}

type FirewallRuleSources = Pick<FirewallRule, "from" | "fromZone">;

function planExternalFirewallRules(spec: Spec, servers: ServersByRole): FirewallRule[] {
  const families = spec.external.ipv6 ? (["ipv4", "ipv6"] as const) : (["ipv4"] as const);
  // If a Neutron port's allowed address pairs include a range, a rule with the port's security group as its source
  // would admit that whole range.
  const sourceZone = planVipAddressPairs(spec).some((pair) => pair.includes("/"))
    ? {}
    : { fromZone: "lb-external" as const };
  return families.flatMap((family) => [
    { family, protocol: "icmp" as const, from: [], why: "ping and errors" },
    {
      family,
      protocol: "vrrp" as const,
      from: servers.balancers.map((node) => node.external[family]!).sort(),
      ...sourceZone,
      why: "VRRP between load balancers",
    },
    ...allowFromNetworks(spec.ssh.allowedFrom, family, SSH_PORT, "SSH of the operators"),
    ...allowFromNetworks(spec.monitoring.from, family, METRICS_PORT, "Prometheus exporter"),
    ...servicePorts(spec, family).map((port) => ({
      family,
      protocol: "tcp" as const,
      port,
      from: [],
      why: "services on the VIPs",
    })),
  ]);
}

function planHostFirewallRules({ ssh }: Spec): FirewallRule[] {
  return [
    { family: "ipv4", protocol: "icmp", from: [], why: "ping and errors" },
    ...allowFromNetworks(ssh.allowedFrom, "ipv4", SSH_PORT, "SSH of the operators"),
    // WireGuard answers only its peers, whose addresses NAT may have changed.
    { family: "ipv4", protocol: "udp", port: OVERLAY_PORTS.wireguard, from: [], fromZone: "host", why: "WireGuard" },
  ];
}

/** Opens a port to the networks that the stack file lists. */
function allowFromNetworks(networks: string[], family: "ipv4" | "ipv6", port: number, why: string): FirewallRule[] {
  const from = networks.filter((text) => parseNetwork(text)?.family === family);
  if (from.length === 0) return [];
  const allowsAnySource = from.some((text) => text.endsWith("/0"));
  return [{ family, protocol: "tcp", port, from: allowsAnySource ? [] : from, why }];
}

/** The TCP ports that services listen on at any VIP of this IP address family. */
function servicePorts(spec: Spec, family: "ipv4" | "ipv6"): number[] {
  const served = new Set(spec.vips.filter((vip) => vip[family] !== undefined).map((vip) => vip.name));
  const ports = spec.services
    .filter((service) => service.vips.some((name) => served.has(name)))
    .flatMap((service) => (service.kind === "tcp" ? [service.port] : [service.http, service.https?.port]))
    .filter((port): port is number => port !== undefined);
  return [...new Set(ports)].sort((a, b) => a - b);
}
