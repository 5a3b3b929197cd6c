import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { readScripts } from "../../../../core/push/readNodeFiles.ts";
import { temporaryFolder } from "../../../support/folder.ts";

/* keepalived cannot run a script that starts with `#!/bin/sh\r`. All its checks would fail, which prevents failover. */

const folder = temporaryFolder();
after(() => folder.remove());
const SCRIPT = join(folder.path, "check.sh");
const TEXT = "#!/bin/sh\nexit 0\n";

test("scripts with Windows line endings are refused with a single error", () => {
  const others = ["a.sh", "b.sh"].map((name) => join(folder.path, name));
  for (const path of others) writeFileSync(path, TEXT.replaceAll("\n", "\r\n"));
  writeFileSync(SCRIPT, TEXT);
  assert.deepEqual(readScripts([SCRIPT]), [TEXT]);
  assert.throws(
    () => readScripts([SCRIPT, ...others]),
    /\S*a\.sh and 1 more .* Windows line endings.*Nothing was changed/,
  );
});

test("git checks out scripts with LF line endings even with core.autocrlf=true", () => {
  const git = (...args: string[]): unknown =>
    execFileSync("git", ["-c", "core.autocrlf=true", "-c", "user.name=x", "-c", "user.email=x@example.com", ...args], {
      cwd: folder.path,
      stdio: "pipe",
    });
  copyFileSync(
    join(import.meta.dirname, "..", "..", "..", "..", ".gitattributes"),
    join(folder.path, ".gitattributes"),
  );
  writeFileSync(SCRIPT, TEXT);
  git("init", "--quiet");
  git("add", ".gitattributes", "check.sh");
  git("commit", "--quiet", "--message", "x");
  rmSync(SCRIPT);
  git("checkout", "check.sh");
  assert.equal(readFileSync(SCRIPT, "utf8"), TEXT);
});
