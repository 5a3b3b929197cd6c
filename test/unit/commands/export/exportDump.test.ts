import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Writable } from "node:stream";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { gunzipSync, gzipSync } from "node:zlib";
import { writeDumpToFile, writeDumpToStream } from "../../../../commands/export/exportDump.ts";
import { temporaryFolder } from "../../../support/folder.ts";

const SQL = `-- ${randomBytes(200_000).toString("hex")}\n-- Dump completed\n`;

/** Sends the whole dump, like a server that finds out only afterwards whether it is valid. */
async function* sendDump(error?: Error): AsyncIterable<Buffer> {
  const packed = gzipSync(SQL);
  for (let at = 0; at < packed.length; at += 3000) yield packed.subarray(at, at + 3000);
  await sleep(50);
  if (error) throw error;
}

for (const name of ["app.sql", "app.sql.gz"])
  test(`${name} is private, and replaces an older file only when it is complete`, async (t) => {
    const folder = temporaryFolder();
    t.after(folder.remove);
    const file = join(folder.path, name);
    writeFileSync(file, "older", { mode: 0o644 });
    await assert.rejects(writeDumpToFile(sendDump(new Error("rejected")), file), /rejected/);
    assert.deepEqual([readdirSync(folder.path), readFileSync(file, "utf8")], [[name], "older"]);
    await writeDumpToFile(sendDump(), file);
    assert.equal(String(name.endsWith(".gz") ? gunzipSync(readFileSync(file)) : readFileSync(file)), SQL);
    assert.deepEqual([readdirSync(folder.path), statSync(file).mode & 0o777], [[name], 0o600]);
  });

test("a stream gets the closing comment only after the server has confirmed the dump", async () => {
  let text = "";
  const createOutput = () =>
    new Writable({
      write: (chunk, _, done) => {
        text += String(chunk);
        done();
      },
    });
  await assert.rejects(writeDumpToStream(sendDump(new Error("rejected")), createOutput()), /rejected/);
  assert.ok(text.length > 0 && !text.includes("Dump completed"));
  text = "";
  await writeDumpToStream(sendDump(), createOutput());
  assert.equal(text, SQL);
});

test("a stream that is closed early fails the export", async () => {
  const output = new Writable({ write: (_chunk, _encoding, done) => done(new Error("EPIPE")) });
  await assert.rejects(writeDumpToStream(sendDump(), output), /EPIPE/);
});
