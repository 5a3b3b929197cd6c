import { parseNetwork, type Family } from "../../config/ip";
import type { Problem } from "../../config/problems";
import type { Service, Spec } from "../../config/spec";
import { SSH_PORT, type Flow, type Zone, zoneOf } from "../firewall";
import { METRICS_PORT } from "../haproxy";
import type { Plan } from "../plan";
import { contradiction, groupBy } from "./report";

const FILE = "core/plan/firewall.ts";
const ANYBODY = "anybody";

/** Incoming traffic that the firewall must allow. All other traffic must be blocked. */
export interface Opening {
  family: Family;
  protocol: Flow["protocol"];
  port?: number;
  from: string[];
  /** The stack key that requires this traffic. */
  path: string;
}

/** Checks that nftables and the security groups allow exactly the external traffic that the stack file requires. */
export function* checkFirewall(spec: Spec, planned: Plan): Iterable<Problem> {
  // ha-cluster does not manage the firewall of existing hosts.
  if (planned.source === "existing") return;
  yield* checkOpenings(planned, "lb-external", outside(spec), { among: isAskedFor });
  if (planned.firewall.masquerade !== spec.internal.cidr) {
    const cause = `load balancers masquerade ${planned.firewall.masquerade}, but the internal network is ${spec.internal.cidr}`;
    yield contradiction("internal.cidr", cause, FILE);
  }
}

/** Whether a stack key requires this rule. The ICMP and VRRP rules are added by the plan itself. */
export function isAskedFor({ protocol }: Flow): boolean {
  return protocol !== "icmp" && protocol !== "vrrp";
}

/** Checks that both firewalls of a zone allow exactly the given traffic. */
export function* checkOpenings(
  planned: Plan,
  zone: Zone,
  required: Opening[],
  { inCloud = required, among = () => true }: { inCloud?: Opening[]; among?: (flow: Flow) => boolean },
): Iterable<Problem> {
  const { flows, cloudFlows } = planned.firewall;
  const members = zoneMembers(planned);
  yield* checkZone(`the servers' firewall (${zone})`, flows[zone]?.filter(among) ?? [], required, (flow) => flow.from);
  yield* checkZone(
    `the cloud's security group (${zone})`,
    cloudFlows[zone]?.filter(among) ?? [],
    inCloud,
    ({ fromZone, from, family }) =>
      fromZone === undefined ? from : [...members[fromZone]![family], ...passedOn(planned, fromZone)],
  );
}

export type Members = Record<Zone, Record<Family, string[]>>;

export function zoneMembers({ loadBalancers, databases, witness, stores, appServers }: Plan): Members {
  const internalAddresses = (nodes: { internal: string }[]): Record<Family, string[]> => ({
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
    app: internalAddresses(appServers),
    ...Object.fromEntries([...groupBy(stores, zoneOf)].map(([zone, nodes]) => [zone, internalAddresses(nodes)])),
  };
}

/**
 * The extra sources that Neutron allows when a rule names this zone's security group: its allowed address pairs that
 * are ranges.
 */
function passedOn({ loadBalancers }: Plan, zone: Zone): string[] {
  if (zone !== "lb-external" && zone !== "lb-internal") return [];
  const pairs = loadBalancers.flatMap((node) => (zone === "lb-internal" ? node.internalPairs : node.externalPairs));
  return [...new Set(pairs.filter((pair) => pair.includes("/")))];
}

function outside(spec: Spec): Opening[] {
  const families: Family[] = spec.external.ipv6 ? ["ipv4", "ipv6"] : ["ipv4"];
  return families.flatMap((family): Opening[] => {
    const served = new Set(spec.vips.filter((vip) => vip[family] !== undefined).map((vip) => vip.name));
    const allowNetworks = (path: string, port: number, networks: string[]): Opening[] => {
      const from = networks.filter((text) => parseNetwork(text)?.family === family);
      return from.length === 0 ? [] : [{ family, protocol: "tcp", port, from, path }];
    };
    return [
      ...allowNetworks("ssh.allowedFrom", SSH_PORT, spec.ssh.allowedFrom),
      ...allowNetworks("monitoring.from", METRICS_PORT, spec.monitoring.from),
      ...spec.services
        .filter((service) => service.vips.some((name) => served.has(name)))
        .flatMap(ports)
        .map(({ path, port }): Opening => ({ family, protocol: "tcp", port, from: [], path })),
    ];
  });
}

function ports(service: Service): { path: string; port: number }[] {
  const path = `services.${service.name}`;
  if (service.kind === "tcp") return [{ path: `${path}.tcp`, port: service.port }];
  return [
    ...(service.http === undefined ? [] : [{ path: `${path}.http`, port: service.http }]),
    ...(service.https === undefined ? [] : [{ path: `${path}.https`, port: service.https.port }]),
  ];
}

function* checkZone(
  firewallName: string,
  flows: Flow[],
  required: Opening[],
  sources: (flow: Flow) => readonly string[],
): Iterable<Problem> {
  const open = new Map<string, Set<string>>();
  for (const flow of flows) admit(open, flow, sources(flow));
  const needed = new Map<string, Set<string>>();
  const paths = new Map<string, string>();
  for (const opening of required) {
    admit(needed, opening, opening.from);
    if (!paths.has(label(opening))) paths.set(label(opening), opening.path);
  }
  for (const [traffic, from] of needed) {
    const allowed = open.get(traffic);
    const path = paths.get(traffic)!;
    if (!allowed) {
      yield contradiction(path, `${firewallName} does not allow ${traffic} from ${[...from].join(", ")}`, FILE);
      continue;
    }
    const blocked = [...from].filter((sender) => !allowed.has(sender));
    const unexpected = [...allowed].filter((sender) => !from.has(sender));
    if (unexpected.length > 0) {
      const cause = `${firewallName} allows ${traffic} from ${unexpected.join(", ")}, but should allow it from ${[...from].join(", ")} only`;
      yield contradiction(path, cause, FILE);
    } else if (blocked.length > 0) {
      yield contradiction(path, `${firewallName} does not allow ${traffic} from ${blocked.join(", ")}`, FILE);
    }
  }
  for (const traffic of open.keys()) {
    if (!needed.has(traffic))
      yield contradiction("(firewall)", `${firewallName} allows ${traffic}, which no service needs`, FILE);
  }
}

/** Records the allowed sources of a protocol and port. "Any source" replaces all individual sources. */
function admit(
  openings: Map<string, Set<string>>,
  flow: Omit<Opening, "path" | "from">,
  from: readonly string[],
): void {
  const sources = openings.get(label(flow)) ?? new Set();
  const all = [...sources, ...from];
  const allowsAnySource = from.length === 0 || all.some((sender) => sender === ANYBODY || sender.endsWith("/0"));
  openings.set(label(flow), new Set(allowsAnySource ? [ANYBODY] : all));
}

function label({ family, protocol, port }: Omit<Opening, "path" | "from">): string {
  return `${family} ${protocol}${port === undefined ? "" : ` ${port}`}`;
}
