import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { unpackDump } from "../../../commands/import/unpackDump.ts";
import { temporaryFolder } from "../../support/folder.ts";

/* Unpacks what the real archivers write. The dump is larger than one chunk of the reader. */

const DUMP = `-- dump\n${Array.from({ length: 40_000 }, (_, id) => `INSERT INTO t VALUES (${id}, 'Zoë 🙂');\n`).join("")}`;
const folder = temporaryFolder();
const file = join(folder.path, "packed.bin");
after(() => folder.remove());
for (const name of ["shop.sql", "nightly"]) writeFileSync(join(folder.path, name), DUMP);
for (const name of ["README", "._shop.sql"]) writeFileSync(join(folder.path, name), "other text".repeat(20_000));

function pack(command: string): Buffer {
  execSync(`(${command}) | cat >packed.bin`, { cwd: folder.path });
  return readFileSync(file);
}

function unpack(contents: Buffer, warn: (text: string) => void = () => undefined): Promise<string> {
  writeFileSync(file, contents);
  return text(unpackDump(file, { isDump: (head) => head.startsWith("-- dump"), onProgress: () => undefined, warn }));
}

for (const command of [
  "bzip2 -1 <shop.sql",
  "xz -0 <shop.sql",
  "zstd <shop.sql",
  "zip -q - README shop.sql ._shop.sql",
  "tar -c README ._shop.sql shop.sql",
  "tar -cz --format=pax nightly README",
  "zstd -qf shop.sql && tar -c shop.sql.zst | xz -0",
])
  test(`the output of ${command} is read, unless it is truncated`, async () => {
    const packed = pack(command);
    assert.ok((await unpack(packed)) === DUMP);
    await assert.rejects(unpack(packed.subarray(0, packed.length >> 1)), /truncated or damaged/);
  });

test("a changed byte in a zip file is detected", async () => {
  await assert.rejects(
    unpack(pack("zip -q0 stored.zip shop.sql && cat stored.zip").fill("#", 999, 1000)),
    /wrong checksum/,
  );
});

test("an archive must contain exactly one dump", async () => {
  for (const archiver of ["zip -q -", "tar -c"]) {
    await assert.rejects(unpack(pack(`${archiver} shop.sql nightly`)), /more than one dump \(shop.sql and nightly\)/);
    await assert.rejects(unpack(pack(`${archiver} README`)), /contains no dump/);
  }
});

test("UTF-16 with CR LF is converted, with a warning about accented letters", async () => {
  const packed = pack(String.raw`sed 's/$/\r/' shop.sql | iconv -f UTF-8 -t UTF-16`);
  const warnings: string[] = [];
  assert.ok((await unpack(packed, (warning) => warnings.push(warning))) === DUMP);
  assert.ok((await unpack(packed.swap16())) === DUMP);
  assert.match(warnings[0]!, /PowerShell/);
});
