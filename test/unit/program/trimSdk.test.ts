import assert from "node:assert/strict";
import { test } from "node:test";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { PACKAGE_ROOT } from "../../../clients/project.ts";

test("the SDK loads the compiler only once a program serializes a function, and keeps all its exports", async () => {
  const script = `require("./program/trimSdk.ts");
    const { runtime } = require("@pulumi/pulumi");
    const isLoaded = () => Object.keys(require.cache).some((path) => /typescript-shim|arborist/.test(path));
    const wasLoaded = isLoaded();
    const missing = Object.keys(runtime).filter((name) => runtime[name] === undefined);
    runtime.serializeFunction(() => 6 * 7).then(({ text }) =>
      console.log(JSON.stringify([wasLoaded, missing, isLoaded(), text.includes("6 * 7")])));`;
  const output = await execOrThrow(process.execPath, ["-e", script], { cwd: PACKAGE_ROOT });
  assert.deepEqual(JSON.parse(output), [false, [], true, true]);
});

test("the traces that the SDK records omit ha-cluster's files, while real errors keep them", async () => {
  const script = `require("./program/trimSdk.ts");
    const { requireSuccess } = require("./clients/process/exec.ts");
    const mentionsUs = (error) => error.stack.includes("clients/process/exec.ts");
    let recorded;
    try {
      requireSuccess("command", { get code() { recorded = mentionsUs(new Error()); return 1; } });
    } catch (error) {
      console.log(JSON.stringify([recorded, mentionsUs(error)]));
    }`;
  const output = await execOrThrow(process.execPath, ["-e", script], { cwd: PACKAGE_ROOT });
  assert.deepEqual(JSON.parse(output), [false, true]);
});
