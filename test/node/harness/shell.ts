import { spawnSync } from "node:child_process";
import { type ExecResult as Ended, exec, type ExecOptions } from "../../../clients/exec";

export interface Result extends Ended {
  /** Standard output followed by standard error. */
  text: string;
}

/** Runs a command and waits for it. On timeout, the command is killed and the exit code is non-zero. */
export async function run(
  [file, ...args]: string[],
  input: ExecOptions["input"] = "",
  limit = 120,
  echo?: ExecOptions["echo"],
): Promise<Result> {
  const ended = await exec(file!, args, { input, echo, timeout: limit * 1000 });
  return { ...ended, text: ended.stdout + ended.stderr };
}

/** Runs a setup or cleanup command synchronously. Throws with its error output if it fails. */
export function must(...command: string[]): string {
  const { status, stdout, stderr, error } = spawnSync(command[0]!, command.slice(1), { encoding: "utf8" });
  if (status !== 0) throw new Error(`${command.join(" ")}: ${error?.message ?? stderr.trim()}`);
  return stdout;
}

/** Runs a command and ignores failure, for example to remove something that may already be gone. */
export function may(...command: string[]): void {
  spawnSync(command[0]!, command.slice(1), { stdio: "ignore" });
}
