import { readdirSync } from "node:fs";
import { join } from "node:path";
import ignore from "ignore";
import { findDependencyInstaller } from "../core/tiers/app/dependencyInstallers.ts";
import type { AppOptions } from "../core/tiers/app/options.ts";

/** Lists a release's files, links and empty folders, without .git, `exclude` and the folder that `dependencies` fills. */
export function listReleasePaths(
  folder: string,
  group: Pick<AppOptions, "dependencies" | "exclude"> & { runtime: string },
): string[] {
  const recreated = findDependencyInstaller(group)?.recreatedFolder;
  const isExcluded = createPathMatcher(group.exclude ?? []);
  const list = (prefix: string): string[] =>
    readdirSync(join(folder, prefix), { withFileTypes: true }).flatMap((entry) => {
      const path = prefix + entry.name;
      if (entry.name === ".git" || path === recreated) return [];
      if (isExcluded(entry.isDirectory() ? `${path}/` : path)) return [];
      const children = entry.isDirectory() ? list(`${path}/`) : [];
      return children.length > 0 ? children : [path];
    });
  return list("");
}

/** Returns a test for patterns in the syntax of .gitignore. The path of a folder ends with a slash. */
export function createPathMatcher(patterns: readonly string[]): (path: string) => boolean {
  // Git would match nothing for ./tests, but the group's other keys accept that spelling.
  const rules = patterns.map((pattern) => pattern.replace(/^(!?)\.\//, "$1/"));
  const matcher = ignore({ ignorecase: false, allowRelativePaths: true }).add(rules);
  return (path) => rules.length > 0 && matcher.ignores(path);
}
