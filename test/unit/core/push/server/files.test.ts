import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { ROOT } from "../../../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../../../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());
const state = join(folder.path, "state");
const live = join(folder.path, "live");

function call(...lines: string[]): void {
  const sourced = ["common.sh", "files.sh"].map((name) => `. ${join(ROOT, "core/push/server", name)}`);
  // files.sh derives its paths from STATE when it is sourced.
  const script = [sourced[0], `STATE=${state}`, sourced[1], ...lines].join("\n");
  const { status, stderr } = spawnSync("sh", ["-ec", script], { encoding: "utf8" });
  assert.equal(status, 0, stderr);
}

test("the previous files can be restored even if power fails while the rollback copy is being replaced", () => {
  mkdirSync(dirname(live), { recursive: true });
  mkdirSync(state);
  writeFileSync(live, "before\n");
  const changes = join(folder.path, "changes");
  writeFileSync(changes, `changed ${live}\n`);
  const keep = `files_save_for_rollback files ${changes}`;
  call(keep);
  writeFileSync(live, "half done\n");
  call("files_restore_previous files");
  assert.equal(readFileSync(live, "utf8"), "before\n");

  call(keep);
  renameSync(join(state, "previous", "files"), join(state, "previous", "files.old"));
  writeFileSync(live, "half done\n");
  call("files_restore_previous files", keep, "files_restore_previous files");
  assert.equal(readFileSync(live, "utf8"), "before\n");
});

test("the files of a push that was killed are undone", () => {
  mkdirSync(state, { recursive: true });
  writeFileSync(live, "before\n");
  const changes = join(folder.path, "changes");
  writeFileSync(changes, `changed ${live}\n`);
  call(`files_save_for_rollback files ${changes}`, "files_begin_push_journal files /dev/null");
  writeFileSync(live, "half done\n");
  call(`INCOMING=${state}/incoming`, "files_undo_interrupted_push");
  assert.equal(readFileSync(live, "utf8"), "before\n");
});
