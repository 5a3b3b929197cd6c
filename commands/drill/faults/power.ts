import type { PowerControl } from "./cloud.ts";
import { datacenterOf, type Fault, type FaultContext, listDatacenterServers, type RevertFault } from "./fault.ts";

/** Faults of a whole server, which require the cloud API. */
export const powerFaults: Fault[] = [
  definePowerFault(
    "power-off",
    "the active load balancer loses power",
    (cloud, machine) => cloud.powerOff(machine),
    (cloud, machine) => cloud.powerOn(machine),
  ),
  definePowerFault(
    "frozen",
    "the active load balancer is paused by the hypervisor and later resumed",
    (cloud, machine) => cloud.freeze(machine),
    (cloud, machine) => cloud.thaw(machine),
  ),
];

/** In the compact layout, the active load balancer has no power of its own. */
function findHost({ fleet, activeBalancer }: FaultContext): string | undefined {
  return fleet.listServers("host").find((host) => datacenterOf(fleet, host) === datacenterOf(fleet, activeBalancer));
}

function definePowerFault(
  name: string,
  description: string,
  inject: (cloud: PowerControl, machine: string) => Promise<void>,
  revert: (cloud: PowerControl, machine: string) => Promise<void>,
): Fault {
  return {
    name,
    description,
    kind: "crash",
    needs: "cloud",
    listAffectedServers: (context) => {
      const host = findHost(context);
      return host
        ? [host, ...listDatacenterServers(context.fleet, datacenterOf(context.fleet, host))]
        : [context.activeBalancer];
    },
    async inject(context: FaultContext): Promise<RevertFault> {
      const [cloud, active] = [context.cloud, findHost(context) ?? context.activeBalancer];
      if (!cloud) throw new Error(`the fault ${name} requires access to the cloud API that manages ${active}`);
      const startedAt = Date.now();
      let revertedAt: number | undefined;
      const heal: RevertFault = async () => {
        if (revertedAt === undefined) await revert(cloud, active);
        return { startedAt, healed: (revertedAt ??= Date.now()) };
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
