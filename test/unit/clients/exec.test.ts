import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { exec } from "../../../clients/exec";

test("without signal handlers, a child with gracefulShutdownMessage stays in the parent's process group", async () => {
  const { stdout } = await exec("cat", ["/proc/self/stat"], { gracefulShutdownMessage: "it" });
  const group = (stat: string): string => stat.split(" ")[4]!;
  assert.equal(group(stdout), group(readFileSync("/proc/self/stat", "utf8")));
});
