import { createHash } from "node:crypto";
import { constants, createReadStream, lstatSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { join } from "node:path";
import { Writable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { crc32, createGunzip } from "node:zlib";
import { entries, type ReadEntry } from "tar";
import { type Entry, openPromise as openZip, type Options } from "yauzl";
import { quote } from "../../core/config/schema/messages.ts";
import type { PackedArchive, Release } from "../../core/tiers/app/release.ts";

/** A file, link or empty folder of an application release. */
export interface ReleaseEntry {
  path: string;
  /** The file's digest, or `-> TARGET` for a link. Empty for a folder. */
  fingerprint: string;
  bytes: number;
}

export interface ReleaseContents extends Pick<Release, "image" | "archive" | "buildArchive"> {
  entries: ReleaseEntry[];
}

/** Opening a stream takes longer than reading a small file. */
const MAX_UNSTREAMED_BYTES = 2 ** 20;

export async function hashStream(stream: AsyncIterable<Uint8Array> | Buffer[]): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of stream) hash.update(chunk);
  return hash.digest("hex");
}

export async function readReleaseEntry(folder: string, path: string): Promise<ReleaseEntry> {
  const file = join(folder, path);
  const stats = lstatSync(file);
  if (stats.isDirectory()) return { path: `${path}/`, fingerprint: "", bytes: 0 };
  if (stats.isSymbolicLink()) return { path, fingerprint: `-> ${readlinkSync(file)}`, bytes: 0 };
  if (!stats.isFile()) throw new Error(`contains ${quote(path)}, which is not a file, a folder or a link`);
  const content = stats.size > MAX_UNSTREAMED_BYTES ? createReadStream(file) : [readFileSync(file)];
  return { path, fingerprint: formatFileFingerprint(await hashStream(content), stats.mode), bytes: stats.size };
}

/** Describes a file by its digest and executable bit, the only part of the mode that the servers keep. */
export function formatFileFingerprint(sha256: string, mode: number): string {
  return `${sha256}${(mode & 0o100) === 0 ? "" : " runs"}`;
}

export async function readArchiveHashAndSize(path: string): Promise<PackedArchive> {
  return { path, sha256: await hashStream(createReadStream(path)), kib: Math.ceil(statSync(path).size / 1024) };
}

/** Throws if the file is gzipped and damaged. Readers of tar archives may stop before the checksum at its end. */
export async function checkGzipFile(file: string): Promise<void> {
  if ((await buffer(createReadStream(file, { end: 1 }))).toString("hex") !== "1f8b") return;
  // Without a last stream, the pipeline could end before the decompressor has checked the file's end.
  const discard = new Writable({ write: (_chunk, _encoding, done) => done() });
  await pipeline(createReadStream(file), createGunzip({ chunkSize: 2 ** 20 }), discard);
}

/** Reads a tar archive, which may be compressed, and throws if it is damaged. An entry's body can be read until the next. */
export async function* readTarEntries(file: string): AsyncIterable<ReadEntry> {
  // The archive is the user's own, and a file of zeros exceeds the default ratio.
  const options = { file, strict: true, maxDecompressionRatio: Infinity };
  yield* entries(createReadStream(file, { highWaterMark: 2 ** 20 }), options);
}

export interface ZipEntry {
  path: string;
  type: "file" | "folder" | "link";
  mode: number;
  header: Entry;
  /** Can be read until the next entry. Throws at its end if the content does not match its checksum. */
  body: AsyncIterable<Buffer>;
}

/**
 * Reads a zip, WAR or jar file, and rejects absolute names and `..`.
 *
 * @param options by default, backslashes in names are rejected too, because the servers would not take them for slashes
 */
export async function* readZipEntries(
  file: string,
  options: Options = { strictFileNames: true },
): AsyncIterable<ZipEntry> {
  const zip = await openZip(file, options);
  async function* read(header: Entry): AsyncIterable<Buffer> {
    let checksum = 0;
    for await (const chunk of (await zip.openReadStreamPromise(header)) as AsyncIterable<Buffer>) {
      checksum = crc32(chunk, checksum);
      yield chunk;
    }
    // yauzl leaves this check to its caller.
    if (checksum !== header.crc32) throw new Error(`wrong checksum of ${header.fileName}`);
  }
  for await (const header of zip.eachEntry()) {
    const mode = header.externalFileAttributes >>> 16;
    const isLink = (mode & constants.S_IFMT) === constants.S_IFLNK;
    const type = header.fileName.endsWith("/") ? "folder" : isLink ? "link" : "file";
    yield { path: header.fileName, type, mode, header, body: read(header) };
  }
}
