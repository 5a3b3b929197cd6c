import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";

/** Throws if the file is gzipped and damaged. Readers of tar archives may stop before the checksum at its end. */
export async function checkGzipFile(file: string): Promise<void> {
  if ((await buffer(createReadStream(file, { end: 1 }))).toString("hex") !== "1f8b") return;
  await pipeline(createReadStream(file), createGunzip({ chunkSize: 2 ** 20 }).resume());
}
