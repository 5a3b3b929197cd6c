import { type DeployedCluster, type DeployedMachine, openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { errorMessage } from "../../core/base/format.ts";
import { configKeyForHostKey } from "../../core/hosts/diff/dedicatedHosts.ts";
import { recordHostKeys, scanHostKeys } from "../hosts/hostKeys.ts";
import { readDedicatedStack } from "../hosts/readDedicatedStack.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import { createServerDrainActions, syncDrainedServersAfterReplace } from "../server/drain.ts";
import { CANCELLED_MESSAGE, confirm } from "../shared/confirm.ts";
import { addStackOptions, openSelectedStack, type StackSelection, yesOption } from "../shared/options.ts";
import { withOperationLock } from "../shared/withOperationLock.ts";
import type { Subcommand } from "../subcommand.ts";
import { formatVerifyTable } from "../verify/report.ts";
import { runVerification, type VerifyResult } from "../verify/verify.ts";
import {
  checkReplacementSafety,
  decommissionServer,
  findReplacementTarget,
  judgeReplacement,
  previewReplacement,
  recreateServer,
} from "./replace.ts";

interface ReplaceOptions extends StackSelection {
  skipDecommission?: boolean;
  newVolume?: boolean;
  yes?: boolean;
}

export const subcommand: Subcommand<ReplaceOptions> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `Delete a broken server and recreate it with the same name and addresses.

Refused if the remaining servers can't keep the service up: the other database nodes must be synced, and another server with the same role must be healthy. If the server is reachable, it is drained first. A storage data node keeps its volume.

For a dedicated host, run it before and after you reinstall the host.`,
      )
      .argument("<server>", "the host name or ID, such as lb-dc1")
      .option("--skip-decommission", "delete the server without draining it, if it is too broken for that")
      .option("--new-volume", "also replace a storage data node's volume; the other data node must be UpToDate")
      .addOption(yesOption()),
  exitCodes: {
    0: "the server was replaced, and the cluster matches the deployed state",
    1: "the server was not replaced, or the cluster is unhealthy",
    2: "invalid usage, or something could not be inspected",
  },
  errorExitCode: 2,
  run: replaceServer,
};

async function replaceServer(options: ReplaceOptions, [name]: string[]): Promise<number> {
  const stack = await openSelectedStack(options);
  const before = await runVerification(stack);
  const target = findReplacementTarget(name!, before.deployed);
  return withOperationLock(stack, before.deployed, ["replace", target.name], () =>
    replaceIfSafe(stack, target, before, options),
  );
}

async function replaceIfSafe(
  stack: Stack,
  target: DeployedMachine,
  before: VerifyResult,
  options: ReplaceOptions,
): Promise<number> {
  const { skipDecommission = false, newVolume = false } = options;
  const refusal = checkReplacementSafety(target, before, { skipDecommission, newVolume });
  if (refusal !== undefined) return printAndReturnExitCode(`Nothing was changed: ${refusal}`, 1);
  const obstacle = await (target.isDedicatedHost ? confirmReinstalledHost : confirmRecreation)(
    stack,
    target,
    before.deployed,
    options,
  );
  if (obstacle !== undefined) return printAndReturnExitCode(obstacle, 1);
  const print = (text: string): void => console.log(text);
  try {
    const echo = (text: string) => process.stderr.write(text);
    await recreateServer(stack, target, before, { log: print, skipDecommission, newVolume, echo });
  } catch (error) {
    return printAndReturnExitCode(`Could not replace ${target.name}: ${errorMessage(error)}`, 1);
  }
  const fleet = openSshToDeployedServers(before.deployed, { ownSession: true });
  await syncDrainedServersAfterReplace(target, createServerDrainActions(fleet, before.deployed, print)).finally(() =>
    fleet.close(),
  );
  const startedAt = Date.now();
  const after = await runVerification(stack);
  console.log(formatVerifyTable(stack.options.name, after, (Date.now() - startedAt) / 1000));
  const { exitCode, notice } = judgeReplacement(after);
  if (notice !== undefined) console.log(`\n${notice}`);
  return exitCode;
}

/** Shows what recreating a cloud server changes. Returns why it must not be recreated, or undefined to proceed. */
async function confirmRecreation(
  stack: Stack,
  target: DeployedMachine,
  deployed: DeployedCluster,
  { newVolume = false, yes = false }: ReplaceOptions,
): Promise<string | undefined> {
  try {
    for (const line of await previewReplacement(stack, target, deployed, { newVolume })) console.log(line);
  } catch (error) {
    return `Nothing was changed: ${errorMessage(error)}`;
  }
  return yes || (await confirm()) ? undefined : CANCELLED_MESSAGE;
}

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
