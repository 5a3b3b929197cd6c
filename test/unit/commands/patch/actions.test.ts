import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { exec, type ExecResult } from "../../../../clients/process/exec.ts";
import type { SshClient } from "../../../../clients/ssh/sshClient.ts";
import { createPatchActions } from "../../../../commands/patch/actions.ts";
import { DEFAULT_PATCH_TIMEOUTS, type PatchOutcome, runPatchRollout } from "../../../../commands/patch/rollout.ts";
import type { DeployedCluster } from "../../../../clients/pulumi/deployed.ts";
import { temporaryFolder } from "../../../support/folder.ts";

const folder = temporaryFolder();
after(() => folder.remove());

const RESULT_FILE = join(folder.path, "ha-cluster", "patch-ended");
const CONNECTION_LOST: ExecResult = { code: 255, stdout: "", stderr: "Connection reset by peer\n" };

/** Patches one server that still has the result file of an earlier successful run. `patch` simulates patch.sh. */
async function patchOneServer(patch: () => ExecResult, reached = true): Promise<PatchOutcome> {
  mkdirSync(join(folder.path, "ha-cluster"), { recursive: true });
  writeFileSync(RESULT_FILE, "0\n");
  const run = (_: string, script: string): Promise<ExecResult> => {
    if (script.endsWith(" serves")) return Promise.resolve({ code: 0, stdout: "", stderr: "" });
    if (script.includes("patch.sh")) return Promise.resolve(patch());
    return reached
      ? exec("sh", ["-c", script.replaceAll("/run/ha-cluster", join(folder.path, "ha-cluster"))])
      : Promise.resolve(CONNECTION_LOST);
  };
  const actions = {
    ...createPatchActions({ run } as unknown as SshClient, {} as DeployedCluster, () => undefined),
    queryClusterHealth: () => Promise.resolve({ problems: [] }),
  };
  const { stdout } = await exec("cat", ["/proc/sys/kernel/random/boot_id"]);
  const updates = [{ name: "libssl3", from: "1", to: "2", security: true }];
  const facts = {
    boot: stdout.trim(),
    updates,
    heldPackages: [],
    partlyInstalled: [],
    daemonsNeedingRestart: [],
    rebootReasons: [],
  };
  const server = { name: "acme-app-dc1-1", id: "app-dc1-1", role: "app-server" as const, facts };
  return runPatchRollout([server], "never", { problems: [] }, actions, new AbortController().signal, {
    ...DEFAULT_PATCH_TIMEOUTS,
    afterConnectionLoss: 5,
  });
}

describe("losing the SSH connection while patching", () => {
  test("does not use an earlier run's result if patch.sh never started", async () => {
    const { done, stopped } = await patchOneServer(() => CONNECTION_LOST);
    assert.deepEqual(done, []);
    assert.match(stopped!.why, /^the connection was lost before the updates began: Connection reset by peer$/);
  });

  test("waits for the exit code of a patch.sh that is still running", async () => {
    for (const [code, done] of [
      [0, ["acme-app-dc1-1"]],
      [1, []],
    ] as const) {
      const outcome = await patchOneServer(() => {
        writeFileSync(RESULT_FILE, "");
        setTimeout(() => writeFileSync(RESULT_FILE, `${code}\n`), 300);
        return CONNECTION_LOST;
      });
      assert.deepEqual(outcome.done, done);
    }
  });

  test("does not start patch.sh on a server that is already unreachable", async () => {
    const { stopped } = await patchOneServer(
      () => assert.fail("patch.sh must not run on an unreachable server"),
      false,
    );
    assert.match(stopped!.why, /^patching was not started: Connection reset by peer/);
  });
});
