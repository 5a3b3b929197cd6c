import { type Flow, zoneOf } from "../../plan/firewall";
import { type Bind, metricsBinds } from "../../plan/haproxy";
import type { Plan, PlannedServer } from "../../plan/plan";
import type { VirtualAddress } from "../../plan/vrrp";

/* What the plan has decided for a server, in the sentences that parse.ts makes of its files. */

export function meantHaproxy(node: PlannedServer): string[] {
  if (node.role !== "load-balancer") return [];
  const { frontends, backends, metrics } = node.haproxy;
  const bound = ({ address, port, certificate, otherCertificates = [], certificateList }: Bind): string =>
    [
      `binds ${address}:${port}`,
      ...(certificate === undefined
        ? []
        : [certificate, ...(certificateList === undefined ? otherCertificates : [certificateList])]),
    ].join(" with ");
  return [
    ...frontends.flatMap(({ name, mode, binds, rules }) => {
      const led = rules
        .flatMap(({ action }) => ("backend" in action ? [action.backend, action.webSocketBackend ?? []].flat() : []))
        .map((backend) => `leads to ${backend}`);
      return of(`frontend ${name}`, [`speaks ${mode}`, ...binds.map(bound), ...new Set(led)]);
    }),
    ...of("frontend metrics", ["speaks http", ...metricsBinds(metrics).map(bound)]),
    ...backends.flatMap(({ name, mode, servers }) =>
      of(`backend ${name}`, [
        `speaks ${mode}`,
        ...servers.map(
          (each) => `checks ${each.name} at ${each.address}:${each.port}${each.backup ? ", a backup" : ""}`,
        ),
      ]),
    ),
  ];
}

export function meantVrrp(node: PlannedServer): string[] {
  if (node.role !== "load-balancer") return [];
  const shown = (vip: VirtualAddress): string => `${vip.address}/${vip.prefixLength} dev ${vip.interface}`;
  return node.syncGroup.instances.flatMap((each) => [
    `${node.syncGroup.name} has group ${each.name}`,
    ...of(`${each.name} has`, [
      `interface ${each.interface}`,
      `virtual_router_id ${each.routerId}`,
      `priority ${each.priority}`,
      `advert_int ${each.advertInterval}`,
      `version ${each.version}`,
      ...(each.transport === "unicast"
        ? [`unicast_src_ip ${each.sourceIp}`, ...of("unicast_peer", each.peers)]
        : [`mcast_src_ip ${each.sourceIp}`]),
      ...of("virtual_ipaddress", [each.virtualAddress, ...each.furtherAddresses].map(shown)),
      ...of("virtual_ipaddress_excluded", each.excludedAddresses.map(shown)),
    ]),
  ]);
}

/** Of hosts that exist, the firewall is somebody else's. */
export function meantFlows(node: PlannedServer, { source, firewall: { flows } }: Plan): string[] {
  if (source === "existing") return [];
  const admits = ({ family, protocol, port, from }: Flow): string =>
    `lets in ${family} ${protocol}${port === undefined ? "" : ` ${port}`} from ${from.join(", ") || "anybody"}`;
  return [
    "the policy is drop",
    ...(node.role === "load-balancer"
      ? [
          ...of(node.externalInterface, flows["lb-external"].map(admits)),
          ...of(node.internalInterface, flows["lb-internal"].map(admits)),
        ]
      : of("every interface", flows[zoneOf(node)]!.map(admits))),
  ];
}

function of(subject: string, facts: readonly string[]): string[] {
  return facts.map((fact) => `${subject} ${fact}`);
}
