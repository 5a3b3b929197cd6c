import { interruptSignal } from "../../clients/process/interruption.ts";
import type { RotationReader } from "../../clients/ssh/balancers/rotationReader.ts";
import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import { quoteForShell } from "../../core/base/shell.ts";
import { nameNextRebuild, parseServerReleases, stripRebuildSuffix } from "../../core/tiers/app/runningRelease.ts";
import { DeployStepError } from "../deploy/deploySession.ts";
import { type ReleaseRollout, rollOutRelease, type RolloutServer } from "../deploy/rollOutRelease.ts";

/**
 * Builds the running release again from the sources that the servers keep, and rolls it out under a new name.
 *
 * @returns that name
 */
export async function rebuildRelease(
  servers: readonly RolloutServer[],
  rotation: RotationReader,
  options: Pick<ReleaseRollout, "hasPeers" | "force">,
): Promise<string> {
  const { running, origins } = servers[0]!;
  if (servers.some((each) => stripRebuildSuffix(each.running) !== stripRebuildSuffix(running)))
    throw new DeployStepError(
      `The servers run different releases: ${servers.map((each) => `${each.running} on ${each.name}`).join(", ")}. Finish the deployment or roll it back first.`,
    );
  const name = nameNextRebuild(
    running,
    servers.flatMap(({ installed }) => installed),
  );
  const commit = origins?.[running]?.commit ?? undefined;
  await rollOutRelease(servers, { ...options, release: name, commit, migrates: false }, rotation);
  return name;
}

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
