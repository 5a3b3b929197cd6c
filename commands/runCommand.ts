import { installSignalHandlers, InterruptedError, getSignalExitCode } from "../clients/process/interruption.ts";

/**
 * Runs a command and sets the exit code that it returns. After a signal, exits with 128 plus the signal number.
 *
 * @param errorExitCode the exit code to use if the command throws
 */
export async function runCommand(main: () => Promise<number>, errorExitCode: number): Promise<void> {
  installSignalHandlers();
  process.exitCode = errorExitCode;
  try {
    process.exitCode = await main();
  } catch (error) {
    if (!(error instanceof InterruptedError)) console.error(error instanceof Error ? error.message : error);
  }
  const signalExitCode = getSignalExitCode();
  if (signalExitCode === undefined) return;
  console.error("interrupted");
  // Abandoned requests may still be pending, and would keep the process alive.
  process.exit(signalExitCode);
}

/** Prints a command's final message, to stderr unless the exit code is 0, and returns the exit code. */
export function printAndReturnExitCode(message: string, exitCode: number): number {
  (exitCode === 0 ? console.log : console.error)(message);
  return exitCode;
}

export function notDeployedMessage(stackName: string): string {
  return `Stack ${stackName} has no servers yet. Deploy it with: pulumi up --stack ${stackName}`;
}

export const OUTDATED_SCRIPTS_MESSAGE =
  "The servers still have the scripts of an ha-cluster release before 0.3.0. Run `pulumi up` first.";
