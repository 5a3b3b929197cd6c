import { existsSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { exec } from "./exec.ts";

/** Returns those of the paths in `folder` that git ignores, in the folder's own repository or in one inside it. */
export async function listIgnoredPaths(folder: string, paths: readonly string[]): Promise<string[]> {
  const parents = new Set(paths.flatMap(listParents));
  const nested = [...parents].filter((parent) => existsSync(join(folder, parent, ".git")));
  const own = new Set(await askGit(realpathSync(folder)));
  const isIn = (ignored: Set<string>, path: string): boolean =>
    ignored.has(path) || listParents(path).some((parent) => ignored.has(parent));
  // A rule such as `dist/*` ignores the folder as a whole, and naming it as the release includes it.
  const visible = paths.filter((path) => !path.startsWith("."));
  const isOutput = !existsSync(join(folder, ".git")) && visible.every((path) => isIn(own, path));
  const ignored = isOutput ? new Set<string>() : own;
  for (const parent of nested) for (const path of await askGit(join(folder, parent))) ignored.add(parent + path);
  return paths.filter((path) => isIn(ignored, path));
}

/** Lists `a/` and `a/b/` for the path `a/b/c`. */
export function listParents(path: string): string[] {
  return [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index + 1));
}

/** Lists the ignored files below a folder, as if the folder itself were not ignored. */
async function askGit(folder: string): Promise<string[]> {
  const root = findRepository(folder);
  if (root === undefined) return [];
  const reincluded = listParents(join(folder, "/").slice(join(root, "/").length)).map(
    (parent) => `--exclude=!/${escapeGitPattern(parent)}`,
  );
  // A git hook sets these variables for the top folder.
  const env = { ...process.env, GIT_DIR: undefined, GIT_WORK_TREE: undefined, GIT_INDEX_FILE: undefined };
  const args = ["-C", folder, "ls-files", "-z", "--others", "--ignored", "--exclude-standard", ...reincluded];
  const { code, stdout, stderr } = await exec("git", args, { env }).catch((error: unknown) => ({
    code: 1,
    stdout: "",
    stderr: (error as Error).message,
  }));
  if (code !== 0) throw new Error(`make git work in ${root}: ${stderr.trim()}`);
  return stdout.split("\0").slice(0, -1);
}

function findRepository(folder: string): string | undefined {
  if (existsSync(join(folder, ".git"))) return folder;
  return dirname(folder) === folder ? undefined : findRepository(dirname(folder));
}

export function escapeGitPattern(path: string): string {
  return path.replaceAll(/[*?[\]\\]| $/g, "\\$&");
}
