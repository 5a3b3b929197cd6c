import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";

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
