import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../dev/harness/lab/paths.ts";

/** The folders of test/unit whose tests belong to no source file. */
const UNMIRRORED_FOLDERS = /^(compatibility|repository)\//;

function hasSource(testFile: string): boolean {
  const path = join(ROOT, testFile.replace(/^support\//, "test/support/").replace(/\.test\.ts$/, ""));
  const isNamedAfterFolder = basename(path) === basename(dirname(path)) && existsSync(dirname(path));
  return isNamedAfterFolder || ["ts", "js", "sh", "pl", "py"].some((extension) => existsSync(`${path}.${extension}`));
}

test("each unit test file is named after the source file or folder that it tests", () => {
  const files = readdirSync(join(ROOT, "test/unit"), { recursive: true, encoding: "utf8" }).filter(
    (path) => path.endsWith(".test.ts") && !UNMIRRORED_FOLDERS.test(path),
  );
  assert.ok(files.length > 100);
  assert.deepEqual(
    files.filter((path) => !hasSource(path)),
    [],
  );
  assert.deepEqual(["core/plan/os-releases", "core/routing", "gone/gone"].filter(hasSource), []);
});
