import { constants } from "node:fs";
import { crc32 } from "node:zlib";
import { type Entry, openPromise as openZip, type Options } from "yauzl";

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
