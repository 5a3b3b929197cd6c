import { existsSync } from "node:fs";
import { dirname, extname, join } from "node:path";

/** The root of ha-cluster's own files: the checkout, or the compiled tree of the installed package. */
export const PACKAGE_ROOT = join(__dirname, "..");

/** Whether this is the compiled package. A checkout runs the TypeScript sources. */
export const IS_INSTALLED_PACKAGE = extname(__filename) === ".js";

/**
 * The Pulumi project that commands act on. A checkout is its own project. The installed package uses the nearest folder
 * with a Pulumi.yaml, starting at the current folder, as Pulumi does.
 */
export function findProjectFolder(): string {
  if (!IS_INSTALLED_PACKAGE) return PACKAGE_ROOT;
  for (let folder = process.cwd(); ; folder = dirname(folder)) {
    if (existsSync(join(folder, "Pulumi.yaml"))) return folder;
    if (folder === dirname(folder))
      throw new Error(
        `No Pulumi.yaml in ${process.cwd()} or its parent folders. Change to your project's folder, or create a project with: ha-cluster init`,
      );
  }
}
