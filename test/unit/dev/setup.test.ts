import assert from "node:assert/strict";
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { constants } from "node:os";
import { dirname, join } from "node:path";
import type { Readable } from "node:stream";
import { afterEach, beforeEach, describe, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { type Folder, temporaryFolder } from "../../support/folder.ts";

const SETUP = join(import.meta.dirname, "../../../dev/setup.sh");

/** A shell cannot trap a signal that was ignored at startup, so this fails if jobs inherit an ignored SIGINT. */
const EXIT_ON_SIGINT = "trap 'sleep 0.1; echo ended; exit 130' INT";
const IGNORE_SIGINT = "trap '' INT";

let folder: Folder;
let child: ChildProcessByStdio<null, Readable, null>;
let stdout: string;

beforeEach(() => {
  folder = temporaryFolder();
});
afterEach(() => {
  child.kill("SIGKILL");
  folder.remove();
});

describe("the background jobs of dev/setup.sh", { timeout: 60_000 }, () => {
  for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"] as const)
    test(`on ${signal}, setup stops its jobs and waits for them`, async () => {
      const { ended } = await startSetup(EXIT_ON_SIGINT);
      process.kill(-child.pid!, signal);
      // Send a duplicate, as npm does when it forwards the terminal's signal.
      child.kill(signal);
      assert.equal(await ended, 128 + constants.signals[signal]);
      assert.deepEqual(sortedOutputLines(), [
        "[lab] ended",
        "[lab] runs",
        "[npm] ended",
        "[npm] runs",
        "[toolchain] ended",
        "[toolchain] runs",
      ]);
    });

  test("a second Ctrl-C kills jobs that ignore SIGINT", async () => {
    const { ended } = await startSetup(IGNORE_SIGINT);
    const again = setInterval(() => child.kill("SIGINT"), 200);
    try {
      assert.equal(await ended, 130);
    } finally {
      clearInterval(again);
    }
  });
});

/** Starts the setup script with three fake jobs, and resolves once all are running. */
async function startSetup(trapCommand: string): Promise<{ ended: Promise<unknown> }> {
  const text = `#!/bin/sh
${trapCommand}
echo runs
while [ -d "$FOLDER" ]; do sleep 0.02; done
`;
  for (const path of ["dev/lab/lab.sh", "npm", "toolchain/install.sh"].map((name) => join(folder.path, name))) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text, { mode: 0o755 });
  }
  const program = `. "${SETUP}"; root=$FOLDER; install_debian_packages() { :; }; install_node_packages() { "$FOLDER/npm"; }; prepare_machine; echo on`;
  const env = { ...process.env, FOLDER: folder.path };
  child = spawn("bash", ["-c", program], { env, detached: true, stdio: ["ignore", "pipe", "ignore"] });
  stdout = "";
  child.stdout.setEncoding("utf8").on("data", (more: string) => (stdout += more));
  const ended = new Promise((resolve) => child.on("close", resolve));
  await until(
    "all three jobs to start",
    () => Promise.resolve(sortedOutputLines()),
    ({ length }) => length === 3,
    { intervalMs: 20 },
  );
  return { ended };
}

function sortedOutputLines(): string[] {
  return stdout.split("\n").slice(0, -1).sort();
}
