import { interruptSignal } from "../../clients/interruption.ts";
import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import { parseServerReleases } from "../../core/tiers/app/runningRelease.ts";
import { DeployStepError } from "../deploy/deploySession.ts";
import type { RolloutServer } from "../deploy/rollOutRelease.ts";

const SWITCH_SCRIPT = `${SERVER_SCRIPTS_DIR}/switch-release.sh`;
/** Longer than the limit that servers set for a build. */
const STEP_TIMEOUT_SECONDS = 900;

/**
 * Runs the steps of a rollout with the operator's SSH access instead of a deploy key. The caller must hold the
 * operation lock. Returns an error message if the server is unreachable.
 */
export async function openOperatorSession(ssh: Pick<SshClient, "run">, name: string): Promise<RolloutServer | string> {
  const list = await ssh.run(name, `${SWITCH_SCRIPT} --list`);
  if (list.code !== 0) return `${name}: ${list.stderr.trim() || `ssh exited with code ${list.code}`}`;
  const run: RolloutServer["run"] = async (step, showLine) => {
    interruptSignal.throwIfAborted();
    const [action = "", release = ""] = step.split(" ");
    let partialLine = "";
    const echo = (text: string, stream: string): void => {
      if (stream !== "stdout") return;
      const lines = (partialLine + text).split("\n");
      partialLine = lines.pop()!;
      for (const line of lines) showLine?.(line);
    };
    const script = `${SWITCH_SCRIPT} --${action} ${quoteForShell(release)}`;
    const { code, stdout, stderr } = await ssh.run(name, script, { seconds: STEP_TIMEOUT_SECONDS, echo });
    if (code !== 0) throw new DeployStepError(`${name}: ${stderr.trim()}`);
    return stdout;
  };
  return { ...parseServerReleases(name, list.stdout), isUnsettled: false, run };
}
