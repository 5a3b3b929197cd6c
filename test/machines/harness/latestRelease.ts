import { execOrThrow } from "../../../clients/process/exec.ts";
import { unpackLatestRelease } from "../../../dev/harness/unpackLatestRelease.ts";
import { computeScriptsVersion, renderScriptInstaller, type Scripts } from "../../../core/push/render/scripts.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { assertDone } from "./databases.ts";
import type { Machine } from "./machine.ts";

/** Evaluates CommonJS code in a checkout of 0.3.0. It gets `input` as JSON in `process.argv[1]`, and yields JSON. */
export async function evaluateInLatestRelease(code: string, input: unknown): Promise<unknown> {
  const folder = temporaryFolder();
  try {
    await unpackLatestRelease(folder.path);
    const args = ["--require", "tsx/cjs", "-p", code, JSON.stringify(input)];
    // Its harness would take the process for a test, and print a report.
    const command = ["-u", "NODE_TEST_CONTEXT", process.execPath, ...args];
    return JSON.parse(await execOrThrow("env", command, { cwd: folder.path }));
  } finally {
    folder.remove();
  }
}

/** Replaces the scripts of a running machine, as `pulumi up` does. */
export async function runScriptInstaller(machine: Machine, role: string, scripts: Scripts): Promise<void> {
  const installer = renderScriptInstaller(scripts, "/opt/ha-cluster", "/var/lib/ha-cluster");
  assertDone(await machine.run(`sh -s ${role} ${computeScriptsVersion(scripts)}`, installer, undefined, 120));
}
