import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../../../../support/folder.ts";

test("searching a long list of listening sockets prints no broken pipe error", () => {
  const script = `trap '' PIPE
    . "$1"
    ss() { echo header; seq -f 'LISTEN 0 128 192.0.2.1:%g' 20000 2>/dev/null; }
    tcp_listeners | grep -m 1 .`;
  const library = join(ROOT, "core/push/server/common.sh");
  const { stdout, stderr } = spawnSync("sh", ["-c", script, "sh", library], { encoding: "utf8" });
  assert.deepEqual({ stdout, stderr }, { stdout: "LISTEN 0 128 192.0.2.1:1\n", stderr: "" });
});

test("a group's database password is masked, but not its database's name, which is often the application's", (t) => {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  const script = `. "$1"; INCOMING=$2; cat >"$2/app.env"; register_secrets "$2/app.env"
    echo 'mysite: mysite_owner with hunter22' | redact`;
  const input = "DATABASE_NAME=mysite\nDATABASE_USER=mysite_owner\nDATABASE_PASSWORD=hunter22\n";
  const library = join(ROOT, "core/push/server/common.sh");
  const { stdout } = spawnSync("sh", ["-c", script, "sh", library, folder.path], { encoding: "utf8", input });
  assert.equal(stdout, "mysite: mysite_owner with ***\n");
});
