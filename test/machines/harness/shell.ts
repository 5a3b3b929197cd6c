import { spawnSync } from "node:child_process";
import { type ExecResult as Ended, exec, type ExecOptions } from "../../../clients/process/exec.ts";

export interface ShellResult extends Ended {
  /** Standard output followed by standard error. */
  text: string;
}

/** Runs a command and waits for it. On timeout, the command is killed and the exit code is non-zero. */
export async function run(
  [file, ...args]: string[],
  input: ExecOptions["input"] = "",
  timeoutSeconds = 300,
  echo?: ExecOptions["echo"],
): Promise<ShellResult> {
  const result = await exec(file!, args, { input, echo, timeout: timeoutSeconds * 1000 });
  return { ...result, text: result.stdout + result.stderr };
}

/** Runs a setup or cleanup command synchronously. Throws with its error output if it fails. */
export function runSyncOrThrow(...command: string[]): string {
  const { status, stdout, stderr, error } = spawnSync(command[0]!, command.slice(1), { encoding: "utf8" });
  if (status !== 0) throw new Error(`${command.join(" ")}: ${error?.message ?? stderr.trim()}`);
  return stdout;
}

/** Runs a command and ignores failure, for example to remove something that may already be gone. */
export function runIgnoringFailure(...command: string[]): void {
  spawnSync(command[0]!, command.slice(1), { stdio: "ignore" });
}
