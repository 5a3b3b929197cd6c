import { randomBytes } from "node:crypto";
import { createWriteStream, openSync, renameSync, rmSync } from "node:fs";
import type { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";

/** More than the closing statements and comments of any dump. */
const TRAILER_BYTES = 4096;

/** Unpacks a gzipped dump into a stream, which it leaves open. If `dump` throws, the output lacks the closing comment. */
export function writeDumpToStream(dump: AsyncIterable<Buffer>, output: Writable): Promise<void> {
  return pipeline(dump, createGunzip({ chunkSize: 1 << 16 }), holdBackTrailer, output, { end: false });
}

/**
 * Writes a gzipped dump to a file that only its owner can read, and unpacks it unless the name ends in `.gz`. The file
 * appears, or replaces an older one, only once it is complete.
 */
export async function writeDumpToFile(dump: AsyncIterable<Buffer>, file: string): Promise<void> {
  const partial = `${file}.${randomBytes(4).toString("hex")}.partial`;
  const output = createWriteStream(partial, { fd: openSync(partial, "wx", 0o600), flush: true });
  try {
    if (file.endsWith(".gz")) await pipeline(dump, holdBackTrailer, output);
    else await pipeline(dump, createGunzip({ chunkSize: 1 << 16 }), holdBackTrailer, output);
    renameSync(partial, file);
  } finally {
    rmSync(partial, { force: true });
  }
}

/** The server can still reject a dump after its last byte, for example if a restore has begun in the meantime. */
async function* holdBackTrailer(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
  let held = Buffer.alloc(0);
  for await (const chunk of chunks) {
    held = Buffer.concat([held, chunk]);
    if (held.length > TRAILER_BYTES) yield held.subarray(0, -TRAILER_BYTES);
    held = held.subarray(-TRAILER_BYTES);
  }
  yield held;
}
