import { execOrThrow } from "../../../clients/process/exec.ts";
import { type PowerControl, createOpenStackPowerControl } from "../../../commands/drill/faults/cloud.ts";
import { resolveCloudAccess } from "../../../clients/openstack/session.ts";
import type { Lab } from "./lab.ts";

/** The network namespace that holds the tap devices of the lab's servers (see dev/lab/README.md). */
const HYPERVISOR_NAMESPACE = "ha-lab-hv";

/**
 * Fault injection for the lab cloud. Unlike plain OpenStack, it can cut a server's power and keep it off. A frozen lab
 * server shares the host's kernel, which would still answer pings and forward packets, so its tap devices are
 * disconnected while it is frozen.
 */
export async function createLabPowerControl(lab: Lab): Promise<PowerControl> {
  const nova = await createOpenStackPowerControl(
    resolveCloudAccess({ cloud: `lab-${lab.project}` }, await lab.environment()),
  );
  const tapsByMachine = new Map<string, TapDevice[]>();
  return {
    powerOff: async (machine) => {
      await lab.setServerPower(machine, "off");
    },
    powerOn: async (machine) => {
      await lab.setServerPower(machine, "on");
    },
    freeze: async (machine) => {
      const taps = await listTapDevices(lab, machine);
      tapsByMachine.set(machine, taps);
      await Promise.all(taps.map(({ tap }) => runIpCommandOnHypervisor("link", "set", tap, "nomaster")));
      await nova.freeze(machine);
    },
    thaw: async (machine) => {
      await nova.thaw(machine);
      for (const { tap, bridge } of tapsByMachine.get(machine) ?? [])
        await runIpCommandOnHypervisor("link", "set", tap, "master", bridge);
      tapsByMachine.delete(machine);
    },
  };
}

interface TapDevice {
  tap: string;
  bridge: string;
}

async function listTapDevices(lab: Lab, machine: string): Promise<TapDevice[]> {
  const ports = await lab.queryOpenStack<{ ID: string }[]>("port", "list", "--server", machine);
  return Promise.all(
    ports.map(async ({ ID }) => {
      const tap = `tap${ID.slice(0, 11)}`;
      const [link] = JSON.parse(await runIpCommandOnHypervisor("-json", "link", "show", "dev", tap)) as {
        master: string;
      }[];
      return { tap, bridge: link!.master };
    }),
  );
}

function runIpCommandOnHypervisor(...args: string[]): Promise<string> {
  return execOrThrow("ip", ["-netns", HYPERVISOR_NAMESPACE, ...args]);
}
