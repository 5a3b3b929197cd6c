import type { Problem } from "../../../core/config/problems.ts";
import type { DedicatedHostsPlan, PlannedServer } from "../../../core/plan/plan.ts";

/** A check of a new or reinstalled host, which must pass before any host of the cluster is changed. */
export interface NewHostCheck {
  /** Returns a shell script that runs as root and changes nothing, or undefined if the check does not apply. */
  buildScript: (node: PlannedServer, plan: DedicatedHostsPlan) => string | undefined;
  /** Finds the problems in what that script printed. */
  judge: (output: string, node: PlannedServer, plan: DedicatedHostsPlan) => Problem[];
}
