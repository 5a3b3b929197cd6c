import type { Cloud } from "./cloud";
import type { Fault, Field, Heal } from "./fault";

/** Faults of a whole server, which require the cloud API. */
export const powerFaults: Fault[] = [
  byCloud(
    "power-off",
    "the active load balancer loses power",
    (cloud, machine) => cloud.powerOff(machine),
    (cloud, machine) => cloud.powerOn(machine),
  ),
  byCloud(
    "frozen",
    "the active load balancer is paused by the hypervisor and later resumed",
    (cloud, machine) => cloud.freeze(machine),
    (cloud, machine) => cloud.thaw(machine),
  ),
];

function byCloud(
  name: string,
  description: string,
  inject: (cloud: Cloud, machine: string) => Promise<void>,
  revert: (cloud: Cloud, machine: string) => Promise<void>,
): Fault {
  return {
    name,
    does: description,
    kind: "crash",
    needs: "cloud",
    hits: ({ active }) => [active],
    async inject({ cloud, active }: Field): Promise<Heal> {
      if (!cloud) throw new Error(`the fault ${name} requires access to the cloud API that manages ${active}`);
      const began = Date.now();
      let revertedAt: number | undefined;
      const heal: Heal = async () => {
        if (revertedAt === undefined) await revert(cloud, active);
        return { began, healed: (revertedAt ??= Date.now()) };
      };
      try {
        await inject(cloud, active);
      } catch (error) {
        await heal().catch(() => undefined);
        throw error;
      }
      return heal;
    },
  };
}
