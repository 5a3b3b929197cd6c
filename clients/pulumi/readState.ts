import { exec, type ExecOptions } from "../exec.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import type { ExportedDeployment } from "../../core/state/resources.ts";
import { parseDeployedState } from "../../core/state/parseState.ts";

/**
 * Reads the deployed cluster with `pulumi stack export`. The export works inside a running `up` or `preview`, and needs
 * no passphrase because secrets stay encrypted.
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
  const { deployment } = JSON.parse(stdout) as { deployment: ExportedDeployment };
  return parseDeployedState(deployment.resources ?? [], deployment.pending_operations);
}
