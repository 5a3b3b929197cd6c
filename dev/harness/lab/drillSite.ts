import { Stack } from "../../../clients/pulumi/stack.ts";
import type { DrillSite } from "../../../commands/drill/command.ts";
import { buildLabClientCommand, Lab } from "./lab.ts";
import { getLabStackStateFolder, LAB_PASSPHRASE } from "./paths.ts";
import { createLabPowerControl } from "./powerControl.ts";

/**
 * Lets `ha-cluster drill` in a checkout reach a cluster in the lab. It uses the lab's state and passphrase unless
 * PULUMI_BACKEND_URL is set.
 *
 * @param cloud `lab-dev` or `lab-test`
 */
export function createLabDrillSite(cloud: string): DrillSite {
  const lab = new Lab(cloud.replace("lab-", ""));
  return {
    async openStack(name) {
      if (process.env.PULUMI_BACKEND_URL !== undefined) return Stack.openExisting({ name });
      const environment = await lab.environment();
      return Stack.openExisting({ name, state: getLabStackStateFolder(name), passphrase: LAB_PASSPHRASE, environment });
    },
    connectToCloud: () => createLabPowerControl(lab),
    via: buildLabClientCommand,
  };
}
