import assert from "node:assert/strict";
import type { IpFamily } from "../../../core/config/ip.ts";
import { RELEASE_TRANSFER_PORT, type Spec } from "../../../core/config/spec.ts";
import { type FirewallRule, type FirewallZone, firewallZoneOf, SSH_PORT } from "../../../core/plan/firewall.ts";
import { listInternalServers, type Plan } from "../../../core/plan/plan.ts";
import { HAPROXY_AGENT_PORT } from "../../../core/tiers/app/agent.ts";
import { HAPROXY_PEERS_PORT, METRICS_PORT } from "../../../core/tiers/balancer/plan/haproxy.ts";
import { RELAY_VXLAN_PORT } from "../../../core/tiers/balancer/plan/relay.ts";
import { getDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import { needsNodeExporters } from "../../../core/tiers/monitoring/monitoring.ts";
import { getStoreDefinition } from "../../../core/tiers/store/stores.ts";
import { assertSameItems } from "./assertSameItems.ts";

/** Incoming traffic. An empty `from` stands for any source. */
type Traffic = Pick<FirewallRule, "family" | "protocol" | "port" | "from">;

/** Asserts that nftables and the security groups allow exactly the traffic that the stack file needs. */
export function assertFirewall(spec: Spec, plan: Plan): void {
  // ha-cluster does not manage the firewall of existing hosts.
  if (plan.source === "existing") return;
  const { flows, cloudFlows, masquerade } = plan.firewall;
  assert.equal(masquerade, spec.internal.cidr);
  const expected = {
    "lb-external": listExternalTraffic(spec, plan),
    ...(hasOtherInternalTraffic(spec) ? {} : listInternalTraffic(spec, plan)),
  };
  for (const [zone, traffic] of Object.entries(expected) as [FirewallZone, Traffic[]][]) {
    assertSameItems(describeTraffic(flows[zone]!), describeTraffic(traffic), `nftables in ${zone}`);
    const inCloud = cloudFlows[zone]!.map((rule) =>
      rule.fromZone ? { ...rule, from: listSecurityGroupSources(plan, rule.fromZone, rule.family) } : rule,
    );
    // A gateway's port forwards traffic for other hosts, so its security group cannot filter by protocol or port.
    const gateway: Traffic[] = [{ family: "ipv4", protocol: "any", from: [spec.internal.cidr] }];
    const needed = zone === "lb-internal" ? gateway : traffic;
    assertSameItems(describeTraffic(inCloud), describeTraffic(needed), `the security group ${zone}`);
  }
}

/** The internal rules of these features are left to the features' own tests. */
function hasOtherInternalTraffic({ backup, monitoring, acmeCertificates, appServers }: Spec): boolean {
  const hasElections = appServers.some(({ jobs, singletonWorkers }) => jobs ?? singletonWorkers);
  return Boolean(backup ?? acmeCertificates) || hasElections || needsNodeExporters(monitoring);
}

function describeTraffic(rules: Traffic[]): Set<string> {
  return new Set(
    rules.flatMap(({ family, protocol, port = "", from }) => {
      const sources = from.length === 0 || from.some((each) => each.endsWith("/0")) ? ["anybody"] : from;
      return sources.map((source) => `${family} ${protocol} ${port} from ${source}`);
    }),
  );
}

function listZoneMembers(plan: Plan, zone: FirewallZone, family: IpFamily = "ipv4"): string[] {
  if (zone === "lb-external") return plan.loadBalancers.map(({ external }) => external[family]!);
  if (zone === "lb-internal") return plan.loadBalancers.map(({ internal }) => internal);
  return listInternalServers(plan).flatMap((node) => (firewallZoneOf(node) === zone ? node.internal : []));
}

/** A rule that names a security group also admits the ranges among its ports' allowed address pairs. */
function listSecurityGroupSources(plan: Plan, zone: FirewallZone, family: IpFamily): string[] {
  const { externalPairs, internalPairs } = plan.loadBalancers[0]!;
  const pairs = zone === "lb-external" ? externalPairs : zone === "lb-internal" ? internalPairs : [];
  return [...listZoneMembers(plan, zone, family), ...pairs.filter((pair) => pair.includes("/"))];
}

function listServicePorts({ services, vips }: Spec, family: IpFamily): number[] {
  return services
    .filter((service) => vips.some((vip) => vip[family] && service.vips.includes(vip.name)))
    .flatMap((service) =>
      service.kind === "tcp" ? service.port : [service.http ?? [], service.https?.port ?? []].flat(),
    );
}

function listExternalTraffic(spec: Spec, plan: Plan): Traffic[] {
  const families: IpFamily[] = spec.external.ipv6 ? ["ipv4", "ipv6"] : ["ipv4"];
  return families.flatMap((family): Traffic[] => {
    const allowNetworks = (port: number, networks: string[]): Traffic[] => {
      const from = networks.filter((each) => each.includes(":") === (family === "ipv6"));
      return from.length === 0 ? [] : [{ family, protocol: "tcp", port, from }];
    };
    return [
      { family, protocol: "icmp", from: [] },
      { family, protocol: "vrrp", from: listZoneMembers(plan, "lb-external", family) },
      ...allowNetworks(SSH_PORT, spec.ssh.allowedFrom),
      ...allowNetworks(METRICS_PORT, spec.monitoring.from),
      ...listServicePorts(spec, family).map((port): Traffic => ({ family, protocol: "tcp", port, from: [] })),
    ];
  });
}

function listInternalTraffic(spec: Spec, plan: Plan): Record<string, Traffic[]> {
  const allow = (protocol: Traffic["protocol"], from: string[], ...ports: (number | undefined)[]): Traffic[] =>
    ports.flatMap((port) => (port === undefined ? [] : { family: "ipv4", protocol, port, from }));
  const balancers = listZoneMembers(plan, "lb-internal");
  const databases = listZoneMembers(plan, "database");
  const network = [spec.internal.cidr];
  const ping: Traffic = { family: "ipv4", protocol: "icmp", from: network };
  const { ports, writerSelection } = getDatabaseEngine(spec.database);
  const stores = spec.stores.map(({ name }) => ({ ...getStoreDefinition(name), zone: `store-${name}` as const }));
  return {
    "lb-internal": [
      ping,
      { family: "ipv4", protocol: "vrrp", from: balancers },
      ...allow("udp", balancers, RELAY_VXLAN_PORT),
      ...(writerSelection === "sticky" ? allow("tcp", balancers, HAPROXY_PEERS_PORT) : []),
      ...allow("tcp", network, spec.database.port, spec.database.readPort, ...stores.map(({ port }) => port)),
      ...allow("tcp", network, METRICS_PORT, ...listServicePorts(spec, "ipv4")),
    ],
    database: [
      ping,
      ...allow("tcp", balancers, SSH_PORT, ports.clients.port, ports.status.port),
      ...allow("tcp", databases, ports.status.port),
      ...ports.nodes.flatMap(({ port, protocol }) => allow(protocol, databases, port)),
    ],
    app: [
      ping,
      ...allow("tcp", balancers, SSH_PORT, HAPROXY_AGENT_PORT, ...spec.appServers.map(({ port }) => port)),
      ...allow("tcp", listZoneMembers(plan, "app"), HAPROXY_AGENT_PORT, RELEASE_TRANSFER_PORT),
    ],
    ...Object.fromEntries(
      stores.map(({ zone, port, peerPorts }) => [
        zone,
        [
          ping,
          ...allow("tcp", balancers, SSH_PORT, port),
          ...allow("tcp", listZoneMembers(plan, zone), ...peerPorts.map((each) => each.port)),
        ],
      ]),
    ),
  };
}
