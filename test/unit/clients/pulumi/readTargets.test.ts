import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../../dev/harness/lab/paths.ts";

test("the targets come from the Pulumi process above the language host", () => {
  const program = `console.log(JSON.stringify(require("./clients/pulumi/readTargets.ts").readTargets()))`;
  // The trailing commands keep each shell alive as a parent.
  const languageHost = `sh -c '"$NODE" -e "$PROGRAM"; true'; true`;
  const options = [
    "up",
    "--replace",
    "**::a b",
    "--target",
    "c",
    "--replace=d=e",
    "--target-replace",
    "f",
    "--replace",
  ];
  const { stdout, stderr } = spawnSync("/bin/sh", ["-c", languageHost, ...options], {
    argv0: join("/usr/bin", "pulumi"),
    cwd: ROOT,
    encoding: "utf8",
    env: { ...process.env, NODE: process.execPath, PROGRAM: program },
  });
  const expected = { replaced: ["**::a b", "d=e", "f"], included: ["c"], excluded: [], withDependents: false };
  assert.deepEqual(JSON.parse(stdout), expected, stderr);
});
