import { exec, type ExecOptions } from "../exec";
import type { Deployed, PendingOperation, StateResource } from "../../core/diff/deployed";

/**
 * Reads the deployed cluster with `pulumi stack export`. The export works inside a running `up` or `preview`, and needs
 * no passphrase because secrets stay encrypted. Stack outputs are ignored, because after a failed `up` they describe
 * the planned cluster instead of the deployed one.
 *
 * @throws if the stack does not exist or pulumi is not on PATH
 */
export async function readState(stack: string, options: ExecOptions = {}): Promise<Deployed> {
  const args = ["stack", "export", "--stack", stack, "--non-interactive"];
  const { code, stdout, stderr } = await exec("pulumi", args, options).catch((error: unknown) => {
    throw (error as NodeJS.ErrnoException).code === "ENOENT"
      ? new Error("pulumi is not on PATH", { cause: error })
      : error;
  });
  if (code !== 0) throw new Error(stderr.trim().replace(/^error: /, ""));
  const { deployment } = JSON.parse(stdout) as {
    deployment: { resources?: StateResource[]; pending_operations?: PendingOperation[] };
  };
  // Loaded on demand, because it imports most of the planner, which quick commands such as `ssh` do not need.
  const { parseDeployedState } = await import("../../core/diff/parseState");
  return parseDeployedState(deployment.resources ?? [], deployment.pending_operations ?? []);
}
