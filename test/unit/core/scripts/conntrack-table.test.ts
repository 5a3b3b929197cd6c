import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { ROOT } from "../../../../clients/lab/paths";
import { temporaryFolder } from "../../../support/folder";

const folder = temporaryFolder();
after(() => folder.remove());

test("the kernel has room for more connections on a machine with more memory, and for no fewer than before", () => {
  writeFileSync(join(folder.path, "meminfo"), "MemTotal:        2030360 kB\nMemFree:          999999 kB\n");
  const script = readFileSync(join(ROOT, "core", "scripts", "system", "connection-table.sh"), "utf8");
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
