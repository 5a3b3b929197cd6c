import { parseNetwork, type Family } from "../../config/ip";
import type { Problem } from "../../config/problems";
import type { Service, Spec } from "../../config/spec";
import { SSH_PORT, type Flow, type Zone, zoneOf } from "../firewall";
import { METRICS_PORT } from "../haproxy";
import type { Plan } from "../plan";
import { contradiction, groupBy } from "./report";

const FILE = "core/plan/firewall.ts";
const ANYBODY = "anybody";

/** What must come in, and nothing else may. */
export interface Opening {
  family: Family;
  protocol: Flow["protocol"];
  port?: number;
  from: string[];
  /** The key of the stack file that asks for it. */
  path: string;
}

/** From outside both firewalls, the machines' and the cloud's, let in what the stack file says, and nothing else. */
export function* checkFirewall(spec: Spec, planned: Plan): Iterable<Problem> {
  // Of hosts that exist, the firewall is somebody else's.
  if (planned.source === "existing") return;
  yield* checkOpenings(planned, "lb-external", outside(spec), { among: isAskedFor });
  if (planned.firewall.masquerade !== spec.internal.cidr) {
    const cause = `load balancers masquerade ${planned.firewall.masquerade}, but the internal network is ${spec.internal.cidr}`;
    yield contradiction("internal.cidr", cause, FILE);
  }
}

/** By a key of the stack file; pings and adverts are the plan's decision. */
export function isAskedFor({ protocol }: Flow): boolean {
  return protocol !== "icmp" && protocol !== "vrrp";
}

/** Whether both firewalls of a zone let in these, and nothing else. */
export function* checkOpenings(
  planned: Plan,
  zone: Zone,
  wanted: Opening[],
  { inCloud = wanted, among = () => true }: { inCloud?: Opening[]; among?: (flow: Flow) => boolean },
): Iterable<Problem> {
  const { flows, cloudFlows } = planned.firewall;
  const members = zoneMembers(planned);
  yield* checkZone(`the servers' firewall (${zone})`, flows[zone]?.filter(among) ?? [], wanted, (flow) => flow.from);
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
  const inside = (nodes: { internal: string }[]): Record<Family, string[]> => ({
    ipv4: nodes.map((node) => node.internal),
    ipv6: [],
  });
  return {
    "lb-external": {
      ipv4: loadBalancers.map((node) => node.external.ipv4),
      ipv6: loadBalancers.flatMap((node) => node.external.ipv6 ?? []),
    },
    "lb-internal": inside(loadBalancers),
    database: inside(witness ? [...databases, witness] : databases),
    app: inside(appServers),
    ...Object.fromEntries([...groupBy(stores, zoneOf)].map(([zone, nodes]) => [zone, inside(nodes)])),
  };
}

/** What Neutron lets in besides, by the name of a group whose ports may send for others: allowed address pairs that are ranges. */
function passedOn({ loadBalancers }: Plan, zone: Zone): string[] {
  if (zone !== "lb-external" && zone !== "lb-internal") return [];
  const pairs = loadBalancers.flatMap((node) => (zone === "lb-internal" ? node.internalPairs : node.externalPairs));
  return [...new Set(pairs.filter((pair) => pair.includes("/")))];
}

function outside(spec: Spec): Opening[] {
  const families: Family[] = spec.external.ipv6 ? ["ipv4", "ipv6"] : ["ipv4"];
  return families.flatMap((family): Opening[] => {
    const served = new Set(spec.vips.filter((vip) => vip[family] !== undefined).map((vip) => vip.name));
    const named = (path: string, port: number, networks: string[]): Opening[] => {
      const from = networks.filter((text) => parseNetwork(text)?.family === family);
      return from.length === 0 ? [] : [{ family, protocol: "tcp", port, from, path }];
    };
    return [
      ...named("ssh.allowedFrom", SSH_PORT, spec.ssh.allowedFrom),
      ...named("monitoring.from", METRICS_PORT, spec.monitoring.from),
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
  where: string,
  flows: Flow[],
  wanted: Opening[],
  senders: (flow: Flow) => readonly string[],
): Iterable<Problem> {
  const open = new Map<string, Set<string>>();
  for (const flow of flows) admit(open, flow, senders(flow));
  const needed = new Map<string, Set<string>>();
  const paths = new Map<string, string>();
  for (const opening of wanted) {
    admit(needed, opening, opening.from);
    if (!paths.has(label(opening))) paths.set(label(opening), opening.path);
  }
  for (const [what, from] of needed) {
    const admitted = open.get(what);
    const path = paths.get(what)!;
    if (!admitted) {
      yield contradiction(path, `${where} does not let in ${what}, from ${[...from].join(", ")}`, FILE);
      continue;
    }
    const kept = [...from].filter((sender) => !admitted.has(sender));
    const strangers = [...admitted].filter((sender) => !from.has(sender));
    if (strangers.length > 0) {
      const cause = `${where} lets in ${what} from ${strangers.join(", ")}, but only ${[...from].join(", ")} may`;
      yield contradiction(path, cause, FILE);
    } else if (kept.length > 0) {
      yield contradiction(path, `${where} does not let in ${what} from ${kept.join(", ")}`, FILE);
    }
  }
  for (const what of open.keys()) {
    if (!needed.has(what))
      yield contradiction("(firewall)", `${where} lets in ${what}, which nothing here serves`, FILE);
  }
}

/** Whoever admits anybody names nobody else. */
function admit(
  openings: Map<string, Set<string>>,
  flow: Omit<Opening, "path" | "from">,
  from: readonly string[],
): void {
  const senders = openings.get(label(flow)) ?? new Set();
  const all = [...senders, ...from];
  const anybody = from.length === 0 || all.some((sender) => sender === ANYBODY || sender.endsWith("/0"));
  openings.set(label(flow), new Set(anybody ? [ANYBODY] : all));
}

function label({ family, protocol, port }: Omit<Opening, "path" | "from">): string {
  return `${family} ${protocol}${port === undefined ? "" : ` ${port}`}`;
}
