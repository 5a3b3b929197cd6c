import type { RotationReader } from "../../clients/rotationReader.ts";
import { nameNextRebuild, stripRebuildSuffix } from "../../core/tiers/app/runningRelease.ts";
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
  const releases = new Map(servers.map((server) => [server, name]));
  const commit = origins?.[running]?.commit ?? undefined;
  await rollOutRelease({ ...options, releases, commit, migrates: false }, rotation);
  return name;
}
