import { type FirewallRule, firewallZoneOf } from "../../../core/plan/firewall.ts";
import { listServers, type Plan, type PlannedServer } from "../../../core/plan/plan.ts";
import { renderServerFiles } from "../../../core/push/render/serverFiles.ts";
import { type Bind, getRuleBackend, metricsBinds } from "../../../core/tiers/balancer/plan/haproxy.ts";
import type { VirtualAddress } from "../../../core/tiers/balancer/plan/vrrp.ts";
import { EXTRA_LINE_COMMENT } from "../../../core/tiers/balancer/render/haproxySyntax.ts";
import { MONITORING_PORTS, NODE_METRICS_BACKEND } from "../../../core/tiers/monitoring/monitoring.ts";
import { SAMPLES } from "../samples.ts";
import { HAPROXY_AGENT_PORT } from "../../../core/tiers/app/agent.ts";
import { assertSameItems } from "./assertSameItems.ts";

/**
 * Asserts that the rendered files have the planned settings and no others. The daemons' own syntax checks accept a
 * missing or extra bind, peer or rule. Both sides are turned into sentences, which are then compared.
 *
 * @param edit lets the oracle's own test damage the files
 */
export function assertRenderedFiles(plan: Plan, edit = (text: string) => text): void {
  for (const node of listServers(plan)) {
    const files = renderServerFiles(plan, node, SAMPLES);
    for (const [path, parse, expected] of [
      ["/etc/haproxy/haproxy.cfg", parseHaproxySettings, listExpectedHaproxySettings(node)],
      ["/etc/keepalived/keepalived.conf", parseKeepalivedSettings, listExpectedKeepalivedSettings(node)],
      ["/etc/nftables.conf", parseNftablesSettings, listExpectedNftablesSettings(node, plan)],
    ] as const) {
      const text = edit(files.find((each) => each.path === path)?.text ?? "");
      assertSameItems(parse(text), expected, `${path} on ${node.id}`);
    }
  }
}

function listExpectedHaproxySettings(node: PlannedServer): string[] {
  if (node.role !== "load-balancer") return [];
  const { frontends, backends, metrics } = node.haproxy;
  const describeBind = ({ address, port, certificate, otherCertificates = [], certificateList }: Bind): string =>
    [
      `binds ${address}:${port}`,
      ...(certificate === undefined
        ? []
        : [certificate, ...(certificateList === undefined ? otherCertificates : [certificateList])]),
    ].join(" with ");
  return [
    ...frontends.flatMap(({ name, mode, binds, rules }) => {
      const routes = rules.map((rule) => `routes to ${getRuleBackend(rule)}`);
      return prefixEachSetting(`frontend ${name}`, [
        `has mode ${mode}`,
        ...binds.map(describeBind),
        ...new Set(routes),
      ]);
    }),
    ...prefixEachSetting("frontend metrics", ["has mode http", ...metricsBinds(metrics).map(describeBind)]),
    ...(metrics.servers
      ? [
          `frontend metrics routes to ${NODE_METRICS_BACKEND}`,
          ...prefixEachSetting(`backend ${NODE_METRICS_BACKEND}`, [
            "has mode http",
            `never checks exporter at 0.0.0.0:${MONITORING_PORTS.node}`,
          ]),
        ]
      : []),
    ...backends.flatMap(({ name, mode, servers, check }) =>
      prefixEachSetting(`backend ${name}`, [
        `has mode ${mode}`,
        ...servers.map(
          (each) =>
            `${check.kind === "none" ? "never checks" : "checks"} ${each.name} at ${each.address}:${each.port}${each.backup ? ", a backup" : ""}`,
        ),
      ]),
    ),
  ];
}

function listExpectedKeepalivedSettings(node: PlannedServer): string[] {
  if (node.role !== "load-balancer") return [];
  const formatVip = (vip: VirtualAddress): string => `${vip.address}/${vip.prefixLength} dev ${vip.interface}`;
  return node.syncGroup.instances.flatMap((each) => [
    `${node.syncGroup.name} has group ${each.name}`,
    ...prefixEachSetting(`${each.name} has`, [
      `interface ${each.interface}`,
      `virtual_router_id ${each.routerId}`,
      `priority ${each.priority}`,
      `advert_int ${each.advertInterval}`,
      `version ${each.version}`,
      ...(each.transport === "unicast"
        ? [`unicast_src_ip ${each.sourceIp}`, ...prefixEachSetting("unicast_peer", each.peers)]
        : [`mcast_src_ip ${each.sourceIp}`]),
      ...prefixEachSetting("virtual_ipaddress", [each.virtualAddress, ...each.additionalAddresses].map(formatVip)),
      ...prefixEachSetting("virtual_ipaddress_excluded", each.excludedAddresses.map(formatVip)),
    ]),
  ]);
}

/** Lists a server's planned nftables rules. Empty for existing hosts, whose firewall ha-cluster does not manage. */
function listExpectedNftablesSettings(node: PlannedServer, { source, firewall, appServers }: Plan): string[] {
  const { flows, masquerade } = firewall;
  if (source === "existing") return [];
  const describeRule = ({ family, protocol, port, from }: FirewallRule): string =>
    `allows ${family} ${protocol}${port === undefined ? "" : ` ${port}`} from ${from.join(", ") || "anybody"}`;
  // An application server admits only what concerns its own group.
  const narrowToGroup = (rule: FirewallRule): FirewallRule[] => {
    if (node.role !== "app-server") return [rule];
    if (rule.fromZone === "app") return [{ ...rule, from: [node.internal, ...node.neighbours].sort() }];
    const isForOthers = appServers.some(({ port }) => port === rule.port && port !== node.port);
    const isElection = rule.port === HAPROXY_AGENT_PORT && rule.from.includes(masquerade);
    const holdsElections = Object.keys(node.jobs ?? {}).length > 0 || node.singletonWorkers !== undefined;
    return isForOthers || (isElection && !holdsElections) ? [] : [rule];
  };
  return [
    "the policy is drop",
    ...(node.role === "load-balancer"
      ? [
          ...prefixEachSetting(node.externalInterface, flows["lb-external"].map(describeRule)),
          ...prefixEachSetting(node.internalInterface, flows["lb-internal"].map(describeRule)),
        ]
      : prefixEachSetting(
          "every interface",
          flows[node.role === "host" ? "host" : firewallZoneOf(node)]!.flatMap(narrowToGroup).map(describeRule),
        )),
  ];
}

function prefixEachSetting(subject: string, facts: readonly string[]): string[] {
  return facts.map((fact) => `${subject} ${fact}`);
}

/** Lists the frontends with their binds, certificates and backends, and the backends with their servers. */
function parseHaproxySettings(text: string): string[] {
  const generated = text
    .split("\n")
    .filter((line) => !line.endsWith(EXTRA_LINE_COMMENT))
    .join("\n");
  return captureGroups(generated, /^((?:front|back)end \S+)\n((?: .*\n)*)/gm).flatMap(([section, body]) =>
    [
      ...captureGroups(body, /^ +mode (\S+)/gm).map(([mode]) => `has mode ${mode}`),
      ...captureGroups(body, /^ +bind (\S+)(.*)/gm).map(([address, options]) =>
        [`binds ${address}`, ...captureGroups(options, / crt(?:-list)? (\S+)/g).flat()].join(" with "),
      ),
      ...new Set(captureGroups(body, /^ +(?:use|default)_backend (\S+)/gm).map(([name]) => `routes to ${name}`)),
      ...captureGroups(body, /^ +server (\S+) (\S+)(.*)/gm).map(([name, address, options]) => {
        const has = (word: string): boolean => options.split(" ").includes(word);
        return `${has("check") ? "checks" : "never checks"} ${name} at ${address}${has("backup") ? ", a backup" : ""}`;
      }),
    ].map((fact) => `${section} ${fact}`),
  );
}

/** Lists the sync group's members, and the addresses and peers of each VRRP instance. */
function parseKeepalivedSettings(text: string): string[] {
  return captureGroups(text, /^vrrp_(?:instance|sync_group) (\S+) \{\n([^]*?)^\}/gm).flatMap(([name, body]) =>
    [
      ...captureGroups(body, /^ +((?:interface|virtual_router_id|priority|advert_int|version|\w+_src_ip) .*)/gm).flat(),
      ...captureGroups(body, /^ +(group|unicast_peer|virtual_ipaddress\w*) \{\n([^}]*)/gm).flatMap(([list, items]) =>
        captureGroups(items, /^ +(\S+(?: dev \S+)?)/gm).map(([item]) => `${list} ${item}`),
      ),
    ].map((fact) => `${name} has ${fact}`),
  );
}

/** Matches the nftables rules that every server has, whatever the plan: replies, loopback and neighbour discovery. */
const STANDARD_RULE_PATTERN = /^(ct state (established|untracked)|iifname "lo"$|icmpv6 type )/;

/** Lists the traffic that the nftables input chain allows. */
function parseNftablesSettings(text: string): string[] {
  return captureGroups(text, /hook input priority filter; policy (\w+);\n([^]*?)^ +\}/gm).flatMap(([policy, body]) => [
    `the policy is ${policy}`,
    ...captureGroups(body, /^ +([^#\n]*?) ?\baccept(?: comment .*)?$/gm)
      .filter(([rule]) => !STANDARD_RULE_PATTERN.test(rule))
      .map(([rule]) => {
        const device = /iifname "(\S+)"/.exec(rule)?.[1] ?? "every interface";
        const family = /ip6 saddr|nfproto ipv6/.test(rule)
          ? "ipv6"
          : /ip saddr|nfproto ipv4/.test(rule)
            ? "ipv4"
            : "any";
        const protocol =
          (/(\w+) dport (.+)/.exec(rule) ?? /l4proto (?:ipv6-)?(.+)/.exec(rule))?.slice(1).join(" ") ?? "any";
        const from = /saddr (?:\{ (.*?) \}|(\S+))/.exec(rule)?.slice(1).join("") ?? "anybody";
        return `${device} allows ${family} ${protocol} from ${from}`;
      }),
  ]);
}

/** Returns the capture groups of each match, up to three. */
function captureGroups(text: string, pattern: RegExp): [string, string, string][] {
  return [...text.matchAll(pattern)].map((match) => match.slice(1) as [string, string, string]);
}
