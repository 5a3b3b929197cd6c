import { existsSync, readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import ignore from "ignore";
import { findDependencyInstaller } from "../../core/tiers/app/dependencyInstallers.ts";
import type { AppOptions } from "../../core/tiers/app/options.ts";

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

const PROJECT_OR_STACK_FILE = /^Pulumi(\..+)?\.(ya?ml|json)\b/;
const CLOUD_LOGIN_FILE = /^(clouds|secure)\.(ya?ml|json)\b|openrc/;
const STATE_FOLDER = /^(.*\/)?\.pulumi\//;

/** Libraries ship such files as templates and test data. */
const LIBRARY_PATH = /(^|\/)(node_modules|vendor|site-packages)\//;

/**
 * Lists the paths of a release that belong to a Pulumi project: its stack files, its state and its cloud login. The
 * application could read them, and a web server may publish them.
 *
 * @param folder the release's folder, in which a project is recognized even if its Pulumi.yaml is excluded
 */
export function findProjectFiles(paths: readonly string[], folder?: string): string[] {
  const isInProject = (path: string): boolean =>
    folder === undefined
      ? paths.includes(join(dirname(path), "Pulumi.yaml"))
      : existsSync(join(folder, dirname(path), "Pulumi.yaml"));
  const found = paths.flatMap((path) => {
    if (LIBRARY_PATH.test(path)) return [];
    const name = basename(path);
    if (PROJECT_OR_STACK_FILE.test(name) || (CLOUD_LOGIN_FILE.test(name) && isInProject(path))) return [path];
    return STATE_FOLDER.exec(path)?.[0] ?? [];
  });
  return [...new Set(found)].sort();
}
