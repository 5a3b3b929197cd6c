import { basename, dirname, extname } from "node:path";
import type { Problem } from "../core/config/problems.ts";
import type { AppOptions } from "../core/tiers/app/options.ts";
import { escapeGitPattern, listIgnoredPaths, listParents } from "./listIgnoredPaths.ts";
import { createPathMatcher } from "./listReleasePaths.ts";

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
