import { constants, cpSync, createWriteStream, mkdirSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { checkGzipFile } from "../../clients/checkGzipFile.ts";
import { execOrThrow } from "../../clients/exec.ts";
import { hashStream } from "../../clients/hashStream.ts";
import { readZipEntries } from "../../clients/readZipEntries.ts";
import { isJarRelease } from "../../core/tiers/app/release.ts";

/**
 * Unpacks a tar, zip or WAR file into an empty folder, so that rsync can compare its files.
 *
 * @param jar the path that a jar gets in the folder
 */
export async function unpackArchive(file: string, folder: string, jar: string): Promise<void> {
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
