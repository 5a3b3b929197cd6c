import { createHash } from "node:crypto";
import { createReadStream, statSync } from "node:fs";
import type { PackedArchive } from "../core/tiers/app/release.ts";

export async function hashStream(stream: AsyncIterable<Uint8Array> | Buffer[]): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of stream) hash.update(chunk);
  return hash.digest("hex");
}

export async function readArchiveHashAndSize(path: string): Promise<PackedArchive> {
  return { path, sha256: await hashStream(createReadStream(path)), kib: Math.ceil(statSync(path).size / 1024) };
}
