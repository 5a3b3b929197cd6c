import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../../../clients/lab/paths";

test("searching a long list of listening sockets prints no broken pipe error", () => {
  const script = `trap '' PIPE
    . "$1"
    ss() { echo header; seq -f 'LISTEN 0 128 192.0.2.1:%g' 20000 2>/dev/null; }
    tcp_listeners | grep -m 1 .`;
  const library = join(ROOT, "core", "scripts", "push", "common.sh");
  const { stdout, stderr } = spawnSync("sh", ["-c", script, "sh", library], { encoding: "utf8" });
  assert.deepEqual({ stdout, stderr }, { stdout: "LISTEN 0 128 192.0.2.1:1\n", stderr: "" });
});
