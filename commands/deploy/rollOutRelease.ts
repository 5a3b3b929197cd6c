import { RESTORE_PEERS_HINT, type RotationReader } from "../../clients/ssh/balancers/rotationReader.ts";
import { type ServerReleases, UNKNOWN_COMMIT } from "../../core/tiers/app/runningRelease.ts";
import { type DeploySession, DeployStepError } from "./deploySession.ts";

/** Marks the lines of a server script's output that are shown even if its step succeeds. */
const WARNING_PREFIX = "warning: ";
/** Marks the output of a running build; see follow_release_build_output in prepare-release.sh. */
const BUILD_OUTPUT_PREFIX = "| ";
/** Well below the connections that a server's app-release.socket accepts. */
const MAX_PARALLEL_COPIES = 10;

/** A locked server. */
export type RolloutServer = ServerReleases & Pick<DeploySession, "isUnsettled" | "run">;

export interface ReleaseRollout {
  release: string;
  commit: string | undefined;
  migrates: boolean;
  /** Whether the group has more than one server, including unreachable ones. */
  hasPeers: boolean;
  /** Whether to restart even the last healthy server. */
  force: boolean;
}

/**
 * Builds an installed release, migrates on one server, and then switches the servers one at a time. Work that an
 * earlier run has done is skipped.
 */
export async function rollOutRelease(
  servers: readonly RolloutServer[],
  rollout: ReleaseRollout,
  rotation: RotationReader,
): Promise<void> {
  const { release, migrates, hasPeers, force } = rollout;
  const inactive = servers.filter(({ running }) => running !== release);
  const pending = servers.filter((server) => inactive.includes(server) || server.isUnsettled);
  await buildOncePerPlatform(inactive, rollout);
  // No server switches before the migration has succeeded, so one that runs the release proves that it has.
  if (migrates && inactive.length === servers.length)
    await runStep(servers.at(-1)!, `migrate ${release}`, "ran the migration");
  for (const { name, running } of servers.filter((each) => !pending.includes(each)))
    console.log(`${name}: already runs ${running}`);
  const ordered = await rotation.sortUnhealthyFirst(pending);
  for (const server of ordered) {
    const risk = hasPeers && (await rotation.describeLastHealthyServer(server.name, { waits: !force }));
    if (risk && !force)
      throw new DeployStepError(`${risk}.\n${RESTORE_PEERS_HINT}\nTo accept the interruption, add --force.`);
    if (risk) console.error(`${WARNING_PREFIX}${risk}`);
    const position = servers.length > 1 && server === ordered.at(-1) ? "last" : "";
    await runStep(server, `deploy ${release} ${position}`, `switched to ${release}`);
  }
  await completeRollout(servers, release);
}

/** Tells the servers that all reachable ones run the release, so that the others catch up when they are back. */
export async function completeRollout(
  servers: readonly Pick<RolloutServer, "catchesUp" | "run">[],
  release: string,
): Promise<void> {
  await runOnAll(
    servers.filter(({ catchesUp }) => catchesUp),
    ({ run }) => run(`complete ${release}`),
  );
}

/** A server without a platform builds for itself, because of `buildOnEachServer`. */
async function buildOncePerPlatform(servers: RolloutServer[], { release, commit }: ReleaseRollout): Promise<void> {
  const builders = servers.filter(
    (server) => server.platform === undefined || server === servers.find((each) => each.platform === server.platform),
  );
  const prepare = (server: RolloutServer, step: string, summary: string): Promise<void> =>
    runStep(server, `${step} ${release} ${commit ?? UNKNOWN_COMMIT}`, `${summary} ${release}`);
  await runOnAll(builders, (server) => prepare(server, "stage", "prepared"));
  const others = servers.filter((server) => !builders.includes(server));
  while (others.length > 0)
    await runOnAll(others.splice(0, MAX_PARALLEL_COPIES), (server) => prepare(server, "copy", "copied"));
}

/** Waits for all servers even if one fails, so that no work outlives the lock. */
export async function runOnAll<Server, T>(servers: Server[], action: (server: Server) => Promise<T>): Promise<T[]> {
  const results = servers.map(action);
  await Promise.allSettled(results);
  return Promise.all(results);
}

async function runStep({ name, run }: RolloutServer, step: string, summary: string): Promise<void> {
  const started = performance.now();
  await run(step, (line) => {
    if (line.startsWith(BUILD_OUTPUT_PREFIX)) console.log(`${name} ${line}`);
    else if (line.startsWith(WARNING_PREFIX)) console.error(`${name}: ${line}`);
    else return false;
    return true;
  });
  printStep(name, summary, started);
}

export function printStep(server: string, summary: string, started: number): void {
  console.log(`${server}: ${summary} (${((performance.now() - started) / 1000).toFixed(1)} s)`);
}
