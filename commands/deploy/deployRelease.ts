import { exec } from "../../clients/process/exec.ts";
import { STALE_BUILD_WARNING, stripRebuildSuffix } from "../../core/tiers/app/runningRelease.ts";
import type { ConnectedServer, GroupConnection } from "./connectToGroup.ts";
import { type DeploySession, DeployStepError, withDeploySessions } from "./deploySession.ts";
import { EXPORT_HINT } from "./deployTarget.ts";
import type { LocalRelease } from "./localRelease.ts";
import { printStep, rollOutRelease, runOnAll } from "./rollOutRelease.ts";

/**
 * Uploads a release to all connected servers, and rolls it out.
 *
 * @param force whether to restart even the last healthy server
 * @returns the release's name
 */
export async function deployRelease(connection: GroupConnection, local: LocalRelease, force: boolean): Promise<string> {
  const { servers, settings, unlistedAddresses, rotation } = connection;
  const { group, hasMigration, addresses } = settings;
  if (unlistedAddresses.length > 0)
    throw new Error(
      `Nothing was deployed, because the target file lacks these servers of group ${group}: ${unlistedAddresses.join(", ")}. ${EXPORT_HINT}`,
    );
  return withDeploySessions(servers, async (sessions) => {
    await refuseNewPrivateFiles(sessions, local);
    const name = await installOnAll(sessions, group, local);
    // The same files must not bring back the build that a rebuild has replaced.
    const release =
      sessions.find(({ running }) => running !== name && stripRebuildSuffix(running) === name)?.running ?? name;
    const rollout = { release, commit: local.commit, migrates: hasMigration, hasPeers: addresses.length > 1, force };
    await rollOutRelease(sessions, rollout, rotation);
    if (sessions.some(({ hasStaleBuild, running }) => hasStaleBuild && running === release))
      console.error(STALE_BUILD_WARNING);
    return release;
  });
}

/** Repeating the deployment of the running release publishes nothing new, so it gets only a warning. */
async function refuseNewPrivateFiles(sessions: DeploySession[], local: LocalRelease): Promise<void> {
  if (local.refusal === undefined) return;
  const server = sessions.find(({ running, installed }) => running === installed[0]);
  if (!server || !(await isReleaseUploaded(server, local))) throw new Error(`Nothing was deployed: ${local.refusal}`);
  console.error(`warning: ${local.refusal}`);
}

/** Returns the release's name. */
async function installOnAll(sessions: DeploySession[], group: string, local: LocalRelease): Promise<string> {
  const names = await runOnAll(sessions, async (session) => {
    const started = performance.now();
    const summary = await uploadRelease(session, local);
    const name = (await session.run(`install ${group}`)).split("\n").at(-1)!;
    printStep(session.name, summary, started);
    return name;
  });
  if (new Set(names).size === 1) return names[0]!;
  throw new DeployStepError(
    "The servers received different releases. Either files changed during the upload, or a `pulumi up` has changed the build settings on only some servers.",
  );
}

const UPLOAD_TIMEOUT_MS = 3600_000;

/** Makes the server's upload folder match the release, and describes what was sent. */
export async function uploadRelease(server: ConnectedServer, release: LocalRelease): Promise<string> {
  const stdout = await runRsync(server, release);
  const [files = 0, bytes = 0] = [/files transferred: ([\d,]+)/, /^sent ([\d,]+) bytes/m].map((pattern) =>
    Number(pattern.exec(stdout)?.[1]?.replaceAll(",", "") ?? 0),
  );
  return `uploaded ${files} changed ${files === 1 ? "file" : "files"}, ${Math.ceil(bytes / 1024)} KiB`;
}

/** Whether the server's last upload had the same files. Sends only their names and checksums. */
async function isReleaseUploaded(server: ConnectedServer, release: LocalRelease): Promise<boolean> {
  const statistics = await runRsync(server, release, "--dry-run");
  return ["created files", "deleted files", "files transferred"].every((count) => statistics.includes(`${count}: 0\n`));
}

async function runRsync({ name, ssh }: ConnectedServer, release: LocalRelease, ...options: string[]): Promise<string> {
  const args = [
    ...options,
    // Compare checksums, because a fresh checkout has new times on all files, and a reproducible build on none.
    ...["--recursive", "--links", "--times", "--checksum", "--compress", "--stats"],
    ...["--perms", "--chmod=u=rwX,go=rX,ug-s", "--delete", "--delete-excluded", "--from0", "--exclude-from=-"],
    ...ssh.rsyncArguments(release.folder, name),
  ];
  const { code, stdout, stderr } = await exec("rsync", args, {
    input: release.excludedPaths.map((path) => `${toRsyncPattern(path)}\0`).join(""),
    env: { ...process.env, LC_ALL: "C" },
    timeout: UPLOAD_TIMEOUT_MS,
  });
  if (code !== 0) throw new DeployStepError(`${name}: the upload failed:\n${stderr.trim()}`);
  return stdout;
}

export async function requireRsync(): Promise<void> {
  await exec("rsync", ["--version"]).catch((error: unknown) => {
    throw new Error("Cannot run rsync on this machine. Install it, for example with: apt-get install rsync", {
      cause: error,
    });
  });
}

/** Matches exactly one path. rsync treats a backslash as an escape only in a pattern that has a wildcard. */
function toRsyncPattern(path: string): string {
  return `/${/[*?[]/.test(path) ? path.replaceAll(/[*?[\\]/g, "\\$&") : path}`;
}
