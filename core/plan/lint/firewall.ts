import { parseNetwork, type IpFamily } from "../../config/ip.ts";
import type { Problem } from "../../config/problems.ts";
import type { Service, Spec } from "../../config/spec.ts";
import { SSH_PORT, type FirewallRule, type FirewallZone, firewallZoneOf } from "../firewall.ts";
import { METRICS_PORT } from "../../tiers/balancer/plan/haproxy.ts";
import type { Plan } from "../plan.ts";
import { internalPlanError, groupBy } from "./report.ts";

const CHECKED_SOURCE_FILE = "core/plan/firewall.ts";
const ANY_SOURCE = "anybody";

/** Incoming traffic that the firewall must allow. All other traffic must be blocked. */
export interface RequiredTraffic {
  family: IpFamily;
  protocol: FirewallRule["protocol"];
  port?: number;
  from: string[];
  /** The stack file key that requires this traffic. */
  path: string;
}

/** Checks that nftables and the security groups allow exactly the external traffic that the stack file requires. */
export function* checkFirewall(spec: Spec, planned: Plan): Iterable<Problem> {
  // ha-cluster does not manage the firewall of existing hosts.
  if (planned.source === "existing") return;
  yield* checkAllowedTraffic(planned, "lb-external", requiredExternalTraffic(spec), {
    among: isRuleRequiredByStackFile,
  });
  if (planned.firewall.masquerade !== spec.internal.cidr) {
    const cause = `load balancers masquerade ${planned.firewall.masquerade}, but the internal network is ${spec.internal.cidr}`;
    yield internalPlanError("internal.cidr", cause, CHECKED_SOURCE_FILE);
  }
}

/** Whether a firewall rule results from a stack file setting. The ICMP and VRRP rules are always added. */
export function isRuleRequiredByStackFile({ protocol }: FirewallRule): boolean {
  return protocol !== "icmp" && protocol !== "vrrp";
}

/** Checks that a firewall zone's nftables rules and its cloud security group both allow exactly the given traffic. */
export function* checkAllowedTraffic(
  planned: Plan,
  zone: FirewallZone,
  required: RequiredTraffic[],
  { inCloud = required, among = () => true }: { inCloud?: RequiredTraffic[]; among?: (flow: FirewallRule) => boolean },
): Iterable<Problem> {
  const { flows, cloudFlows } = planned.firewall;
  const members = addressesByFirewallZone(planned);
  yield* checkFirewallZoneRules(
    `the servers' firewall (${zone})`,
    flows[zone]?.filter(among) ?? [],
    required,
    (flow) => flow.from,
  );
  yield* checkFirewallZoneRules(
    `the cloud's security group (${zone})`,
    cloudFlows[zone]?.filter(among) ?? [],
    inCloud,
    ({ fromZone, from, family }) =>
      fromZone === undefined
        ? from
        : [...members[fromZone]![family], ...listAllowedAddressPairRanges(planned, fromZone)],
  );
}

export type AddressesByFirewallZone = Record<FirewallZone, Record<IpFamily, string[]>>;

export function addressesByFirewallZone({
  loadBalancers,
  databases,
  witness,
  stores,
  storage,
  appServers,
}: Plan): AddressesByFirewallZone {
  const internalAddresses = (nodes: { internal: string }[]): Record<IpFamily, string[]> => ({
    ipv4: nodes.map((node) => node.internal),
    ipv6: [],
  });
  return {
    "lb-external": {
      ipv4: loadBalancers.map((node) => node.external.ipv4),
      ipv6: loadBalancers.flatMap((node) => node.external.ipv6 ?? []),
    },
    "lb-internal": internalAddresses(loadBalancers),
    database: internalAddresses(witness ? [...databases, witness] : databases),
    storage: internalAddresses(storage?.servers ?? []),
    app: internalAddresses(appServers),
    ...Object.fromEntries(
      [...groupBy(stores, firewallZoneOf)].map(([zone, nodes]) => [zone, internalAddresses(nodes)]),
    ),
  };
}

/**
 * The extra sources that Neutron allows when a rule names this zone's security group: its allowed address pairs that
 * are ranges.
 */
function listAllowedAddressPairRanges({ loadBalancers }: Plan, zone: FirewallZone): string[] {
  if (zone !== "lb-external" && zone !== "lb-internal") return [];
  const pairs = loadBalancers.flatMap((node) => (zone === "lb-internal" ? node.internalPairs : node.externalPairs));
  return [...new Set(pairs.filter((pair) => pair.includes("/")))];
}

function requiredExternalTraffic(spec: Spec): RequiredTraffic[] {
  const families: IpFamily[] = spec.external.ipv6 ? ["ipv4", "ipv6"] : ["ipv4"];
  return families.flatMap((family): RequiredTraffic[] => {
    const served = new Set(spec.vips.filter((vip) => vip[family] !== undefined).map((vip) => vip.name));
    const allowNetworks = (path: string, port: number, networks: string[]): RequiredTraffic[] => {
      const from = networks.filter((text) => parseNetwork(text)?.family === family);
      return from.length === 0 ? [] : [{ family, protocol: "tcp", port, from, path }];
    };
    return [
      ...allowNetworks("ssh.allowedFrom", SSH_PORT, spec.ssh.allowedFrom),
      ...allowNetworks("monitoring.from", METRICS_PORT, spec.monitoring.from),
      ...spec.services
        .filter((service) => service.vips.some((name) => served.has(name)))
        .flatMap(listServicePorts)
        .map(({ path, port }): RequiredTraffic => ({ family, protocol: "tcp", port, from: [], path })),
    ];
  });
}

function listServicePorts(service: Service): { path: string; port: number }[] {
  const path = `services.${service.name}`;
  if (service.kind === "tcp") return [{ path: `${path}.tcp`, port: service.port }];
  return [
    ...(service.http === undefined ? [] : [{ path: `${path}.http`, port: service.http }]),
    ...(service.https === undefined ? [] : [{ path: `${path}.https`, port: service.https.port }]),
  ];
}

function* checkFirewallZoneRules(
  firewallName: string,
  flows: FirewallRule[],
  required: RequiredTraffic[],
  sources: (flow: FirewallRule) => readonly string[],
): Iterable<Problem> {
  const open = new Map<string, Set<string>>();
  for (const flow of flows) addAllowedSources(open, flow, sources(flow));
  const needed = new Map<string, Set<string>>();
  const paths = new Map<string, string>();
  for (const opening of required) {
    addAllowedSources(needed, opening, opening.from);
    if (!paths.has(formatProtocolAndPort(opening))) paths.set(formatProtocolAndPort(opening), opening.path);
  }
  for (const [traffic, from] of needed) {
    const allowed = open.get(traffic);
    const path = paths.get(traffic)!;
    if (!allowed) {
      yield internalPlanError(
        path,
        `${firewallName} does not allow ${traffic} from ${[...from].join(", ")}`,
        CHECKED_SOURCE_FILE,
      );
      continue;
    }
    const blocked = [...from].filter((sender) => !allowed.has(sender));
    const unexpected = [...allowed].filter((sender) => !from.has(sender));
    if (unexpected.length > 0) {
      const cause = `${firewallName} allows ${traffic} from ${unexpected.join(", ")}, but should allow it from ${[...from].join(", ")} only`;
      yield internalPlanError(path, cause, CHECKED_SOURCE_FILE);
    } else if (blocked.length > 0) {
      yield internalPlanError(
        path,
        `${firewallName} does not allow ${traffic} from ${blocked.join(", ")}`,
        CHECKED_SOURCE_FILE,
      );
    }
  }
  for (const traffic of open.keys()) {
    if (!needed.has(traffic))
      yield internalPlanError(
        "(firewall)",
        `${firewallName} allows ${traffic}, which no service needs`,
        CHECKED_SOURCE_FILE,
      );
  }
}

/** Records the allowed sources of a protocol and port. "Any source" replaces all individual sources. */
function addAllowedSources(
  openings: Map<string, Set<string>>,
  flow: Omit<RequiredTraffic, "path" | "from">,
  from: readonly string[],
): void {
  const sources = openings.get(formatProtocolAndPort(flow)) ?? new Set();
  const all = [...sources, ...from];
  const allowsAnySource = from.length === 0 || all.some((sender) => sender === ANY_SOURCE || sender.endsWith("/0"));
  openings.set(formatProtocolAndPort(flow), new Set(allowsAnySource ? [ANY_SOURCE] : all));
}

function formatProtocolAndPort({ family, protocol, port }: Omit<RequiredTraffic, "path" | "from">): string {
  return `${family} ${protocol}${port === undefined ? "" : ` ${port}`}`;
}
