import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { PACKAGE_ROOT } from "../../../clients/project.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import manifest from "../../../package.json" with { type: "json" };
import { temporaryFolder } from "../../support/folder.ts";
import { lastScreen } from "../../support/lastScreen.ts";
import { startProcess } from "../../support/startProcess.ts";

const pathOf = (file: string): string => JSON.stringify(join(PACKAGE_ROOT, file));
const OUTPUTS = { hostKeys: Array.from({ length: 50 }, (_, index) => `host key ${index}`) };

/** Has long outputs and messages, like a cluster. NEW_STEP names a step to add, or asks for a refusal. */
const PROGRAM = `require(${pathOf("program/trimSdk.ts")});
const pulumi = require("@pulumi/pulumi");
const { failUnfinishedRun } = require(${pathOf("program/failUnfinishedRun.ts")});
const { watchSteps } = require(${pathOf("program/ending/runEnding.ts")});
const { declareRemoteCommand } = require(${pathOf("components/remote.ts")});
const { NEW_STEP } = process.env;
failUnfinishedRun();
module.exports = async () => {
  if (NEW_STEP === "refused") throw new pulumi.RunError("the refusal");
  require("node:fs").writeFileSync("pid", String(process.pid));
  pulumi.log.info("a change\\n".repeat(40));
  const transformations = [watchSteps([{ id: "app-1", hostname: "acme-app-1" }])];
  if (NEW_STEP) declareRemoteCommand(NEW_STEP, { script: "push" }, { id: "1", ssh: {} }, { transformations });
  return ${JSON.stringify(OUTPUTS)};
};
`;

const FAILED_RELEASE = `Process exited with status 1: running "sudo -n \\"push\\"":
app-server files: 1 of 30 files differ
app-server files: failed after 9.1 s:
the application fails its health check: refused on http://198.51.100.31:8080/healthz
    Error: Cannot find module 'express'
${Array.from({ length: 40 }, (_, index) => `    log line ${index}`).join("\n")}
app: restarted
The previous files were restored and applied. Fix the cause and run pulumi up again.`;

const folder = temporaryFolder();
const UP = ["up", "--yes", "--skip-preview", "--non-interactive"];
let stack: Stack;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(folder.path, path)), { recursive: true });
  writeFileSync(join(folder.path, path), text, { mode: 0o755 });
}

before(async () => {
  write(
    `home/plugins/resource-command-v${manifest.dependencies["@pulumi/command"]}/pulumi-resource-command`,
    `#!/bin/sh\nexec node ${pathOf("test/daemons/pulumi/fixtures/stubPlugin.ts")} "$@"\n`,
  );
  symlinkSync(join(PACKAGE_ROOT, "node_modules"), join(folder.path, "node_modules"));
  write("Pulumi.yaml", "name: own\nruntime: { name: nodejs, options: { typescript: false } }");
  write("index.js", PROGRAM);
  const environment = {
    PULUMI_HOME: join(folder.path, "home"),
    STUB_FAILS: "app-1-config",
    STUB_ERROR: FAILED_RELEASE,
  };
  stack = await Stack.open({ name: "dev", checkout: folder.path, state: folder.path, passphrase: "lab", environment });
  assert.match(await stack.runOrThrow(UP), /host key 49/);
});
after(() => folder.remove());

const startUp = (variables: NodeJS.ProcessEnv) =>
  startProcess("pulumi", UP, { cwd: folder.path, env: { ...stack.env, ...variables } });

test("a refused run ends with its problem", async () => {
  assert.match(lastScreen(await startUp({ NEW_STEP: "refused" }).ends("failed")), /the refusal/);
  assert.deepEqual(await stack.outputs(), OUTPUTS);
});

test("a failed run ends with the server, the cause and the fix, and keeps the outputs", async () => {
  const output = await startUp({ NEW_STEP: "app-1-config" }).ends("failed");
  assert.match(lastScreen(output), /acme-app-1[^]*health check[^]*Cannot find module[^]*run pulumi up/);
  assert.doesNotMatch(output, /\.[jt]s:\d|rpc error/);
  assert.deepEqual(await stack.outputs(), OUTPUTS);
});

test("a step that fails after Ctrl-C has ended the program still shows its own error", async () => {
  const gate = join(folder.path, "gate");
  const run = startUp({ NEW_STEP: "app-1-config", STUB_GATE: gate });
  await until("the step to start", () => Promise.resolve(existsSync(gate)), Boolean, { seconds: 120 });
  run.signal("SIGINT");
  const program = `/proc/${readFileSync(join(folder.path, "pid"), "utf8")}`;
  await until("the program to end", () => Promise.resolve(!existsSync(program)), Boolean);
  rmSync(gate);
  const output = await run.ends("failed");
  assert.match(output, /Cannot find module[^]*previous files were restored/);
  assert.match(lastScreen(output), /pulumi up/);
  assert.doesNotMatch(output, /rpc error|host key/);
});
