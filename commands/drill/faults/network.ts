import type { Fleet } from "../../../clients/ssh/fleet.ts";
import { datacenterOf, type Fault, type FaultContext, listDatacenterServers, listOtherDatacenters } from "./fault.ts";
import { defineScriptedFault, assignScriptsToServers } from "./onMachines.ts";
import {
  renderNetworkPartitionScripts,
  renderMacBlockScripts,
  renderPacketFilterScripts,
  renderLinkDownScripts,
  renderInterfaceLookup,
  renderAddressBlockScripts,
  renderEndpointRejectScripts,
  renderGatewayLossScripts,
  renderIpv6RouteLossScripts,
  renderLargePacketLossScripts,
  renderPacketLossScripts,
  renderPortBlockScripts,
  type MacAddresses,
} from "./filters.ts";
import type { FaultScripts } from "./unit.ts";

/** Defines a fault that leaves the active load balancer running, and must move the VIPs within `seconds`. */
function definePartialFault(
  name: string,
  description: string,
  seconds: number,
  renderScripts: (context: FaultContext) => FaultScripts,
): Fault {
  return defineScriptedFault({
    name,
    description,
    kind: "other",
    recovery: { seconds, movesOnce: true },
    listAffectedServers: ({ activeBalancer: active }) => [active],
    scripts: (context) => assignScriptsToServers([context.activeBalancer], renderScripts(context)),
  });
}

/** Faults of network links, firewalls and whole datacenters. */
export const networkFaults: Fault[] = [
  defineScriptedFault({
    name: "link-down",
    description: "the active load balancer's external interface goes down",
    kind: "crash",
    listAffectedServers: ({ activeBalancer: active }) => [active],
    scripts: ({ fleet, activeBalancer: active }) =>
      assignScriptsToServers([active], renderLinkDownScripts(externalAddress(fleet, active))),
  }),
  defineScriptedFault({
    name: "ipv6-broken",
    description: "the active load balancer's external interface drops all IPv6 traffic, while IPv4 keeps working",
    kind: "other",
    recovery: { seconds: 2.5, movesOnce: true },
    listAffectedServers: ({ activeBalancer: active }) => [active],
    scripts: ({ fleet, activeBalancer: active }) =>
      assignScriptsToServers(
        [active],
        renderPacketFilterScripts(renderInterfaceLookup(externalAddress(fleet, active)), {
          in: 'iifname "$interface" meta nfproto ipv6 drop',
          out: 'oifname "$interface" meta nfproto ipv6 drop',
        }),
      ),
  }),
  definePartialFault(
    "gateway-lost",
    "the active load balancer can't reach the IPv4 gateway, but reaches its peers",
    2.5,
    renderGatewayLossScripts,
  ),
  definePartialFault(
    "ipv6-route-lost",
    "the active load balancer loses its IPv6 default route",
    2.5,
    renderIpv6RouteLossScripts,
  ),
  definePartialFault("backends-lost", "the active load balancer reaches no application server", 15, ({ fleet }) =>
    renderAddressBlockScripts(fleet.listServers("app-server").map((name) => fleet.outputs.servers[name]!.internal)),
  ),
  definePartialFault(
    "ports-blocked",
    "a firewall on the active load balancer drops new connections to the services",
    15,
    ({ fleet, activeBalancer: active }) => renderPortBlockScripts(externalAddress(fleet, active)),
  ),
  definePartialFault(
    "external-lossy",
    "the active load balancer's external interface loses 30% of its incoming packets",
    30,
    ({ fleet, activeBalancer: active }) => renderPacketLossScripts(externalAddress(fleet, active)),
  ),
  definePartialFault(
    "internal-lossy",
    "the active load balancer's internal interface loses 30% of its incoming packets",
    30,
    ({ fleet, activeBalancer: active }) => renderPacketLossScripts(fleet.outputs.servers[active]!.internal),
  ),
  definePartialFault(
    "large-packets-lost",
    "the active load balancer's external interface drops large packets, as with a wrong MTU",
    15,
    ({ fleet, activeBalancer: active }) => renderLargePacketLossScripts(externalAddress(fleet, active)),
  ),
  defineScriptedFault({
    name: "vrrp-filtered",
    description: "a firewall drops only the VRRP traffic to and from the active load balancer",
    kind: "other",
    listAffectedServers: ({ activeBalancer: active }) => [active],
    scripts: ({ activeBalancer: active }) =>
      assignScriptsToServers(
        [active],
        renderPacketFilterScripts("", { in: "meta l4proto vrrp drop", out: "meta l4proto vrrp drop" }),
      ),
  }),
  defineScriptedFault({
    name: "datacenter-cut-off",
    description: "the active load balancer's datacenter is partitioned from all other networks",
    kind: "crash",
    listAffectedServers: ({ fleet, activeBalancer: active }) =>
      listDatacenterServers(fleet, datacenterOf(fleet, active)),
    scripts: async ({ fleet, activeBalancer: active }) => {
      const machines = listDatacenterServers(fleet, datacenterOf(fleet, active));
      const macs = await queryMacAddresses(fleet, machines);
      const addresses = machines.map((name) => fleet.outputs.servers[name]!.internal);
      return assignScriptsToServers(machines, renderNetworkPartitionScripts(macs, addresses));
    },
  }),
  defineScriptedFault({
    name: "datacenters-apart",
    description:
      "the active load balancer's datacenter is partitioned from the next one, while the third can reach both",
    kind: "other",
    listAffectedServers: ({ fleet, activeBalancer: active }) => [
      ...listDatacenterServers(fleet, datacenterOf(fleet, active)),
      ...listDatacenterServers(fleet, listOtherDatacenters(fleet, active)[0]!),
    ],
    scripts: ({ fleet, activeBalancer: active }) =>
      separateServers(
        fleet,
        listDatacenterServers(fleet, datacenterOf(fleet, active)),
        listDatacenterServers(fleet, listOtherDatacenters(fleet, active)[0]!),
      ),
  }),
  defineScriptedFault({
    name: "datacenter-split",
    description: "the active load balancer's datacenter is partitioned from the others, but not from clients",
    kind: "other",
    recovery: { seconds: 30 },
    listAffectedServers: ({ fleet, activeBalancer: active }) =>
      listDatacenterServers(fleet, datacenterOf(fleet, active)),
    scripts: ({ fleet, activeBalancer: active }) => {
      const activeSide = listDatacenterServers(fleet, datacenterOf(fleet, active));
      const otherSide = fleet.listServers().filter((name) => !activeSide.includes(name));
      return separateServers(fleet, activeSide, otherSide);
    },
  }),
  defineScriptedFault({
    name: "app-servers-gone",
    description: "all application servers in one datacenter stop responding, preferably the active load balancer's",
    kind: "other",
    listAffectedServers: ({ fleet, activeBalancer: active }) => listNearestAppServers(fleet, active),
    scripts: ({ fleet, activeBalancer: active }) =>
      // Keep SSH open so that the fault can be reverted.
      assignScriptsToServers(
        listNearestAppServers(fleet, active),
        renderPacketFilterScripts("", { in: "tcp dport != 22 drop", out: "tcp sport != 22 drop" }),
      ),
  }),
  defineScriptedFault({
    name: "app-server-sick",
    description: "one application server loses the database and the stores, but passes its health check",
    kind: "other",
    recovery: { seconds: 10, keepsVips: true },
    affectsOnlyPages: true,
    listAffectedServers: ({ fleet, activeBalancer: active }) => listNearestAppServers(fleet, active).slice(0, 1),
    scripts: ({ fleet, activeBalancer: active }) =>
      assignScriptsToServers(
        listNearestAppServers(fleet, active).slice(0, 1),
        renderEndpointRejectScripts(fleet.outputs.listeners[active]!),
      ),
  }),
];

/** Makes each side drop the frames of the other. */
async function separateServers(
  fleet: Fleet,
  side: readonly string[],
  otherSide: readonly string[],
): Promise<Map<string, FaultScripts>> {
  const [macs, otherMacs] = [await queryMacAddresses(fleet, side), await queryMacAddresses(fleet, otherSide)];
  return new Map([
    ...assignScriptsToServers(side, renderMacBlockScripts(otherMacs)),
    ...assignScriptsToServers(otherSide, renderMacBlockScripts(macs)),
  ]);
}

function externalAddress(fleet: Fleet, machine: string): string {
  return fleet.outputs.servers[machine]!.external!.ipv4;
}

/** Lists the application servers in a load balancer's datacenter or, if that has none, in the next one that has. */
function listNearestAppServers(fleet: Fleet, balancer: string): string[] {
  const byDatacenter = [datacenterOf(fleet, balancer), ...listOtherDatacenters(fleet, balancer)].map((datacenter) =>
    fleet.listServers("app-server").filter((name) => datacenterOf(fleet, name) === datacenter),
  );
  return byDatacenter.find(({ length }) => length > 0) ?? [];
}

/** Returns the sorted MAC addresses of the servers, excluding loopback. */
async function queryMacAddresses(fleet: Fleet, machines: readonly string[]): Promise<MacAddresses> {
  const outputs = await Promise.all(machines.map((name) => fleet.runOrThrow(name, "cat /sys/class/net/*/address")));
  const loopback = "00:00:00:00:00:00";
  return [...new Set(outputs.join("\n").split(/\s+/))].filter((mac) => mac !== "" && mac !== loopback).sort();
}
