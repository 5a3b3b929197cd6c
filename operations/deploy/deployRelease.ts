import { RESTORE_PEERS_HINT } from "../../clients/rotationReader";
import { UNKNOWN_COMMIT } from "../../core/tiers/app/runningRelease";
import type { GroupConnection } from "./connectToGroup";
import { type DeploySession, DeployStepError, withDeploySessions } from "./deploySession";
import { EXPORT_HINT } from "./deployTarget";
import type { LocalRelease } from "./readLocalRelease";
import { uploadRelease } from "./uploadRelease";

/** Marks the lines of a server script's output that are shown even if its step succeeds. */
const WARNING_PREFIX = "warning: ";

/**
 * Uploads and builds a release on all connected servers, migrates on one, and then switches them one at a time. Work
 * that an earlier run has done is skipped.
 *
 * @param force whether to restart even the last healthy server
 * @returns the release's name
 */
export async function deployRelease(connection: GroupConnection, local: LocalRelease, force: boolean): Promise<string> {
  const { servers, settings, unlistedAddresses, rotation } = connection;
  const { group, hasMigration } = settings;
  if (unlistedAddresses.length > 0)
    throw new Error(
      `Nothing was deployed, because the target file lacks these servers of group ${group}: ${unlistedAddresses.join(", ")}. ${EXPORT_HINT}`,
    );
  return withDeploySessions(servers, async (sessions) => {
    const release = await installOnAll(sessions, group, local);
    const pending = sessions.filter(({ running, isUnsettled }) => running !== release || isUnsettled);
    const inactive = sessions.filter(({ running }) => running !== release);
    await runOnAll(inactive, (session) =>
      runStep(session, `stage ${release} ${local.commit ?? UNKNOWN_COMMIT}`, `prepared ${release}`),
    );
    // No server switches before the migration has succeeded, so one that runs the release proves that it has.
    if (hasMigration && inactive.length === sessions.length)
      await runStep(sessions.at(-1)!, `migrate ${release}`, "ran the migration");
    for (const { name } of sessions.filter((each) => !pending.includes(each)))
      console.log(`${name}: already runs ${release}`);
    const ordered = await rotation.sortUnhealthyFirst(pending);
    for (const session of ordered) {
      const risk =
        settings.addresses.length > 1 && (await rotation.describeLastHealthyServer(session.name, { waits: !force }));
      if (risk && !force)
        throw new DeployStepError(`${risk}.\n${RESTORE_PEERS_HINT}\nTo accept the interruption, add --force.`);
      if (risk) console.error(`${WARNING_PREFIX}${risk}`);
      const position = sessions.length > 1 && session === ordered.at(-1) ? "last" : "";
      await runStep(session, `deploy ${release} ${position}`, `switched to ${release}`);
    }
    return release;
  });
}

async function installOnAll(sessions: DeploySession[], group: string, local: LocalRelease): Promise<string> {
  const names = await runOnAll(sessions, async (session) => {
    const started = performance.now();
    const summary = await uploadRelease(session, local);
    const name = (await session.run(`install ${group}`)).split("\n").at(-1)!;
    printStep(session, summary, started);
    return name;
  });
  if (new Set(names).size === 1) return names[0]!;
  throw new DeployStepError(
    "The servers received different releases. Either files changed during the upload, or a `pulumi up` has changed the build settings on only some servers.",
  );
}

/** Waits for all servers even if one fails, so that no upload outlives the lock. */
async function runOnAll<T>(sessions: DeploySession[], action: (session: DeploySession) => Promise<T>): Promise<T[]> {
  const results = sessions.map(action);
  await Promise.allSettled(results);
  return Promise.all(results);
}

async function runStep(session: DeploySession, step: string, summary: string): Promise<void> {
  const started = performance.now();
  const output = await session.run(step);
  printStep(session, summary, started);
  for (const line of output.split("\n")) if (line.startsWith(WARNING_PREFIX)) console.error(`${session.name}: ${line}`);
}

function printStep({ name }: DeploySession, summary: string, started: number): void {
  console.log(`${name}: ${summary} (${((performance.now() - started) / 1000).toFixed(1)} s)`);
}
