import { hostname, userInfo } from "node:os";
import type { Lacking } from "../core/diff/checkOverwrite";
import { exec } from "./exec";
import type { Author } from "../core/diff/deployed";

/** What git prints; undefined where it fails, or there is none, as in a checkout from an archive. */
async function git(folder: string, ...args: string[]): Promise<string | undefined> {
  const env = { ...process.env, GIT_OPTIONAL_LOCKS: "0" };
  const result = await exec("git", ["-C", folder, ...args], { env, timeout: 10_000 }).catch(() => undefined);
  return result?.code === 0 ? result.stdout.trim() : undefined;
}

/** @param file the stack file, in `folder` */
export async function authorOf(folder: string, file: string): Promise<Author> {
  const [name, head, changes, text] = await Promise.all([
    git(folder, "config", "user.name"),
    git(folder, "log", "-1", "--no-show-signature", "--format=%H %T %ct"),
    git(folder, "status", "--porcelain", "--untracked-files=no"),
    git(folder, "hash-object", file),
  ]);
  const [commit, tree = "", committed] = head?.split(" ") ?? [];
  return {
    who: operator(),
    ...(name !== undefined && name !== "" && { name }),
    at: `${new Date().toISOString().slice(0, 19)}Z`,
    ...(commit !== undefined && { commit, tree, committed: Number(committed), changed: changes !== "" }),
    ...(text !== undefined && { file: text }),
  };
}

/** Who runs this, and where: `ann@admin1`. */
export function operator(): string {
  return `${user()}@${hostname()}`;
}

/** The person, also where they have become root for it. */
function user(): string {
  try {
    return process.env["SUDO_USER"] ?? userInfo().username;
  } catch {
    return String(process.getuid?.()); // a container may run as nobody who has a name
  }
}

/** What this checkout's history lacks of another's. A shallow one has none, and a stack file that git doesn't know neither. */
export async function lackingOf(folder: string, file: string, mine: Author, theirs: Author): Promise<Lacking> {
  if (mine.commit === undefined || (await git(folder, "rev-parse", "--is-shallow-repository")) !== "false")
    return { commit: false, file: false };
  const [has, versions] = await Promise.all([
    theirs.commit === undefined || theirs.commit === mine.commit || hasCommit(folder, theirs),
    // Of merges too, each against all of its parents.
    git(folder, "log", "-m", "--format=", "--raw", "--no-abbrev", "HEAD", "--", file),
  ]);
  const known = versions === undefined || versions === "" || theirs.file === undefined;
  return { commit: !has, file: !known && theirs.file !== mine.file && !versions.includes(theirs.file!) };
}

/** Itself, or one that was made of it later, as a merge does that squashes: an older one with the same in it was changed since. */
async function hasCommit(folder: string, { commit = "", tree, committed = 0 }: Author): Promise<boolean> {
  if ((await git(folder, "merge-base", "--is-ancestor", commit, "HEAD")) !== undefined) return true;
  const trees =
    tree === undefined ? undefined : await git(folder, "log", "--no-show-signature", "--format=%T %ct", "HEAD");
  return (trees?.split("\n") ?? []).some((line) => {
    const [id, at] = line.split(" ");
    return id === tree && Number(at) >= committed;
  });
}
