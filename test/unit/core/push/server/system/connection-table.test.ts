import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { ROOT } from "../../../../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../../../../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());

test("the conntrack table limit grows with the server's memory, and is never lowered", () => {
  writeFileSync(join(folder.path, "meminfo"), "MemTotal:        2030360 kB\nMemFree:          999999 kB\n");
  const script = readFileSync(join(ROOT, "core/push/server/system/connection-table.sh"), "utf8");
  const here = script
    .replace("/proc/meminfo", `${folder.path}/meminfo`)
    .replace(/\/proc\/sys\S+/, `${folder.path}/max`);
  for (const [before, after] of [
    ["8192", "126897"],
    ["262144", "262144"],
  ]) {
    writeFileSync(join(folder.path, "max"), `${before}\n`);
    const { status, stderr } = spawnSync("sh", ["-c", here], { encoding: "utf8" });
    assert.deepEqual([status, stderr], [0, ""]);
    assert.equal(readFileSync(join(folder.path, "max"), "utf8"), `${after}\n`);
  }
});
