import { Nova } from "../../../clients/openstack/nova.ts";
import { type CloudAccess, CloudSession } from "../../../clients/openstack/session.ts";
import { until } from "../../../clients/process/poll.ts";

/** Hypervisor operations on a server. */
export interface PowerControl {
  /** Cuts the power without a shutdown. */
  powerOff(machine: string): Promise<void>;
  powerOn(machine: string): Promise<void>;
  /** Pauses all virtual CPUs of the server. */
  freeze(machine: string): Promise<void>;
  thaw(machine: string): Promise<void>;
}

/** Controls the servers of an OpenStack project, addressed by name. */
export async function createOpenStackPowerControl(access: CloudAccess): Promise<PowerControl> {
  const nova = new Nova(await CloudSession.open(access));
  const servers = await nova.servers();
  const findServerId = (machine: string): string => {
    const matches = servers.filter(({ name }) => name === machine);
    if (matches.length !== 1)
      throw new Error(`expected one server named ${machine} in the OpenStack project, but found ${matches.length}`);
    return matches[0]!.id;
  };
  const waitForStatus = async (machine: string, status: string): Promise<void> => {
    const id = findServerId(machine);
    await until(
      `${machine} to be ${status}`,
      () => nova.status(id),
      (found) => found === status,
      { seconds: 60, intervalMs: 50 },
    );
  };
  return {
    // OpenStack's stop action shuts down gracefully. A hard reboot is closest to a power loss, but restarts at once.
    powerOff: async (machine) => nova.runAction(findServerId(machine), { reboot: { type: "HARD" } }),
    powerOn: (machine) => waitForStatus(machine, "ACTIVE"),
    freeze: async (machine) => {
      await nova.runAction(findServerId(machine), { pause: null });
      await waitForStatus(machine, "PAUSED");
    },
    thaw: async (machine) => {
      if ((await nova.status(findServerId(machine))) === "PAUSED")
        await nova.runAction(findServerId(machine), { unpause: null });
      await waitForStatus(machine, "ACTIVE");
    },
  };
}
