import { run } from "../../clients/exec";
import { type Cloud, openStackCloud } from "./cloud";
import { cloudAccess } from "../../clients/openstack/session";
import type { Lab } from "../../clients/lab/lab";

/** The network namespace that holds the tap devices of the lab's servers (see lab/README.md). */
const HYPERVISOR = "ha-lab-hv";

/**
 * Fault injection for the lab cloud. Unlike plain OpenStack, it can cut a server's power and keep it off. A frozen lab
 * server shares the host's kernel, which would still answer pings and forward packets, so its tap devices are
 * disconnected while it is frozen.
 */
export async function labCloud(lab: Lab): Promise<Cloud> {
  const nova = await openStackCloud(cloudAccess({ cloud: `lab-${lab.project}` }, await lab.environment()));
  const tapsByMachine = new Map<string, Cable[]>();
  return {
    powerOff: async (machine) => {
      await lab.power(machine, "off");
    },
    powerOn: async (machine) => {
      await lab.power(machine, "on");
    },
    freeze: async (machine) => {
      const taps = await cablesOf(lab, machine);
      tapsByMachine.set(machine, taps);
      await Promise.all(taps.map(({ tap }) => ip("link", "set", tap, "nomaster")));
      await nova.freeze(machine);
    },
    thaw: async (machine) => {
      await nova.thaw(machine);
      for (const { tap, bridge } of tapsByMachine.get(machine) ?? []) await ip("link", "set", tap, "master", bridge);
      tapsByMachine.delete(machine);
    },
  };
}

interface Cable {
  tap: string;
  bridge: string;
}

async function cablesOf(lab: Lab, machine: string): Promise<Cable[]> {
  const ports = await lab.openstack<{ ID: string }[]>("port", "list", "--server", machine);
  return Promise.all(
    ports.map(async ({ ID }) => {
      const tap = `tap${ID.slice(0, 11)}`;
      const [link] = JSON.parse(await ip("-json", "link", "show", "dev", tap)) as { master: string }[];
      return { tap, bridge: link!.master };
    }),
  );
}

function ip(...args: string[]): Promise<string> {
  return run("ip", ["-netns", HYPERVISOR, ...args]);
}
