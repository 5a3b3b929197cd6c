import { Nova } from "../openstack/nova";
import { type CloudAccess, CloudSession } from "../openstack/session";
import { until } from "../poll";

/** What can be done to a machine from below. */
export interface Cloud {
  /** Pulls the plug: nothing on the machine gets to know. */
  powerOff(machine: string): Promise<void>;
  powerOn(machine: string): Promise<void>;
  /** Stops all its processors between two instructions. */
  freeze(machine: string): Promise<void>;
  thaw(machine: string): Promise<void>;
}

/** The machines of a project, by their names. */
export async function openStackCloud(access: CloudAccess): Promise<Cloud> {
  const nova = new Nova(await CloudSession.open(access));
  const servers = await nova.servers();
  const idOf = (machine: string): string => {
    const named = servers.filter(({ name }) => name === machine);
    if (named.length !== 1) throw new Error(`the cloud's project has ${named.length} servers called ${machine}`);
    return named[0]!.id;
  };
  const reach = async (machine: string, status: string): Promise<void> => {
    const id = idOf(machine);
    await until(
      `${machine} to be ${status}`,
      () => nova.status(id),
      (found) => found === status,
      { seconds: 60, every: 50 },
    );
  };
  return {
    // OpenStack's stop is orderly; a hard reset is the nearest to a pulled plug: it comes back at once.
    powerOff: async (machine) => nova.act(idOf(machine), { reboot: { type: "HARD" } }),
    powerOn: (machine) => reach(machine, "ACTIVE"),
    freeze: async (machine) => {
      await nova.act(idOf(machine), { pause: null });
      await reach(machine, "PAUSED");
    },
    thaw: async (machine) => {
      if ((await nova.status(idOf(machine))) === "PAUSED") await nova.act(idOf(machine), { unpause: null });
      await reach(machine, "ACTIVE");
    },
  };
}
