import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { getLabStackStateFolder, ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { buildLocalAptRepositoryScript } from "../../../dev/harness/packages.ts";
import type { HistoryEntry } from "../../../commands/history/mergeHistory.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { type StartedProcess, startProcess } from "../../support/startProcess.ts";
import { killEngine } from "../harness/engine.ts";
import { ensureDeployed, recordDeployment } from "../harness/ensureDeployed.ts";
import { cluster, lab, openTestStack, runCliOrFail, STACK_NAME, stackFile } from "../harness/support.ts";

const folder = temporaryFolder();
const started: StartedProcess[] = [];
let stack: Stack;

function start(program: string, ...args: string[]): StartedProcess {
  const selection = ["--stack", STACK_NAME, "--config-file", stack.options.configFile!];
  started.push(startProcess(program, [...args, ...selection], { cwd: ROOT, env: stack.env }));
  return started.at(-1)!;
}

const up = () => start("pulumi", "up", "--yes", "--skip-preview", "--suppress-outputs");
const patch = () => start(join(ROOT, "commands/bin.js"), "patch", "--only", "app-dc1-1", "--reboot", "always");
const runOnApps = (script: string) => Promise.all(cluster.appServers.map((name) => lab.sshOrThrow(name, script)));

before(async () => {
  stack = await ensureDeployed(stackFile(), folder.path);
  // `patch` refreshes the package lists, and lab servers reach no mirror.
  await lab.sshOrThrow("test-app-dc1-1", buildLocalAptRepositoryScript([]));
});
after(() => {
  for (const each of started) each.signal("SIGKILL");
  folder.remove();
});

test("`patch` and `up` refuse each other, and after either is killed, the other can run", async (t) => {
  stack = await openTestStack(stackFile().set("appServers.app.environment", { GREETING: "hello" }), folder.path);
  await runOnApps("systemd-run -u pause flock /var/lib/ha-cluster/lock sleep inf");
  const deploying = up();
  await deploying.waitFor(/Command app-.* updating/);
  await until(
    "a push",
    () => runOnApps("pgrep -f 'flock -[w]' || :"),
    (pids) => pids.some(Boolean),
  );
  const refusal = await patch().ends("failed");
  t.diagnostic(refusal);
  assert.match(refusal, /locked by the `pulumi up` that \S+@\S+ started/);

  await killEngine(getLabStackStateFolder(STACK_NAME), STACK_NAME);
  await deploying.ends("failed");
  await stack.runOrThrow(["cancel", "--yes", "--stack", STACK_NAME]);
  const patching = patch();
  await patching.waitFor(/Waiting .* still working on the `pulumi up`/);
  // Make the push give up before it changes a file, which `patch` would report as drift.
  await runOnApps("pgrep -f 'flock -[w]' | xargs -r kill; systemctl stop pause");
  await patching.waitFor(/Continue\?/);
  assert.match(await up().ends("failed"), /locked by the `ha-cluster patch` that \S+@\S+ started/);

  patching.signal("SIGKILL");
  stack = await openTestStack(stackFile(), folder.path);
  await stack.up();
  await recordDeployment(stack);
});

test("`history` lists the operations that ran, and not those that were refused", async () => {
  await runCliOrFail("exec", stack, "true");
  const { operations } = JSON.parse(await runCliOrFail("history", stack, "--json")) as { operations: HistoryEntry[] };
  assert.match(
    operations.map(({ command, result }) => `${command} ${result}`).join(),
    /up (failed|interrupted),patch interrupted,up ok,exec null$/,
  );
  for (const { who } of operations) assert.match(who, /^\S+@\S+$/);
});
