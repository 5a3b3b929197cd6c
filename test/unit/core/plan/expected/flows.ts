import type { Problem } from "../../../../../core/config/problems.ts";
import { RELEASE_TRANSFER_PORT, type Spec } from "../../../../../core/config/spec.ts";
import { SSH_PORT, type FirewallZone } from "../../../../../core/plan/firewall.ts";
import { METRICS_PORT, HAPROXY_PEERS_PORT } from "../../../../../core/tiers/balancer/plan/haproxy.ts";
import {
  checkAllowedTraffic,
  isRuleRequiredByStackFile,
  type AddressesByFirewallZone,
  type RequiredTraffic,
  addressesByFirewallZone,
} from "../../../../../core/plan/lint/firewall.ts";
import type { Plan } from "../../../../../core/plan/plan.ts";
import { RELAY_VXLAN_PORT } from "../../../../../core/tiers/balancer/plan/relay.ts";
import type { DatabaseCluster } from "../../../../../core/tiers/database/cluster.ts";
import { getDatabaseEngine } from "../../../../../core/tiers/database/engines.ts";
import { getStoreDefinition } from "../../../../../core/tiers/store/stores.ts";
import { HAPROXY_AGENT_PORT } from "../../../../../core/tiers/app/agent.ts";

/** Checks the firewall rules of the internal network, and the external rules for ICMP and VRRP. */
export function checkFlows(spec: Spec, planned: Plan): Problem[] {
  if (!planned.database) return [];
  // The gateway's port forwards traffic for other hosts, so its security group cannot filter by protocol or port.
  const gateway: RequiredTraffic[] = [
    { family: "ipv4", protocol: "any", from: [spec.internal.cidr], path: "internal.cidr" },
  ];
  const members = addressesByFirewallZone(planned);
  const externalTraffic = (spec.external.ipv6 ? (["ipv4", "ipv6"] as const) : (["ipv4"] as const)).flatMap(
    (family): RequiredTraffic[] => [
      { family, protocol: "icmp", from: [], path: `external.${family}` },
      { family, protocol: "vrrp", from: members["lb-external"][family], path: "datacenters" },
    ],
  );
  return [
    ...checkAllowedTraffic(planned, "lb-external", externalTraffic, {
      among: (flow) => !isRuleRequiredByStackFile(flow),
    }),
    ...Object.entries(expectedTrafficByZone(spec, planned.database, members)).flatMap(([zone, wanted]) => [
      ...checkAllowedTraffic(planned, zone as FirewallZone, wanted, {
        inCloud: zone === "lb-internal" ? gateway : wanted,
      }),
    ]),
  ];
}

function expectedTrafficByZone(
  spec: Spec,
  database: DatabaseCluster,
  members: AddressesByFirewallZone,
): Record<string, RequiredTraffic[]> {
  const balancers = members["lb-internal"].ipv4;
  const databases = members.database.ipv4;
  const internal = [spec.internal.cidr];
  const tcp = (path: string, port: number, from: string[]): RequiredTraffic => ({
    family: "ipv4",
    protocol: "tcp",
    port,
    from,
    path,
  });
  const ping: RequiredTraffic = { family: "ipv4", protocol: "icmp", from: internal, path: "internal.cidr" };
  const { clients, nodes } = getDatabaseEngine(database).ports;
  const storeTraffic = (name: string, path = `stores.${name}`): RequiredTraffic[] => [
    ...[SSH_PORT, getStoreDefinition(name).port].map((port) => tcp(path, port, balancers)),
    ...getStoreDefinition(name).peerPorts.map(({ port }) => tcp(path, port, members[`store-${name}`]!.ipv4)),
    ping,
  ];
  return {
    ...Object.fromEntries(spec.stores.map(({ name }) => [`store-${name}`, storeTraffic(name)])),
    "lb-internal": [
      { family: "ipv4", protocol: "vrrp", from: balancers, path: "datacenters" },
      { family: "ipv4", protocol: "udp", port: RELAY_VXLAN_PORT, from: balancers, path: "datacenters" },
      ...(database.engine === "galera" ? [tcp("datacenters", HAPROXY_PEERS_PORT, balancers)] : []),
      tcp("database.port", spec.database.port, internal),
      ...(spec.database.readPort === undefined ? [] : [tcp("database.readPort", spec.database.readPort, internal)]),
      ...spec.stores.map(({ name }) => tcp(`stores.${name}`, getStoreDefinition(name).port, internal)),
      ...spec.services
        .filter((service) => spec.vips.some(({ name, ipv4 }) => ipv4 !== undefined && service.vips.includes(name)))
        .flatMap((service) => (service.kind === "tcp" ? [service.port] : [service.http, service.https?.port]))
        .flatMap((port) => (port === undefined ? [] : [tcp("services", port, internal)])),
      tcp("loadBalancers", METRICS_PORT, internal),
      ping,
    ],
    database: [
      tcp("database", SSH_PORT, balancers),
      tcp("database", clients.port, balancers),
      tcp("database", database.statusPort, [...balancers, ...databases]),
      ...nodes.map(({ port, protocol }) => ({ ...tcp("database.engine", port, databases), protocol })),
      ping,
    ],
    app: [
      tcp("appServers", SSH_PORT, balancers),
      ...spec.appServers.map((group) => tcp(`appServers.${group.name}.port`, group.port, balancers)),
      tcp("appServers", HAPROXY_AGENT_PORT, [...balancers, ...members.app.ipv4]),
      tcp("appServers", RELEASE_TRANSFER_PORT, members.app.ipv4),
      ping,
    ],
  };
}
