import { createReadStream } from "node:fs";
import { entries, type ReadEntry } from "tar";

/** Reads a tar archive, which may be compressed, and throws if it is damaged. An entry's body can be read until the next. */
export async function* readTarEntries(file: string): AsyncIterable<ReadEntry> {
  // The archive is the user's own, and a file of zeros exceeds the default ratio.
  const options = { file, strict: true, maxDecompressionRatio: Infinity };
  yield* entries(createReadStream(file, { highWaterMark: 2 ** 20 }), options);
}
