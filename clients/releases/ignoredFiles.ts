import { existsSync, realpathSync } from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import type { Problem } from "../../core/config/problems.ts";
import type { AppOptions } from "../../core/tiers/app/options.ts";
import { exec } from "../process/exec.ts";
import { createPathMatcher } from "./releasePaths.ts";

const LIBRARY_FOLDER = /(^|\/)(vendor|node_modules)\/$/;
const BUILD_FOLDER = /(^|\/)(dist|build|out|target|assets|packs|staticfiles|_site|\.next|\.output)\/$/;
const MAX_LITERAL_PATHS = 2;

/** Reports the files of a release folder that git ignores and that the group does not `include`, with lines to paste. */
export async function checkIgnoredFiles(
  folder: string,
  paths: readonly string[],
  { dependencies, exclude = [], include = [] }: Pick<AppOptions, "dependencies" | "exclude" | "include">,
): Promise<Omit<Problem, "path"> | undefined> {
  const ignored = await listIgnoredPaths(folder, paths).catch((error: unknown) => error as Error);
  if (ignored instanceof Error) return { cause: "cannot be checked for files that git ignores", hint: ignored.message };
  const isIncluded = createPathMatcher(include);
  const undecided = new Set(ignored.filter((path) => !isIncluded(path)));
  if (undecided.size === 0) return undefined;
  const patterns = summarizePaths(
    [...undecided],
    paths.filter((path) => !undecided.has(path)),
  );
  const isNeeded = (pattern: string): boolean =>
    BUILD_FOLDER.test(pattern) || (dependencies === undefined && LIBRARY_FOLDER.test(pattern));
  const formatLine = (key: string, present: string[], added: string[]): string =>
    added.length === 0
      ? ""
      : `\n      ${key}: [${[...present, ...added].map((each) => JSON.stringify(each)).join(", ")}]`;
  const unneeded = patterns.filter((each) => !isNeeded(each));
  const lines = formatLine("exclude", exclude, unneeded) + formatLine("include", include, patterns.filter(isNeeded));
  return {
    cause: "contains files that git ignores, which may be private",
    hint: `add these lines to the group. \`exclude\` leaves files out, and \`include\` deploys them:${lines}`,
  };
}

/** Returns a few patterns that match all of `paths`, and none of `others`. */
function summarizePaths(paths: readonly string[], others: readonly string[]): string[] {
  const listEnclosingPaths = (path: string): string[] => [...listParents(path), path];
  const kept = new Set(others.flatMap(listEnclosingPaths));
  const tops = new Set(paths.map((path) => listEnclosingPaths(path).find((each) => !kept.has(each))!));
  const taken = new Set([...kept].map(generalizePath));
  return [...Map.groupBy(tops, generalizePath)]
    .flatMap(([pattern, group]) =>
      group.length > MAX_LITERAL_PATHS && !taken.has(pattern)
        ? [pattern]
        : group.map((path) => `/${escapeGitPattern(path)}`),
    )
    .sort();
}

/** Returns a pattern for all folders of that name, such as __pycache__, or for a folder's files of that type. */
function generalizePath(path: string): string {
  if (path.endsWith("/")) return `**/${escapeGitPattern(basename(path))}/`;
  if (extname(path) === "") return `**/${escapeGitPattern(basename(path))}`;
  return `/${escapeGitPattern(`${dirname(path)}/`.replace(/^\.\//, ""))}*${escapeGitPattern(extname(path))}`;
}

/** Returns those of the paths in `folder` that git ignores, in the folder's own repository or in one inside it. */
async function listIgnoredPaths(folder: string, paths: readonly string[]): Promise<string[]> {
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
function listParents(path: string): string[] {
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

function escapeGitPattern(path: string): string {
  return path.replaceAll(/[*?[\]\\]| $/g, "\\$&");
}
