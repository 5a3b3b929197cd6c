import type { DeployedCluster, DeployedMachine } from "../../clients/pulumi/deployed.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { configKeyForHostKey } from "../../core/hosts/diff/dedicatedHosts.ts";
import { recordHostKeys, scanHostKeys } from "../hosts/hostKeys.ts";
import { readDedicatedStack } from "../hosts/readDedicatedStack.ts";
import { decommissionServer } from "./replace.ts";
import { CANCELLED_MESSAGE, confirm } from "../shared/confirm.ts";

/**
 * Does the part of `ha-cluster replace` that only the operator can complete on a dedicated host. A host that still
 * runs is taken out of service. The new key of a reinstalled host is confirmed and recorded.
 *
 * @returns why the host cannot be set up again yet, or undefined if it can
 */
export async function confirmReinstalledHost(
  stack: Stack,
  target: DeployedMachine,
  deployed: DeployedCluster,
  { yes = false, skipDecommission = false },
): Promise<string | undefined> {
  const { id, name } = target;
  const cluster = await readDedicatedStack(stack);
  const [scanned] = await scanHostKeys(cluster, id);
  const next = `Reinstall it as \`ha-cluster hosts list\` shows, then run: ha-cluster replace ${id}`;
  if (!scanned?.isInService)
    return `Nothing was changed: ${name} is not in service. Run: ha-cluster hosts trust, then pulumi up`;
  const { fingerprint, error, address } = scanned;
  if (error !== undefined) return `Nothing was changed: cannot log in to ${name}: ${error}\n${next}`;
  if (fingerprint === undefined) {
    // An earlier replacement was interrupted, and this one completes it.
    if (deployed.last?.ended === false && target.commands.config === undefined) return undefined;
    if (skipDecommission) return `Nothing was changed: ${name} has not been reinstalled. ${next}`;
    console.log(`${name} has not been reinstalled. It will be taken out of service, so that you can reinstall it.`);
    if (!yes && !(await confirm())) return CANCELLED_MESSAGE;
    await decommissionServer(target, deployed, console.log);
    return `${name} is out of service. ${next}\nTo put it back instead, run: ha-cluster verify --repair`;
  }
  const recorded = cluster.plan.hostKeys[id];
  if (recorded !== undefined && recorded !== target.server!.id && recorded !== fingerprint)
    return `Nothing was changed: ${name} presents ${fingerprint}, but the stack file expects ${recorded}. If you have reinstalled it again, correct ${configKeyForHostKey(id)}.`;
  console.log(`${name} (${address}) has a new host key: ${fingerprint}
Compare it with the one on the host's console. The host will get the cluster's secrets, and its data from the other servers.`);
  if (!yes && !(await confirm())) return CANCELLED_MESSAGE;
  if (recorded !== fingerprint) await recordHostKeys(stack, cluster, { [id]: fingerprint });
  return undefined;
}
