import type { Fleet } from "../../clients/ssh/fleet";
import { datacenterOf, type Fault, listDatacenterServers, listOtherDatacenters } from "./fault";
import { defineScriptedFault, assignScriptsToServers } from "./onMachines";
import {
  renderNetworkPartitionScripts,
  renderMacBlockScripts,
  renderPacketFilterScripts,
  renderLinkDownScripts,
  renderInterfaceLookup,
  type MacAddresses,
} from "./filters";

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
    scripts: async ({ fleet, activeBalancer: active }) => {
      const activeSide = listDatacenterServers(fleet, datacenterOf(fleet, active));
      const otherSide = listDatacenterServers(fleet, listOtherDatacenters(fleet, active)[0]!);
      const [macs, otherMacs] = [await queryMacAddresses(fleet, activeSide), await queryMacAddresses(fleet, otherSide)];
      return new Map([
        ...assignScriptsToServers(activeSide, renderMacBlockScripts(otherMacs)),
        ...assignScriptsToServers(otherSide, renderMacBlockScripts(macs)),
      ]);
    },
  }),
  defineScriptedFault({
    name: "app-servers-gone",
    description: "all application servers in the active load balancer's datacenter stop responding",
    kind: "other",
    listAffectedServers: ({ fleet, activeBalancer: active }) => listAppServers(fleet, datacenterOf(fleet, active)),
    scripts: ({ fleet, activeBalancer: active }) =>
      // Keep SSH open so that the fault can be reverted.
      assignScriptsToServers(
        listAppServers(fleet, datacenterOf(fleet, active)),
        renderPacketFilterScripts("", { in: "tcp dport != 22 drop", out: "tcp sport != 22 drop" }),
      ),
  }),
];

function externalAddress(fleet: Fleet, machine: string): string {
  return fleet.outputs.servers[machine]!.external!.ipv4;
}

function listAppServers(fleet: Fleet, datacenter: string): string[] {
  const servers = fleet.outputs.servers;
  return fleet.listServers("app-server").filter((name) => servers[name]!.datacenter === datacenter);
}

/** Returns the sorted MAC addresses of the servers, excluding loopback. */
async function queryMacAddresses(fleet: Fleet, machines: readonly string[]): Promise<MacAddresses> {
  const outputs = await Promise.all(machines.map((name) => fleet.runOrThrow(name, "cat /sys/class/net/*/address")));
  const loopback = "00:00:00:00:00:00";
  return [...new Set(outputs.join("\n").split(/\s+/))].filter((mac) => mac !== "" && mac !== loopback).sort();
}
