import { errorMessage } from "../../core/base/format.ts";
import { formatVerifyTable } from "../verify/report.ts";
import { createServerDrainActions, syncDrainedServersAfterReplace } from "../server/drain.ts";
import {
  findReplacementTarget,
  checkReplacementSafety,
  judgeReplacement,
  previewReplacement,
  recreateServer,
} from "./replace.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { type DeployedMachine, openSshToDeployedServers, type DeployedCluster } from "../../clients/pulumi/deployed.ts";
import { runVerification, type VerifyResult } from "../verify/verify.ts";
import { CANCELLED_MESSAGE, confirm } from "../shared/confirm.ts";
import { addStackOptions, openSelectedStack, type StackSelection, yesOption } from "../shared/options.ts";
import { printAndReturnExitCode } from "../runCommand.ts";
import type { Subcommand } from "../subcommand.ts";
import { withOperationLock } from "../shared/withOperationLock.ts";
import { confirmReinstalledHost } from "./confirmReinstalledHost.ts";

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

You reinstall a dedicated host yourself. Run this command before that to take it out of service, and afterwards to confirm its new host key and set it up.`,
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
