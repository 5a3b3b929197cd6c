import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { ROOT } from "../../../../../dev/harness/lab/paths.ts";
import { temporaryFolder } from "../../../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());

test("a process's start time keeps its 0.01 s precision after a long uptime", () => {
  const fields = ["S", ...Array<string>(18).fill("0"), "123456789", "0"]; // ticks since boot: two weeks
  writeFileSync(join(folder.path, "stat"), `700 (a) name) ${fields.join(" ")}\n`);
  const running = join(ROOT, "core/push/server/running.sh");
  const { stdout } = spawnSync("sh", ["-ec", `. ${running}; running_process_start_time ..${folder.path}`], {
    encoding: "utf8",
  });
  assert.equal(stdout, "1234567.89\n");
});
