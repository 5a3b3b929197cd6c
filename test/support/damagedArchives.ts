import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";

/** Writes release archives that are damaged in ways that only their checksums reveal, and returns their paths. */
export function writeDamagedArchives(folder: string): string[] {
  mkdirSync(folder);
  writeFileSync(join(folder, "index.php"), "<?php $price = 100;");
  const run = (file: string, ...args: string[]): Buffer =>
    execFileSync(file, args, { cwd: folder, maxBuffer: 2 ** 24 });
  const changePrice = (archive: Buffer): Buffer =>
    Buffer.from(archive.toString("latin1").replace("= 100;", "= 900;"), "latin1");
  const script = 'import sys, zipfile\nwith zipfile.ZipFile(sys.stdout.buffer, "w") as z: z.write("index.php")';
  const zip = changePrice(run("python3", "-c", script));
  const packTar = (blocks: number): Buffer => gzipSync(run("tar", "-cb", `${blocks}`, "index.php"), { level: 0 });
  const archives = {
    "changed.zip": zip,
    "changed.war": zip,
    "changed.jar": zip,
    "changed.tar.gz": changePrice(packTar(20)),
    "padded.tgz": changePrice(packTar(20_000)),
    "truncated.tgz": packTar(20).subarray(0, -6),
  };
  return Object.entries(archives).map(([name, content]) => {
    writeFileSync(join(folder, name), content);
    return join(folder, name);
  });
}
