import assert from "node:assert/strict";
import { chmodSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { execOrThrow } from "../../../../clients/process/exec.ts";
import { type HostScriptRunner, collectFileDiffs } from "../../../../commands/preflight/differences.ts";
import { file } from "../../../../core/base/file.ts";
import { temporaryFolder } from "../../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());

/** The scripts run locally on files in a temporary folder, in a UTF-8 locale as on most hosts. */
const env = { ...process.env, LC_ALL: "C.UTF-8" };
const runLocally: HostScriptRunner = (script, input = "") => execOrThrow("sh", ["-c", script], { input, env });

function writeExistingFile(name: string, text: string | Buffer): string {
  const path = join(folder.path, name);
  writeFileSync(path, text);
  chmodSync(path, 0o640);
  return path;
}

test("diffs an existing file, shows a new one, and only names a secret one", async () => {
  const changed = writeExistingFile("keepalived.conf", "vrrp_instance EXTERN {\n     state EQUAL\n}\n");
  const pem = writeExistingFile("www.pem", "a key\n");
  const [added, absent] = [join(folder.path, "vips"), join(folder.path, "password.conf")];
  const files = [
    file(changed, "vrrp_instance EXTERN {\n    state BACKUP\n}\n"),
    file(added, "eth0 203.0.113.100/24\n"),
  ];
  const text = await collectFileDiffs(runLocally, files, [absent, pem]);
  const [rights, ...rest] = text.split("\n");
  assert.match(rights!, /keepalived\.conf \(existing\): 640 \S+:\S+, becomes 644 root:root$/);
  assert.deepEqual(rest, [
    `--- ${changed} (existing)`,
    `+++ ${changed}`,
    ...["@@ -1,3 +1,3 @@", " vrrp_instance EXTERN {", "-     state EQUAL", "+    state BACKUP", " }"],
    ...["--- /dev/null", `+++ ${added}`, "@@ -0,0 +1 @@", "+eth0 203.0.113.100/24"],
    `${absent} (secret): new`,
    `${pem} (secret): replaces the existing file`,
    "",
  ]);
  assert.equal(readFileSync(changed, "utf8"), "vrrp_instance EXTERN {\n     state EQUAL\n}\n");
});

test("passwords in existing files are never shown", async () => {
  const lines = [
    "        auth_pass hunter2",
    "    stats  auth admin:hunter2",
    "    user ops insecure-password hunter2",
    "    user ops password $5$hunter2 groups ops",
    '    setenv STATS_PASSWORD "hunter2"',
    "$AUTH_PASS=hunter2",
    "    http-check send hdr Authorization Basic\\ hunter2",
    "    # password: hunter2",
  ];
  // Old files may contain Latin-1 bytes, which are invalid in UTF-8.
  const path = writeExistingFile("old.cfg", Buffer.from(`${lines.join("\n")}\n auth_pass h\xe9 hunter2\n`, "latin1"));
  const text = await collectFileDiffs(runLocally, [file(path, "")], []);
  assert.equal(text.match(/^-.*\*\*\*$/gm)?.length, lines.length + 1);
  assert.doesNotMatch(text, /hunter2/);
});

test("a link is reported as a link, and a failed comparison is an error", async () => {
  const target = writeExistingFile("haproxy-2019.cfg", "global\n");
  const link = join(folder.path, "haproxy.cfg");
  symlinkSync(target, link);
  assert.equal(
    await collectFileDiffs(runLocally, [file(link, "global\n")], []),
    `${link} (existing): a link to ${target}, becomes a file\n`,
  );
  await assert.rejects(collectFileDiffs(runLocally, [file(folder.path, "global\n")], []), /directory/);
});
