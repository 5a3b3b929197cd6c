import { exec } from "../../clients/exec.ts";
import type { ConnectedServer } from "./connectToGroup.ts";
import { DeployStepError } from "./deploySession.ts";
import type { LocalRelease } from "./readLocalRelease.ts";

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
export async function isReleaseUploaded(server: ConnectedServer, release: LocalRelease): Promise<boolean> {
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
