import { createHash } from "node:crypto";
import { constants, createReadStream, statSync } from "node:fs";
import { Writable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { crc32, createGunzip } from "node:zlib";
import { entries, type ReadEntry } from "tar";
import { type Entry, openPromise as openZip, type Options } from "yauzl";
import type { PackedArchive, Release, ReleaseArchive } from "../../core/tiers/app/release.ts";

/** A file, link or empty folder of an application release. */
export interface ReleaseEntry {
  path: string;
  /** The file's digest, or `-> TARGET` for a link. Empty for a folder. */
  fingerprint: string;
  bytes: number;
}

export interface ReleaseContents extends Pick<Release, "image"> {
  entries: ReleaseEntry[];
  archive: ReleaseArchive;
}

export async function hashStream(stream: AsyncIterable<Uint8Array> | Buffer[]): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of stream) hash.update(chunk);
  return hash.digest("hex");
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
