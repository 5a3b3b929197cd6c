import { readStackFile } from "../../core/config/readStackFile.ts";
import { formatProblems } from "../../core/config/problems.ts";
import { Fleet } from "../../clients/ssh/fleet.ts";
import type { DrillSetup } from "../../commands/drill/runTrial.ts";
import { listDrillTargets, listDrillVips } from "../../commands/drill/targets.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { validateAndPlan } from "../../core/plan/load.ts";
import { createLabPowerControl } from "./lab/powerControl.ts";
import { buildLabClientCommand, type Lab } from "./lab/lab.ts";
import type { Plan } from "../../core/plan/plan.ts";

export interface LabDrillSetup extends DrillSetup {
  /** Seconds between VRRP advertisements. */
  advertInterval: number;
  plan: Plan;
}

/**
 * Prepares a failover drill on a stack in the lab cloud. The caller must close the SSH connections in `fleet`.
 *
 * @param configFile the path of the stack file
 * @param folder the directory to which the certificates that clients trust are written
 */
export async function openLabDrillSetup(
  stack: Stack,
  lab: Lab,
  configFile: string,
  folder: string,
): Promise<LabDrillSetup> {
  const { raw, problems: unreadable } = readStackFile(configFile);
  const { plan, problems } =
    unreadable.length > 0 ? { problems: unreadable } : validateAndPlan(raw, stack.options.name, new Date());
  if (!plan) throw new Error(formatProblems(problems, configFile));
  const [fleet, cloud] = await Promise.all([Fleet.open(stack), createLabPowerControl(lab)]);
  return {
    plan,
    fleet,
    cloud,
    vips: listDrillVips(plan),
    targets: listDrillTargets(plan, folder),
    pings: [plan.external.ipv4.gateway, plan.internal.vip],
    via: buildLabClientCommand,
    advertInterval: plan.loadBalancers[0]!.syncGroup.instances[0]!.advertInterval,
  };
}
