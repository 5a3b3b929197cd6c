import { interruptSignal } from "../../clients/process/interruption.ts";
import { until } from "../../clients/process/poll.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { type DeployedMachine, readDeployedCluster, openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { openCloudSessionForStack } from "../../clients/openstack/session.ts";
import { Nova } from "../../clients/openstack/nova.ts";
import { errorMessage } from "../../core/base/format.ts";

/** A server and the IDs of the Neutron ports that it should have, in network interface order. */
export interface ServerNeutronPorts {
  name: string;
  server: string;
  ports: readonly string[];
}

/** How long to wait for a server to boot and accept SSH connections. */
const BOOT_TIMEOUT_SECONDS = 300;

/**
 * Stops cloud-init from failing after a port was recreated. The config drive still lists the MAC address of the old
 * port, so cloud-init fails at every boot even with network configuration disabled (stages.py,
 * _find_networking_config). The `upgraded-network` file makes it skip reading the network data.
 * On Debian 13, cloud-init-main.service would fail just after the boot has finished, so it is stopped first.
 */
const CLOUD_INIT_WORKAROUND = `if [ -d /var/lib/cloud/data ]; then
    : >/var/lib/cloud/data/upgraded-network
    timeout 60 systemctl is-system-running --wait >/dev/null || :
    systemctl stop cloud-init-main.service 2>/dev/null || :
    systemctl reset-failed 'cloud-init*.service' cloud-config.service cloud-final.service 2>/dev/null || :
fi`;

/** How long to wait for a server to stop or start. Exceeds Nova's timeout for a graceful shutdown. */
const STOP_START_TIMEOUT_SECONDS = 300;

/**
 * Stops a server, attaches its missing ports and starts it again. Interface names follow the order of the ports in
 * Nova, so every port after the first missing one is detached and attached again. A port attached to a running server
 * would get the next free interface name, which nothing configures.
 *
 * It is safe to run this again after an interruption at any point.
 *
 * @throws the cloud's error. If attaching or detaching fails, the server is still started with the ports that it has.
 */
export async function reattachPorts(
  { name, server, ports }: ServerNeutronPorts,
  nova: Pick<Nova, "status" | "start" | "stop" | "portsOf" | "attach" | "detach">,
  intervalMs = 500,
): Promise<void> {
  const waitForStatus = (wanted: string): Promise<string> =>
    until(
      `${name} to be ${wanted}`,
      () => nova.status(server),
      (actual) => actual === wanted,
      { seconds: STOP_START_TIMEOUT_SECONDS, intervalMs },
    );
  const waitForPort = (port: string, wanted: boolean): Promise<string[]> =>
    until(
      `port ${port} to be ${wanted ? "attached to" : "detached from"} ${name}`,
      () => nova.portsOf(server),
      (all) => all.includes(port) === wanted,
      { intervalMs },
    );

  const initialStatus = await nova.status(server);
  if (initialStatus !== "ACTIVE" && initialStatus !== "SHUTOFF")
    throw new Error(`Cannot attach ports to ${name}: its status is ${initialStatus}, but must be ACTIVE or SHUTOFF`);
  if (initialStatus === "ACTIVE") await nova.stop(server);
  await waitForStatus("SHUTOFF");
  try {
    const attached = await nova.portsOf(server);
    const firstMissing = ports.findIndex((port) => !attached.includes(port));
    const toAttach = firstMissing === -1 ? [] : ports.slice(firstMissing);
    for (const port of toAttach) {
      if (!attached.includes(port)) continue;
      await nova.detach(server, port);
      await waitForPort(port, false);
    }
    for (const port of toAttach) {
      await nova.attach(server, port);
      await waitForPort(port, true);
    }
  } finally {
    await nova.start(server);
  }
  await waitForStatus("ACTIVE");
}

/**
 * Attaches the Neutron ports recorded in the Pulumi state, one server at a time. Each server must be reachable again
 * before the next is stopped. Only a failure on a database server skips the remaining servers.
 *
 * @throws if a port was not created, a cloud request fails, or a server is unreachable afterwards
 */
export async function reattachPortsOfServers(stack: Stack, names: readonly string[]): Promise<void> {
  const deployed = await readDeployedCluster(stack);
  const nova = new Nova(await openCloudSessionForStack(stack, deployed));
  await using fleet = openSshToDeployedServers(deployed);
  const errors: unknown[] = [];
  for (const name of names) {
    interruptSignal.throwIfAborted();
    const machine = deployed.machines.find((each) => each.name === name)!;
    try {
      await reattachPorts(getServerPorts(machine), nova);
      await until(
        `${name} to become reachable after its ports were reattached`,
        () => fleet.run(name, CLOUD_INIT_WORKAROUND, { seconds: 90, triesAllJumpHosts: true }),
        ({ code }) => code === 0,
        { seconds: BOOT_TIMEOUT_SECONDS, intervalMs: 1000 },
      );
    } catch (error) {
      errors.push(error);
      // Never stop a database or storage server while another one is down.
      if (machine.role === "database" || machine.role === "storage") break;
    }
  }
  if (errors.length > 0) throw new Error(errors.map(errorMessage).join("\n"));
}

function getServerPorts({ name, server, ports }: DeployedMachine): ServerNeutronPorts {
  const untracked = ports.filter(({ urn }) => urn === undefined).map((port) => port.name);
  if (server === undefined || untracked.length > 0)
    throw new Error(
      `Cannot attach ports to ${name}: ${server === undefined ? "the server" : untracked.join(", ")} is not in Pulumi's state`,
    );
  return { name, server: server.id, ports: ports.map(({ id }) => id) };
}
