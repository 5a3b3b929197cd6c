import { readdirSync } from "node:fs";
import { join } from "node:path";
import ignore from "ignore";
import { findDependencyInstaller } from "../core/tiers/app/dependencyInstallers";
import type { AppOptions } from "../core/tiers/app/options";
import { listIgnoredPaths } from "./git";

/** Lists a release's files, links and empty folders, without .git, `exclude` and the folder that `dependencies` fills. */
export function listReleasePaths(
  folder: string,
  group: Pick<AppOptions, "dependencies" | "exclude"> & { runtime: string },
): string[] {
  const recreated = findDependencyInstaller(group)?.recreatedFolder;
  // Git would match nothing for ./tests, but the group's other keys accept that spelling.
  const patterns = (group.exclude ?? []).map((pattern) => pattern.replace(/^(!?)\.\//, "$1/"));
  const excluded = ignore({ ignorecase: false, allowRelativePaths: true }).add(patterns);
  const list = (prefix: string): string[] =>
    readdirSync(join(folder, prefix), { withFileTypes: true }).flatMap((entry) => {
      const path = prefix + entry.name;
      if (entry.name === ".git" || path === recreated) return [];
      if (patterns.length > 0 && excluded.ignores(entry.isDirectory() ? `${path}/` : path)) return [];
      const children = entry.isDirectory() ? list(`${path}/`) : [];
      return children.length > 0 ? children : [path];
    });
  return list("");
}

/** Finds files such as .env and .env.local that git ignores, and that therefore probably hold a developer's own settings. */
export async function findIgnoredEnvFiles(folder: string, paths: readonly string[]): Promise<string[]> {
  const candidates = paths.filter(
    (path) =>
      /(^|\/)\.env(\.[^/]+)?$/.test(path) && !/(^|\/)(node_modules|vendor)\/|\.(example|sample|dist)$/.test(path),
  );
  return candidates.length === 0 ? [] : listIgnoredPaths(folder, candidates);
}
