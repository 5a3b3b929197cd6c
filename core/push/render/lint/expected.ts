import { type FirewallRule, firewallZoneOf } from "../../../plan/firewall.ts";
import { type Bind, getRuleBackend, metricsBinds } from "../../../tiers/balancer/plan/haproxy.ts";
import type { Plan, PlannedServer } from "../../../plan/plan.ts";
import type { VirtualAddress } from "../../../tiers/balancer/plan/vrrp.ts";
import { MONITORING_PORTS, NODE_METRICS_BACKEND } from "../../../tiers/monitoring/monitoring.ts";

/*
 * Lists a server's planned settings as sentences, which are compared with the sentences parsed from its rendered files.
 */

export function listExpectedHaproxySettings(node: PlannedServer): string[] {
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

export function listExpectedKeepalivedSettings(node: PlannedServer): string[] {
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
export function listExpectedNftablesSettings(node: PlannedServer, { source, firewall: { flows } }: Plan): string[] {
  if (source === "existing") return [];
  const describeRule = ({ family, protocol, port, from }: FirewallRule): string =>
    `allows ${family} ${protocol}${port === undefined ? "" : ` ${port}`} from ${from.join(", ") || "anybody"}`;
  return [
    "the policy is drop",
    ...(node.role === "load-balancer"
      ? [
          ...prefixEachSetting(node.externalInterface, flows["lb-external"].map(describeRule)),
          ...prefixEachSetting(node.internalInterface, flows["lb-internal"].map(describeRule)),
        ]
      : prefixEachSetting("every interface", flows[firewallZoneOf(node)]!.map(describeRule))),
  ];
}

function prefixEachSetting(subject: string, facts: readonly string[]): string[] {
  return facts.map((fact) => `${subject} ${fact}`);
}
