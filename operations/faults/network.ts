import type { Fleet } from "../../clients/ssh/fleet";
import { datacenterOf, type Fault, machinesOf, otherDatacenters } from "./fault";
import { onMachines, same } from "./onMachines";
import { cutOff, dropFrom, filtered, linkDown, ownInterface, type Cards } from "./filters";

/** Faults of network links, firewalls and whole datacenters. */
export const networkFaults: Fault[] = [
  onMachines({
    name: "link-down",
    does: "the active load balancer's external interface goes down",
    kind: "crash",
    hits: ({ active }) => [active],
    scripts: ({ fleet, active }) => same([active], linkDown(externalAddress(fleet, active))),
  }),
  onMachines({
    name: "ipv6-broken",
    does: "the active load balancer's external interface drops all IPv6 traffic, while IPv4 keeps working",
    kind: "other",
    hits: ({ active }) => [active],
    scripts: ({ fleet, active }) =>
      same(
        [active],
        filtered(ownInterface(externalAddress(fleet, active)), {
          in: 'iifname "$interface" meta nfproto ipv6 drop',
          out: 'oifname "$interface" meta nfproto ipv6 drop',
        }),
      ),
  }),
  onMachines({
    name: "vrrp-filtered",
    does: "a firewall drops only the VRRP traffic to and from the active load balancer",
    kind: "other",
    hits: ({ active }) => [active],
    scripts: ({ active }) =>
      same([active], filtered("", { in: "meta l4proto vrrp drop", out: "meta l4proto vrrp drop" })),
  }),
  onMachines({
    name: "datacenter-cut-off",
    does: "the active load balancer's datacenter is partitioned from all other networks",
    kind: "crash",
    hits: ({ fleet, active }) => machinesOf(fleet, datacenterOf(fleet, active)),
    scripts: async ({ fleet, active }) => {
      const machines = machinesOf(fleet, datacenterOf(fleet, active));
      const macs = await cardsOf(fleet, machines);
      const addresses = machines.map((name) => fleet.outputs.servers[name]!.internal);
      return same(machines, cutOff(macs, addresses));
    },
  }),
  onMachines({
    name: "datacenters-apart",
    does: "the active load balancer's datacenter is partitioned from the next one, while the third can reach both",
    kind: "other",
    hits: ({ fleet, active }) => [
      ...machinesOf(fleet, datacenterOf(fleet, active)),
      ...machinesOf(fleet, otherDatacenters(fleet, active)[0]!),
    ],
    scripts: async ({ fleet, active }) => {
      const activeSide = machinesOf(fleet, datacenterOf(fleet, active));
      const otherSide = machinesOf(fleet, otherDatacenters(fleet, active)[0]!);
      const [macs, otherMacs] = [await cardsOf(fleet, activeSide), await cardsOf(fleet, otherSide)];
      return new Map([...same(activeSide, dropFrom(otherMacs)), ...same(otherSide, dropFrom(macs))]);
    },
  }),
  onMachines({
    name: "app-servers-gone",
    does: "all application servers in the active load balancer's datacenter stop responding",
    kind: "other",
    hits: ({ fleet, active }) => appServers(fleet, datacenterOf(fleet, active)),
    scripts: ({ fleet, active }) =>
      // Keep SSH open so that the fault can be reverted.
      same(
        appServers(fleet, datacenterOf(fleet, active)),
        filtered("", { in: "tcp dport != 22 drop", out: "tcp sport != 22 drop" }),
      ),
  }),
];

function externalAddress(fleet: Fleet, machine: string): string {
  return fleet.outputs.servers[machine]!.external!.ipv4;
}

function appServers(fleet: Fleet, datacenter: string): string[] {
  const servers = fleet.outputs.servers;
  return fleet.names("app-server").filter((name) => servers[name]!.datacenter === datacenter);
}

/** Returns the sorted MAC addresses of the servers, excluding loopback. */
async function cardsOf(fleet: Fleet, machines: readonly string[]): Promise<Cards> {
  const outputs = await Promise.all(machines.map((name) => fleet.must(name, "cat /sys/class/net/*/address")));
  const loopback = "00:00:00:00:00:00";
  return [...new Set(outputs.join("\n").split(/\s+/))].filter((mac) => mac !== "" && mac !== loopback).sort();
}
