import assert from "node:assert/strict";
import { test } from "node:test";
import { parseNewSnapshotId } from "../../../commands/backup/pointInTime.ts";
import { restoreFromBackup } from "../../../commands/restore/restore.ts";
import { formatRunNote, parseRunNote } from "../../../core/diff/author.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";

/* Servers keep the scripts of 1ccc81ab until the next `pulumi up`. The texts below are what those scripts print. */

const { scripts } = readNodeFiles();

/** The names of the scripts whose code, without comment lines, matches the pattern. */
function scriptsWith(pattern: RegExp): string[] {
  return Object.keys(scripts).filter((name) => pattern.test(scripts[name]!.replaceAll(/^ *#.*/gm, "")));
}

test("the id of a new backup is read from the released output", () => {
  const output = "replayed\nbackup 0123abcd: taken on acme-db-dc3 in 1.2 s; 5 KiB of database app";
  assert.equal(parseNewSnapshotId(output), "0123abcd");
  assert.throws(() => parseNewSnapshotId("backup 0123abcd: restored"));
});

test("`restore` suggests --skip-test-restore after the released disk space errors, and after no other error", async () => {
  const suggestsSkipping = async (stderr: string): Promise<boolean> => {
    const writer = { name: "db1", flags: ["writer"], run: () => Promise.resolve({ code: 1, stdout: "", stderr }) };
    const options = {
      skipTestRestore: false,
      discard: false,
      log: () => undefined,
      signal: new AbortController().signal,
    };
    return restoreFromBackup({ reachable: [writer], errors: [] }, "0123abcd", options).then(
      () => assert.fail("the restore succeeded"),
      (error: unknown) => (error as Error).message.includes("--skip-test-restore"),
    );
  };
  assert.equal(await suggestsSkipping("db1 has 700 MiB free, which is no room for a scratch instance"), true);
  assert.equal(await suggestsSkipping("db1 has no room for it beside its own data, and 512 MiB to spare."), true);
  assert.equal(await suggestsSkipping("the scratch instance does not start"), false);
});

test("run notes in the cloud keep the released format", () => {
  const run = { number: 14, who: "ann@admin1" };
  assert.deepEqual(parseRunNote("pulumi up 14, ann@admin1 at 2026-12-01 10:00:00 UTC, commit 1ccc81ab00"), run);
  const note = formatRunNote(run.number, { who: run.who, name: "Ann", at: "2026-12-01T10:00:00Z" });
  assert.match(note, /^pulumi up 14, ann@admin1 /);
  assert.deepEqual(parseRunNote(note), run);
});

for (const token of ["reboots now", "ha-cluster asks?", "ha-cluster has heard"])
  test(`exactly one script defines the protocol token "${token}"`, () => {
    assert.equal(scriptsWith(new RegExp(`= ?["']${token.replace("?", "\\?")}["']`)).length, 1);
  });
