import { hostname, userInfo } from "node:os";
import { formatIsoSecond } from "../core/base/format.ts";
import type { MissingGitHistory } from "../core/diff/checkOverwrite.ts";
import { exec } from "./process/exec.ts";
import { PACKAGE_VERSION } from "./project.ts";
import type { RunAuthor } from "../core/state/inventory.ts";

/**
 * Runs git and returns its output. Returns undefined if git fails or is missing, or if the folder is not a repository.
 */
async function runGit(folder: string, ...args: string[]): Promise<string | undefined> {
  const env = { ...process.env, GIT_OPTIONAL_LOCKS: "0" };
  const result = await exec("git", ["-C", folder, ...args], { env, timeout: 10_000 }).catch(() => undefined);
  return result?.code === 0 ? result.stdout.trim() : undefined;
}

/**
 * Describes who is deploying, and from which commit and stack file.
 *
 * @param file the name of the stack file in `folder`
 */
export async function readDeploymentAuthor(folder: string, file: string): Promise<RunAuthor> {
  const [name, head, changes, text] = await Promise.all([
    runGit(folder, "config", "user.name"),
    runGit(folder, "log", "-1", "--no-show-signature", "--format=%H %T %ct"),
    runGit(folder, "status", "--porcelain", "--untracked-files=no"),
    runGit(folder, "hash-object", file),
  ]);
  const [commit, tree = "", committed] = head?.split(" ") ?? [];
  return {
    who: getOperatorName(),
    ...(name !== undefined && name !== "" && { name }),
    at: formatIsoSecond(),
    ...(commit !== undefined && { commit, tree, committed: Number(committed), changed: changes !== "" }),
    ...(text !== undefined && { file: text }),
    version: PACKAGE_VERSION,
  };
}

/** Returns the folder's abbreviated commit, with `-dirty` if tracked files have changed. Undefined outside git. */
export function describeCheckout(folder: string): Promise<string | undefined> {
  return runGit(folder, "describe", "--always", "--dirty", "--exclude=*");
}

/** Returns the current user and host name, such as `ann@admin1`. */
export function getOperatorName(): string {
  return `${getUserName()}@${hostname()}`;
}

/** Returns the login name, or the name of the invoking user under sudo. */
function getUserName(): string {
  try {
    return process.env["SUDO_USER"] ?? userInfo().username;
  } catch {
    return String(process.getuid?.()); // in a container, the UID may have no user name
  }
}

/**
 * Finds whether this checkout's history lacks the commit or the stack file of another deployment. Reports nothing as
 * missing if that cannot be determined, as in a shallow clone or for an untracked stack file.
 */
export async function findMissingHistory(
  folder: string,
  file: string,
  mine: RunAuthor,
  theirs: RunAuthor,
): Promise<MissingGitHistory> {
  if (mine.commit === undefined || (await runGit(folder, "rev-parse", "--is-shallow-repository")) !== "false")
    return { commit: false, file: false };
  const [containsCommit, versions] = await Promise.all([
    theirs.commit === undefined || theirs.commit === mine.commit || hasCommit(folder, theirs),
    // -m includes merge commits, compared with each of their parents.
    runGit(folder, "log", "-m", "--format=", "--raw", "--no-abbrev", "HEAD", "--", file),
  ]);
  const isFileUntracked = versions === undefined || versions === "" || theirs.file === undefined;
  return {
    commit: !containsCommit,
    file: !isFileUntracked && theirs.file !== mine.file && !versions.includes(theirs.file!),
  };
}

/**
 * Whether HEAD contains the commit, or a later commit with the same tree, as after a squash merge. An earlier commit
 * with the same tree does not count, because the deployed commit may have reverted to it.
 */
async function hasCommit(folder: string, { commit = "", tree, committed = 0 }: RunAuthor): Promise<boolean> {
  if ((await runGit(folder, "merge-base", "--is-ancestor", commit, "HEAD")) !== undefined) return true;
  const trees =
    tree === undefined ? undefined : await runGit(folder, "log", "--no-show-signature", "--format=%T %ct", "HEAD");
  return (trees?.split("\n") ?? []).some((line) => {
    const [id, at] = line.split(" ");
    return id === tree && Number(at) >= committed;
  });
}
