import { type Finding, REPAIR } from "../finding";
import type { DeployedMachine, DeployedPort } from "../../../clients/pulumi/deployed";
import { type Step } from "../../../clients/pulumi/previewSteps";
import type { Port } from "../../../clients/openstack/neutron";
import { machineOf, PORT, typeOf } from "../../../clients/pulumi/resources";

/** Reports Neutron ports that are missing, replaced, detached or absent from the Pulumi state. */
export function checkPorts(machines: readonly DeployedMachine[], ports: readonly Port[]): Finding[] {
  return machines.flatMap((machine) =>
    machine.ports.flatMap((port) => {
      const actual = ports.find(({ id }) => id === port.id);
      if (!actual) return [lost(machine, port, ports)];
      if (port.urn === undefined) return [forgotten(machine, actual)];
      return machine.server === undefined ? [] : checkPlace(machine, machine.server.id, actual);
    }),
  );
}

/**
 * Returns the URNs of missing ports and of servers with port findings, so that the Pulumi refresh does not report them
 * again.
 */
export function saidOfPorts(machines: readonly DeployedMachine[], ports: readonly Port[]): Set<string> {
  return new Set(
    machines
      .filter((machine) => isCutOff(machine, ports) || machine.ports.some((port) => isLost(port, ports)))
      .flatMap(({ server, ports: deployedPorts }) => [
        ...deployedPorts.filter((port) => isLost(port, ports)).flatMap(({ urn }) => urn ?? []),
        ...(server ? [server.urn] : []),
      ]),
  );
}

/**
 * Whether the step creates a missing port that a refresh has removed from the state. Such a port already has a finding.
 */
export function isForgotten({ op, urn }: Step, machines: readonly DeployedMachine[], ports: readonly Port[]): boolean {
  const type = typeOf(urn);
  if (op !== "create" || type !== PORT) return false;
  const machine = machines.find(({ id }) => id === machineOf({ urn, type }));
  return machine?.ports.some((port) => port.urn === undefined && isLost(port, ports)) === true;
}

/** Returns the names of the servers that lack a port. That may cause any other problem on those servers. */
export function cutOff(machines: readonly DeployedMachine[], ports: readonly Port[]): string[] {
  return machines.filter((machine) => isCutOff(machine, ports)).map(({ name }) => name);
}

function isCutOff(machine: DeployedMachine, ports: readonly Port[]): boolean {
  const { server } = machine;
  return machine.ports.some((port) => {
    const actual = ports.find(({ id }) => id === port.id) ?? inItsPlace(machine, port, ports);
    return actual === undefined || (server !== undefined && actual.device_id !== server.id);
  });
}

function isLost({ id }: DeployedPort, ports: readonly Port[]): boolean {
  return !ports.some((each) => each.id === id);
}

function lost(machine: DeployedMachine, port: DeployedPort, ports: readonly Port[]): Finding {
  const { name, server, commands } = machine;
  const substitute = inItsPlace(machine, port, ports);
  const found = substitute ? `replaced by another port (${substitute.id})` : "missing";
  const finding = about(name, port.name, port.id === "" ? "present" : `the deployed port (${port.id})`, found);
  if (substitute) {
    const detachCommand =
      server && substitute.device_id === server.id ? `openstack server remove port ${name} ${substitute.id}; ` : "";
    const disconnectNote = detachCommand === "" ? "" : " (the server is disconnected until then)";
    return {
      ...finding,
      mend: `${detachCommand}openstack port delete ${substitute.id}; then ${REPAIR} recreates the original port${disconnectNote}`,
    };
  }
  // An unconfigured server has nothing to preserve, and a missing server gets its ports when it is created.
  if (server === undefined || commands.config === undefined)
    return { ...finding, mend: "pulumi up --refresh", repair: { kind: "refresh" } };
  return { ...finding, mend: `${REPAIR}: ${back(name)}`, repair: { kind: "attach", needsNewPort: true } };
}

/** Finds an unmanaged port that holds this port's address, or that is attached to the server in its place. */
function inItsPlace(
  { server, ports: deployedPorts }: DeployedMachine,
  port: DeployedPort,
  ports: readonly Port[],
): Port | undefined {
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

function about(where: string, port: string, expected: string, found: string): Omit<Finding, "mend" | "repair"> {
  return { check: "cloud", where, what: `port ${port}`, severity: "drift", expected, found };
}

function back(name: string): string {
  return `stops ${name}, attaches the port and starts the server again; its disk is kept`;
}

function forgotten({ name }: DeployedMachine, { id, name: port }: Port): Finding {
  return {
    ...about(name, port, `in Pulumi's state (${id})`, "only in the cloud"),
    mend: `import an older state that contains the port (pulumi stack import); otherwise pulumi up would try to create a second port with the same address for ${name}`,
  };
}

function checkPlace(
  { name, commands }: DeployedMachine,
  server: string,
  { id, device_id, name: port }: Port,
): Finding[] {
  if (device_id === server) return [];
  const finding = about(
    name,
    port,
    `attached to ${name} (${server})`,
    device_id === "" ? "detached" : `attached to device ${device_id}`,
  );
  if (device_id !== "" || commands.config === undefined)
    return [
      { ...finding, mend: `openstack server add port ${name} ${id}${device_id === "" ? "" : ", once it is free"}` },
    ];
  return [{ ...finding, mend: `${REPAIR}: ${back(name)}`, repair: { kind: "attach", needsNewPort: false } }];
}
