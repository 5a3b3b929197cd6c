import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { temporaryFolder } from "../../../support/folder.ts";

const SCRIPT = join(import.meta.dirname, "../../../support/vendor-packages/micromamba.sh");
const BINARY = "the micromamba binary";

/** Runs the script with a PATH that has no micromamba, and a curl that serves the binary and the given checksum. */
function download(t: TestContext, checksum: string) {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  const [bin, cache] = [join(folder.path, "bin"), join(folder.path, "cache")];
  mkdirSync(bin);
  for (const tool of ["bash", "chmod", "mkdir", "mv", "rm", "sed", "sha256sum", "uname"])
    symlinkSync(`/usr/bin/${tool}`, join(bin, tool));
  const curl = `#!/bin/sh\ncase $* in *.sha256) echo ${checksum} ;; *) printf '${BINARY}' ;; esac\n`;
  writeFileSync(join(bin, "curl"), curl, { mode: 0o755 });
  return { cache, ...spawnSync(SCRIPT, { env: { PATH: bin, HA_CLUSTER_CACHE: cache }, encoding: "utf8" }) };
}

test("a missing micromamba is downloaded into the cache", (t) => {
  const { status, stdout, stderr } = download(t, createHash("sha256").update(BINARY).digest("hex"));
  assert.equal(status, 0, stderr);
  assert.equal(readFileSync(stdout.trim(), "utf8"), BINARY);
});

test("a download with the wrong checksum is discarded", (t) => {
  const { status, cache } = download(t, "0".repeat(64));
  assert.equal(status, 1);
  assert.deepEqual(readdirSync(cache), []);
});
