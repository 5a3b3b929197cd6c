import {
  constants,
  cpSync,
  createWriteStream,
  mkdirSync,
  readdirSync,
  realpathSync,
  statSync,
  symlinkSync,
} from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { describeCheckout } from "../../clients/git.ts";
import { execOrThrow, requireSuccess } from "../../clients/process/exec.ts";
import { createPrivateFolder } from "../../clients/process/privateFolder.ts";
import { checkGzipFile, hashStream, readZipEntries } from "../../clients/releases/archives.ts";
import { describePrivateFiles, findDockerfile, readBuildContext } from "../../clients/releases/buildContext.ts";
import { buildImage } from "../../clients/releases/buildImage.ts";
import { checkIgnoredFiles } from "../../clients/releases/ignoredFiles.ts";
import { writeReferenceRelease } from "../../clients/releases/imageRelease.ts";
import { readImageArchive } from "../../clients/releases/readImageArchive.ts";
import { findProjectFiles, listReleasePaths } from "../../clients/releases/releasePaths.ts";
import {
  formatImageReference,
  IMAGE_FORMATS_DESCRIPTION,
  isImageArchive,
  parseImageReference,
} from "../../core/tiers/app/container/imageReference.ts";
import type { DeploySettings } from "../../core/tiers/app/deployKeys.ts";
import { normalizeReleasePath } from "../../core/tiers/app/options.ts";
import { isJarRelease, RELEASE_JAR_NAME } from "../../core/tiers/app/release.ts";
import { describeUnsharedUploads } from "../../core/tiers/app/uploadFolders.ts";
import type { ConnectedServer } from "./connectToGroup.ts";
import { withDeploySessions } from "./deploySession.ts";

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

/**
 * Unpacks a tar, zip or WAR file into an empty folder, so that rsync can compare its files.
 *
 * @param jar the path that a jar gets in the folder
 */
async function unpackArchive(file: string, folder: string, jar: string): Promise<void> {
  const unpack = selectUnpacker(file);
  try {
    await unpack(file, folder, jar);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).syscall) throw cause;
    throw new Error(`it is damaged or invalid. Create or copy it again: ${(cause as Error).message}`, { cause });
  }
}

function selectUnpacker(file: string): typeof unpackArchive {
  if (/\.(tar|tar\.gz|tgz)$/i.test(file)) return unpackTar;
  if (/\.(zip|war)$/i.test(file)) return unpackZip;
  if (isJarRelease(file)) return copyJar;
  throw new Error("expected a folder, or a .tar, .tar.gz, .tgz, .zip, .war or .jar file");
}

async function unpackTar(file: string, folder: string): Promise<void> {
  await checkGzipFile(file);
  await execOrThrow("tar", ["-xf", file, "-C", folder]);
}

async function unpackZip(file: string, folder: string): Promise<void> {
  const links: [target: string, path: string][] = [];
  for await (const { path: name, type, mode, body } of readZipEntries(file)) {
    const path = join(folder, name);
    mkdirSync(type === "folder" ? path : dirname(path), { recursive: true });
    if (type === "link") links.push([await text(body), path]);
    if (type === "file") await pipeline(body, createWriteStream(path, { mode: 0o644 | (mode & constants.S_IXUSR) }));
  }
  // Symlinks come last, so that nothing is written through one.
  for (const [target, path] of links) symlinkSync(target, path);
}

async function copyJar(file: string, folder: string, jar: string): Promise<void> {
  // Reading an entry verifies its checksum, which the JVM does not.
  for await (const { body } of readZipEntries(file)) await hashStream(body);
  if (join(folder, jar).startsWith(`${folder}/`)) cpSync(file, join(folder, jar), { dereference: true });
}

/**
 * Turns a folder with a Dockerfile, an image archive or a reference into a release. A server resolves the tag, because it
 * has the registry's login.
 *
 * @param keyFile the deploy key, which a build must not see
 */
export async function readLocalImage(source: string, server: ConnectedServer, keyFile?: string): Promise<LocalRelease> {
  const release = { folder: createPrivateFolder("release"), excludedPaths: [] };
  const isFolder = findDockerfile(source) !== undefined;
  if (isFolder || isImageArchive(source)) {
    const file = isFolder ? buildImageForServer(realpathSync(source), server, keyFile) : Promise.resolve(source);
    const archive = await file.then(readImageArchive).catch((error: unknown) => {
      const { code, message } = error as NodeJS.ErrnoException;
      throw new Error(`Cannot deploy ${source}: ${code === undefined ? "it " : ""}${message}`, { cause: error });
    });
    await archive.writeRelease(release.folder);
    return { ...release, commit: await describeCheckout(isFolder ? source : dirname(source)) };
  }
  const reference = parseImageReference(source);
  if (!reference || statSync(source, { throwIfNoEntry: false }))
    throw new Error(`Cannot deploy ${source}, because the group runs images. Give ${IMAGE_FORMATS_DESCRIPTION}`);
  const digest =
    reference.digest ??
    (await withDeploySessions([server], ([session]) => session!.run(`resolve ${formatImageReference(reference)}`)));
  console.log(`${source} is ${digest}`);
  writeReferenceRelease(release.folder, formatImageReference({ ...reference, digest }));
  // The deployer's checkout need not be the image's source.
  return { ...release, commit: undefined };
}

async function buildImageForServer(folder: string, { name, ssh }: ConnectedServer, keyFile?: string): Promise<string> {
  const context = readBuildContext(folder);
  const keyPaths = keyFile !== undefined && statSync(keyFile).isFile() ? [relative(folder, realpathSync(keyFile))] : [];
  const privateFiles = describePrivateFiles(context, keyPaths);
  if (privateFiles !== undefined) throw new Error(`${privateFiles}. Add them to .dockerignore`);
  const answer = await ssh.exec(name, "architecture");
  const architecture = requireSuccess(`needs the architecture of ${name}, but the query`, answer).trim();
  return buildImage(context, architecture, (text) => process.stderr.write(text));
}
