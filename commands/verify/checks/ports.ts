import { type Finding, REPAIR_COMMAND } from "../finding.ts";
import type { DeployedMachine, DeployedPort } from "../../../clients/pulumi/deployed.ts";
import { type PreviewStep } from "../../../clients/pulumi/previewSteps.ts";
import type { NeutronPort } from "../../../clients/openstack/neutron.ts";
import { getResourceMachineId, PORT_TYPE, getUrnType } from "../../../core/state/resources.ts";

/** Reports Neutron ports that are missing, replaced, detached or absent from the Pulumi state. */
export function checkNeutronPorts(machines: readonly DeployedMachine[], ports: readonly NeutronPort[]): Finding[] {
  return machines.flatMap((machine) =>
    machine.ports.flatMap((port) => {
      const actual = ports.find(({ id }) => id === port.id);
      if (!actual) return [createMissingPortFinding(machine, port, ports)];
      if (port.urn === undefined) return [createUntrackedPortFinding(machine, actual)];
      return machine.server === undefined ? [] : checkPortAttachment(machine, machine.server.id, actual);
    }),
  );
}

/**
 * Returns the URNs of missing Neutron ports and of servers with a missing or detached port, so that the general drift
 * check does not report them again.
 */
export function listUrnsWithPortFindings(
  machines: readonly DeployedMachine[],
  ports: readonly NeutronPort[],
): Set<string> {
  return new Set(
    machines
      .filter(
        (machine) =>
          hasMissingOrDetachedPort(machine, ports) || machine.ports.some((port) => isPortMissing(port, ports)),
      )
      .flatMap(({ server, ports: deployedPorts }) => [
        ...deployedPorts.filter((port) => isPortMissing(port, ports)).flatMap(({ urn }) => urn ?? []),
        ...(server ? [server.urn] : []),
      ]),
  );
}

/**
 * Whether a Pulumi preview step recreates a deleted Neutron port that a refresh has removed from the state. Such a port
 * is already reported as missing.
 */
export function isStepCreatingMissingPort(
  { op, urn }: PreviewStep,
  machines: readonly DeployedMachine[],
  ports: readonly NeutronPort[],
): boolean {
  const type = getUrnType(urn);
  if (op !== "create" || type !== PORT_TYPE) return false;
  const machine = machines.find(({ id }) => id === getResourceMachineId({ urn, type }));
  return machine?.ports.some((port) => port.urn === undefined && isPortMissing(port, ports)) === true;
}

/** Lists the servers with a missing or detached Neutron port, which may be the cause of their other problems. */
export function listDisconnectedServers(machines: readonly DeployedMachine[], ports: readonly NeutronPort[]): string[] {
  return machines.filter((machine) => hasMissingOrDetachedPort(machine, ports)).map(({ name }) => name);
}

function hasMissingOrDetachedPort(machine: DeployedMachine, ports: readonly NeutronPort[]): boolean {
  const { server } = machine;
  return machine.ports.some((port) => {
    const actual = ports.find(({ id }) => id === port.id) ?? findSubstitutePort(machine, port, ports);
    return actual === undefined || (server !== undefined && actual.device_id !== server.id);
  });
}

function isPortMissing({ id }: DeployedPort, ports: readonly NeutronPort[]): boolean {
  return !ports.some((each) => each.id === id);
}

function createMissingPortFinding(
  machine: DeployedMachine,
  port: DeployedPort,
  ports: readonly NeutronPort[],
): Finding {
  const { name, server, commands } = machine;
  const substitute = findSubstitutePort(machine, port, ports);
  const found = substitute ? `replaced by another port (${substitute.id})` : "missing";
  const finding = createPortFinding(
    name,
    port.name,
    port.id === "" ? "present" : `the deployed port (${port.id})`,
    found,
  );
  if (substitute) {
    const detachCommand =
      server && substitute.device_id === server.id ? `openstack server remove port ${name} ${substitute.id}; ` : "";
    const disconnectNote = detachCommand === "" ? "" : " (the server is disconnected until then)";
    return {
      ...finding,
      hint: `${detachCommand}openstack port delete ${substitute.id}; then ${REPAIR_COMMAND} recreates the original port${disconnectNote}`,
    };
  }
  // The Neutron port needs no reattaching: an unconfigured server has nothing to preserve, and a missing server gets
  // its ports when it is created.
  if (server === undefined || commands.config === undefined)
    return { ...finding, hint: "pulumi up --refresh", repair: { kind: "refresh" } };
  return {
    ...finding,
    hint: `${REPAIR_COMMAND}: ${describeReattachment(name)}`,
    repair: { kind: "attach", needsNewPort: true },
  };
}

/** Finds a Neutron port created outside Pulumi that has taken a deployed port's IP address or place on the server. */
function findSubstitutePort(
  { server, ports: deployedPorts }: DeployedMachine,
  port: DeployedPort,
  ports: readonly NeutronPort[],
): NeutronPort | undefined {
  const unmanaged = ports.filter(({ id }) => !deployedPorts.some((each) => each.id === id));
  return (
    unmanaged.find(
      ({ network_id, fixed_ips }) =>
        network_id === port.network && fixed_ips.some((each) => port.addresses.includes(each.ip_address)),
    ) ??
    unmanaged.find(
      ({ device_id, network_id }) =>
        device_id === server?.id && (port.network === undefined || network_id === port.network),
    )
  );
}

function createPortFinding(
  where: string,
  port: string,
  expected: string,
  found: string,
): Omit<Finding, "hint" | "repair"> {
  return { check: "cloud", where, what: `port ${port}`, severity: "drift", expected, found };
}

function describeReattachment(name: string): string {
  return `stops ${name}, attaches the port and starts the server again; its disk is kept`;
}

function createUntrackedPortFinding({ name }: DeployedMachine, { id, name: port }: NeutronPort): Finding {
  return {
    ...createPortFinding(name, port, `in Pulumi's state (${id})`, "only in the cloud"),
    hint: `import an older state that contains the port (pulumi stack import); otherwise pulumi up would try to create a second port with the same address for ${name}`,
  };
}

function checkPortAttachment(
  { name, commands }: DeployedMachine,
  server: string,
  { id, device_id, name: port }: NeutronPort,
): Finding[] {
  if (device_id === server) return [];
  const finding = createPortFinding(
    name,
    port,
    `attached to ${name} (${server})`,
    device_id === "" ? "detached" : `attached to device ${device_id}`,
  );
  if (device_id !== "" || commands.config === undefined)
    return [
      { ...finding, hint: `openstack server add port ${name} ${id}${device_id === "" ? "" : ", once it is free"}` },
    ];
  return [
    {
      ...finding,
      hint: `${REPAIR_COMMAND}: ${describeReattachment(name)}`,
      repair: { kind: "attach", needsNewPort: false },
    },
  ];
}
