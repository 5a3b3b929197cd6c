import { mkdirSync, readdirSync, realpathSync, statSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { checkIgnoredFiles } from "../../clients/checkIgnoredFiles.ts";
import { findProjectFiles } from "../../clients/findProjectFiles.ts";
import { describeCheckout } from "../../clients/git.ts";
import { listReleasePaths } from "../../clients/listReleasePaths.ts";
import { createPrivateFolder } from "../../clients/privateFolder.ts";
import type { DeploySettings } from "../../core/tiers/app/deployKeys.ts";
import { normalizeReleasePath } from "../../core/tiers/app/options.ts";
import { RELEASE_JAR_NAME } from "../../core/tiers/app/release.ts";
import { describeUnsharedUploads } from "../../core/tiers/app/uploadFolders.ts";
import { unpackArchive } from "./unpackArchive.ts";

/** A release on the deployer's machine. */
export interface LocalRelease {
  folder: string;
  /** The files and folders that are not uploaded, relative to `folder`. */
  excludedPaths: string[];
  commit: string | undefined;
  /** Why the release may only be deployed if the servers already have it. */
  refusal?: string;
}

/** @param privateFiles files that are left out if they are inside the folder, such as the deploy key */
export async function readLocalRelease(
  path: string,
  settings: DeploySettings,
  privateFiles: readonly string[],
): Promise<LocalRelease> {
  try {
    const isFolder = statSync(path).isDirectory();
    const folder = isFolder ? realpathSync(path) : await copyArchiveToFolder(resolve(path), settings);
    const privatePaths = privateFiles
      .filter((file) => statSync(file).isFile())
      .map((file) => relative(folder, realpathSync(file)));
    const paths = listReleasePaths(folder, settings).filter((each) => !privatePaths.includes(each));
    if (paths.length === 0) throw new Error("it is empty. Give the path of the application");
    const projectFiles = findProjectFiles(paths, folder);
    if (projectFiles.length > 0)
      throw new Error(
        `it would publish files of a Pulumi project: ${projectFiles.join(", ")}. Give the path of the application instead. If this is the application, add those files to the group's \`exclude\``,
      );
    const { dependencies } = settings;
    if (dependencies !== undefined && !paths.includes(normalizeReleasePath(dependencies)))
      throw new Error(`it lacks ${dependencies}, the group's \`dependencies\`. Give the application's top folder`);
    const uploads = settings.folders && describeUnsharedUploads(paths, settings.folders);
    if (uploads) throw new Error(`it ${uploads.cause}. Ask the operator to ${uploads.hint}`);
    const ignored = isFolder ? await checkIgnoredFiles(folder, paths, settings) : undefined;
    return {
      folder,
      excludedPaths: listExcludedPaths(folder, paths),
      commit: await describeCheckout(isFolder ? folder : dirname(path)),
      ...(ignored && {
        refusal: `${path} ${ignored.cause}. Deploy a clean checkout, or have the operator ${ignored.hint}`,
      }),
    };
  } catch (error) {
    throw new Error(`Cannot deploy ${path}: ${(error as Error).message}`, { cause: error });
  }
}

async function copyArchiveToFolder(file: string, { jar = RELEASE_JAR_NAME }: DeploySettings): Promise<string> {
  const folder = join(createPrivateFolder("release"), "files");
  mkdirSync(folder);
  await unpackArchive(file, folder, jar);
  return folder;
}

/** Inverts a list of included paths, because rsync cannot delete obsolete files when it is given that list. */
function listExcludedPaths(folder: string, paths: readonly string[]): string[] {
  const included = new Set<string>();
  for (const path of paths) for (let each = path; !included.has(each); each = dirname(each)) included.add(each);
  const visit = (parent: string): string[] =>
    readdirSync(join(folder, parent), { withFileTypes: true }).flatMap((entry) => {
      const path = join(parent, entry.name);
      if (!included.has(path)) return [path];
      return entry.isDirectory() ? visit(path) : [];
    });
  return visit(".");
}
