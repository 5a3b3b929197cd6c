import { awaitUnlessInterrupted, interruptSignal } from "../../clients/process/interruption.ts";
import { ClusterLockedError, OperationLock } from "../../clients/ssh/lock/operationLock.ts";
import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { RUN_ENV_VARIABLES } from "../../core/base/switches.ts";
import { printAndReturnExitCode } from "../runCommand.ts";

/** The commands that end an outage. Only a running operation can hold them up. */
const URGENT_COMMANDS = ["recover", "replace", "restore", "upgrade-database"];

/** The subcommand, followed by the details that `ha-cluster history` shows. */
export type OperationWords = [command: string, ...details: (string | false | undefined)[]];

/** Runs `action` under the cluster's operation lock. Returns its exit code, or 1 if another operation is running. */
export async function withOperationLock(
  stack: Pick<Stack, "options" | "env">,
  { sshServers = [] }: Pick<DeployedCluster, "sshServers">,
  [command, ...details]: OperationWords,
  action: () => Promise<number>,
): Promise<number> {
  const lock = new OperationLock(sshServers, {
    stack: stack.options.name,
    command,
    isUrgent: URGENT_COMMANDS.includes(command),
    warn: console.error,
    onLost: (message) => {
      console.error(message);
      if (!interruptSignal.aborted) process.kill(process.pid, "SIGINT");
    },
  });
  try {
    await awaitUnlessInterrupted(lock.acquire());
  } catch (error) {
    lock.close();
    if (error instanceof ClusterLockedError) return printAndReturnExitCode(error.message, 1);
    throw error;
  }
  lock.start(details.filter(Boolean).join(" "));
  stack.env[RUN_ENV_VARIABLES.lockHeld] = "1";
  let exitCode: number | undefined;
  try {
    return (exitCode = await action());
  } finally {
    const failure = interruptSignal.aborted ? "interrupted" : "failed";
    await lock.finish(exitCode === 0 ? "ok" : failure, exitCode !== undefined);
  }
}
