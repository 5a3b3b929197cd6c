import assert from "node:assert/strict";
import { utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { execOrThrow } from "../../../../clients/exec.ts";
import { TYPESCRIPT_LOADER } from "../../../../clients/project.ts";
import { temporaryFolder } from "../../../support/folder.ts";

test("the loader runs an edited file, even if its size and modification time are unchanged", async (t) => {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  const file = join(folder.path, "main.ts");
  for (const word of ["old", "new", "old"]) {
    writeFileSync(file, `const word: string = "${word}"; console.log(word);`);
    utimesSync(file, 0, 0);
    assert.equal(await execOrThrow(process.execPath, ["--require", TYPESCRIPT_LOADER, file]), `${word}\n`);
  }
});
