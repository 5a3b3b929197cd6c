import type { DeployedMachine } from "../../clients/pulumi/deployed.ts";
import type { Role } from "../../core/plan/servers.ts";
import { findStoreOfServer } from "../../core/tiers/store/stores.ts";
import { checkDaemons, SYSTEMD_ACTIVE_STATE } from "../verify/checks/daemons.ts";
import type { InspectedServer } from "../verify/checks/vrrp.ts";
import { checkWorkers } from "../verify/checks/workers.ts";

export interface ClusterServerStatus {
  name: string;
  role: Role;
  /** The name of the store, if the server runs one. */
  store?: string;
  /** Null if the stack outputs don't list the server, which can happen after a failed `pulumi up`. */
  datacenter: string | null;
  /** Stopped daemons, crashing workers, and what the health check of a store or witness reports. */
  problems: string[];
}

export function listServerStatuses(
  machines: readonly DeployedMachine[],
  inspections: readonly InspectedServer[],
): ClusterServerStatus[] {
  return machines.map((machine) => {
    const { name, role, datacenter = null } = machine;
    const store = findStoreOfServer(machine)?.title;
    const facts = inspections.find((inspected) => inspected.machine.name === name)?.facts;
    const stopped = (facts ? checkDaemons(machine, facts) : [])
      .filter(({ expected }) => expected === SYSTEMD_ACTIVE_STATE)
      .map(({ what, found }) => `${what} is not running (${found})`);
    const workers = (facts ? checkWorkers({ machine, facts }) : []).map(({ what, found }) => `${what} is ${found}`);
    const problems = [...stopped, ...workers, ...(facts?.storeProblems ?? [])];
    return { name, role, ...(store && { store }), datacenter, problems };
  });
}
