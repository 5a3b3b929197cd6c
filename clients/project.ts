import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, extname, join, resolve } from "node:path";

/** The root of ha-cluster's own files: the checkout, or the compiled tree of the installed package. */
export const PACKAGE_ROOT = join(import.meta.dirname, "..");

/** Whether ha-cluster runs from its compiled npm package instead of the TypeScript sources. */
export const IS_INSTALLED_PACKAGE = extname(import.meta.filename) === ".js";

export const PACKAGE_VERSION = (createRequire(import.meta.filename)("ha-cluster/package.json") as { version: string })
  .version;

/**
 * Returns the folder of the Pulumi project that CLI commands act on. In a git checkout of ha-cluster, that is the
 * checkout itself. The installed package searches upward from the current folder for a Pulumi.yaml, as Pulumi does.
 */
export function findProjectFolder(): string {
  if (!IS_INSTALLED_PACKAGE) return PACKAGE_ROOT;
  const folder = findEnclosingProject(".");
  if (folder !== undefined) return folder;
  throw new Error(
    `No Pulumi.yaml in ${process.cwd()} or its parent folders. Change to your project's folder, or create a project with: ha-cluster init`,
  );
}

/** Returns the closest folder with a Pulumi.yaml, from `start` upward. */
export function findEnclosingProject(start: string): string | undefined {
  for (let folder = resolve(start); ; folder = dirname(folder)) {
    if (existsSync(join(folder, "Pulumi.yaml"))) return folder;
    if (folder === dirname(folder)) return undefined;
  }
}
