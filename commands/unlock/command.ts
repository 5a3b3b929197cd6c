import { awaitUnlessInterrupted } from "../../clients/process/interruption.ts";
import { describeLockHolder, LOCK_SCRIPT, parseLockHolder } from "../../clients/ssh/lock/lockSession.ts";
import { readDeployedCluster } from "../../clients/pulumi/deployed.ts";
import { SshPool } from "../../clients/ssh/sshPool.ts";
import { CANCELLED_MESSAGE, confirm } from "../shared/confirm.ts";
import { addStackOptions, openSelectedStack, type StackSelection, yesOption } from "../shared/options.ts";
import { notDeployedMessage, printAndReturnExitCode } from "../runCommand.ts";
import type { Subcommand } from "../subcommand.ts";

export const subcommand: Subcommand<StackSelection & { yes?: boolean }> = {
  define: (command) =>
    addStackOptions(command)
      .description(
        `Break the lock of an operation or deployment that hangs, and tell it to stop. Work that is running on a server continues, but other operations no longer wait for it.

A killed operation releases its lock by itself. For Pulumi's lock on the state, use \`ha-cluster recover run\`.`,
      )
      .addOption(yesOption()),
  exitCodes: {
    0: "the reachable servers are unlocked",
    1: "you cancelled",
    2: "invalid usage, or no server is reachable",
  },
  errorExitCode: 2,
  run: async (options) => {
    const stack = await openSelectedStack(options);
    const { name } = stack.options;
    const { sshServers = [] } = await readDeployedCluster(stack);
    if (sshServers.length === 0) throw new Error(notDeployedMessage(name));
    using pool = new SshPool(sshServers);
    const runScript = async (action: string) => {
      const result = await awaitUnlessInterrupted(pool.runOnAll(`perl - ${action}`, LOCK_SCRIPT));
      if (result.outputs.size > 0) return result;
      throw new Error(`No server is reachable:\n${result.errors.join("\n")}\nRun: ha-cluster verify --stack ${name}`);
    };
    const holder = [...(await runScript("show")).outputs.values()].map(parseLockHolder).find(Boolean);
    const deployments = (await runScript("show-deployment")).outputs.values();
    const stopped = [...new Set([holder && describeLockHolder(holder), ...deployments])].filter(Boolean);
    console.log(
      stopped.length > 0 ? `This stops ${stopped.join(", and ")}.` : `No operation holds the lock on stack ${name}.`,
    );
    console.log("The next operation will not wait for servers that are still being changed.");
    if (!options.yes && !(await confirm())) return printAndReturnExitCode(CANCELLED_MESSAGE, 1);
    for (const error of (await runScript("break")).errors) console.error(`Skipped ${error}`);
    return printAndReturnExitCode(`Stack ${name} is unlocked. Check it with: ha-cluster verify --stack ${name}`, 0);
  },
};
