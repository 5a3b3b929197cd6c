import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { exec } from "../../../../clients/process/exec.ts";

test("without signal handlers, a child with gracefulShutdownMessage stays in the parent's process group", async () => {
  const { stdout } = await exec("cat", ["/proc/self/stat"], { gracefulShutdownMessage: "it" });
  const group = (stat: string): string => stat.split(" ")[4]!;
  assert.equal(group(stdout), group(readFileSync("/proc/self/stat", "utf8")));
});

test("a timeout is reported as a timeout, and any other signal by its name", async () => {
  assert.deepEqual(await exec("sleep", ["60"], { timeout: 100 }), {
    code: 128,
    stdout: "",
    stderr: "\ntimed out after 0.1 s",
  });
  assert.equal((await exec("sh", ["-c", "kill -KILL $$"])).stderr, "\nkilled by SIGKILL");
});
