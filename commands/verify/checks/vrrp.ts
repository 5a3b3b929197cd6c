import { holdsVip } from "../../../clients/ssh/balancers/vipHolders.ts";
import { type Finding, createRedeployFinding, REPAIR_COMMAND } from "../finding.ts";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import type { MachineFacts } from "../gather/facts.ts";
import { filesOf } from "../../../core/state/ServerFiles.ts";

/** A deployed server and the facts collected from it. */
export interface InspectedServer {
  machine: DeployedMachine;
  facts: MachineFacts;
}

/**
 * Checks that there is one VRRP master, that it alone holds all VIPs including the gateway, and that no load balancer
 * is still in maintenance mode.
 *
 * @param allInspected whether every load balancer was inspected. If not, the master may be an unreachable one.
 */
export function checkVrrp(inspectedServers: readonly InspectedServer[], allInspected: boolean): Finding[] {
  const balancers = inspectedServers.filter(({ machine }) => machine.role === "load-balancer");
  if (balancers.some(({ machine }) => filesOf(machine).usesOwnConfig))
    return checkIndependentVips(balancers, allInspected);
  const groups = new Set(
    balancers.flatMap(({ facts }) => [...facts.runtimeStatusFiles.keys()].filter((name) => isVrrpGroupStateFile(name))),
  );
  return [
    ...[...groups].flatMap((group) => checkSingleVrrpMaster(balancers, group, allInspected)),
    ...checkVips(balancers, allInspected),
    ...balancers.flatMap(({ machine, facts }) => [
      ...checkMaintenanceMode(machine, facts),
      ...checkUnknownVrrpSenders(machine, facts),
    ]),
  ];
}

const isVrrpGroupStateFile = (mark: string): boolean => mark.startsWith("group-") && !mark.endsWith(".new");

export function isMaster({ machine, facts }: InspectedServer): boolean {
  // The operator's own keepalived.conf does not record its VRRP states.
  if (filesOf(machine).usesOwnConfig)
    return filesOf(machine).vipAddresses.some((vip) => holdsVip(facts.addresses, vip));
  return [...facts.runtimeStatusFiles].some(([mark, state]) => isVrrpGroupStateFile(mark) && state === "MASTER");
}

function checkSingleVrrpMaster(balancers: readonly InspectedServer[], group: string, allInspected: boolean): Finding[] {
  const masters = balancers
    .filter(({ facts }) => facts.runtimeStatusFiles.get(group) === "MASTER")
    .map(({ machine }) => machine.name);
  if (masters.length === 1 || (masters.length === 0 && !allInspected)) return [];
  return [
    {
      check: "vrrp",
      where: [...masters].sort().join(", ") || "load balancers",
      what: `sync group ${group.slice("group-".length)}`,
      severity: "drift",
      expected: "one master",
      found: masters.length === 0 ? "none" : `${masters.length} masters`,
      hint: "check that the load balancers can reach each other over VRRP (IP protocol 112), and see journalctl -u keepalived on each",
    },
  ];
}

function checkVips(balancers: readonly InspectedServer[], allInspected: boolean): Finding[] {
  const vips = new Set(
    balancers
      .flatMap(({ machine }) => filesOf(machine).vips)
      .map((vip) => `${vip.interface} ${vip.address}/${vip.prefixLength}`),
  );
  return [...vips].flatMap((vip) => {
    const holders = balancers.filter(({ facts }) => holdsVip(facts.addresses, vip));
    const [device, address] = vip.split(" ");
    const backupHolders = holders.filter((inspected) => !isMaster(inspected));
    const findings = backupHolders.map(({ machine }) =>
      createRedeployFinding("config", {
        check: "vrrp",
        where: machine.name,
        what: address!,
        expected: "only on the master",
        found: `on ${device} of a backup`,
      }),
    );
    if (holders.length > backupHolders.length) return findings;
    const master = balancers.find(isMaster)?.machine.name;
    if (master !== undefined) {
      findings.push(
        createRedeployFinding("config", {
          check: "vrrp",
          where: master,
          what: address!,
          expected: "on the master",
          found: "missing",
        }),
      );
    } else if (allInspected && backupHolders.length === 0) {
      findings.push({
        check: "vrrp",
        where: "load balancers",
        what: address!,
        severity: "drift",
        expected: "on one load balancer",
        found: "on none",
        hint: "systemctl status keepalived on each load balancer",
      });
    }
    return findings;
  });
}

/** Checks that each VIP has one holder. Independent VRRP instances may have different masters. */
function checkIndependentVips(balancers: readonly InspectedServer[], allInspected: boolean): Finding[] {
  const vips = new Set(balancers.flatMap(({ machine }) => filesOf(machine).vipAddresses));
  return [...vips].flatMap((vip): Finding[] => {
    const holders = balancers.filter(({ facts }) => holdsVip(facts.addresses, vip)).map(({ machine }) => machine.name);
    if (holders.length === 1 || (holders.length === 0 && !allInspected)) return [];
    return [
      {
        check: "vrrp",
        where: "load balancers",
        what: vip,
        severity: "drift",
        expected: "on one load balancer",
        found: `on ${holders.sort().join(" and ") || "none"}`,
        hint: "see journalctl -u keepalived on each load balancer",
      },
    ];
  });
}

function checkMaintenanceMode(machine: DeployedMachine, facts: MachineFacts): Finding[] {
  if (!facts.runtimeStatusFiles.has("maintenance")) return [];
  return [
    {
      check: "vrrp",
      where: machine.name,
      what: "/run/ha-cluster/maintenance",
      severity: "drift",
      expected: "not in maintenance mode, unless maintenance is in progress",
      found: "marked for maintenance, so it gives up its VIPs",
      hint: `rm /run/ha-cluster/maintenance on ${machine.name}, or ${REPAIR_COMMAND}`,
      repair: { kind: "unmark" },
    },
  ];
}

/** Reports VRRP advertisements from unknown senders. They are harmless as long as the firewall drops them. */
function checkUnknownVrrpSenders({ name }: DeployedMachine, { droppedAdverts }: MachineFacts): Finding[] {
  if (droppedAdverts <= 0) return [];
  return [
    {
      check: "vrrp",
      where: name,
      what: "VRRP adverts from unknown senders",
      severity: "warning",
      expected: "none",
      found: `${droppedAdverts} VRRP advertisements from unknown senders were dropped during the check`,
      hint: `the sender is a load balancer that the last \`pulumi up\` did not reach, or a host trying to take over the VIPs; identify it with tcpdump -eni any 'ip proto 112 or ip6 proto 112' on ${name}, and report a foreign host to your provider`,
    },
  ];
}
