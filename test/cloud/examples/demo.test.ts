import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { after, describe, test } from "node:test";
import { Lab } from "../../../dev/harness/lab/lab.ts";
import { ROOT, getLabStackStateFolder } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import { findEnginePid } from "../harness/engine.ts";

const CTRL_C = "\x03";

/**
 * Prints the terminal settings before and after the demo, and then the remaining processes. Like an interactive shell,
 * this one survives Ctrl-C.
 */
const SESSION = `trap : INT
stty -a; echo ==; npm run demo; echo "== $?"; stty -a; echo ==; ps -o args= -t "$(tty)"`;

const lab = new Lab("dev");

/** Runs the demo in a pseudo-terminal, and presses Ctrl-C when `moment` resolves. Returns the output sections. */
async function runDemoInTerminal(moment?: () => Promise<unknown>): Promise<string[]> {
  const terminal = spawn("script", ["--quiet", "--flush", "--command", SESSION, "/dev/null"], {
    cwd: ROOT,
    env: { ...process.env, SHELL: "/bin/bash", TERM: "xterm" },
    stdio: ["pipe", "pipe", "inherit"],
  });
  let seen = "";
  terminal.stdout.setEncoding("utf8").on("data", (text: string) => (seen += text));
  const closed = once(terminal, "close");
  try {
    await moment?.();
    if (moment) terminal.stdin.write(CTRL_C);
    await closed;
  } finally {
    terminal.kill();
  }
  return seen.replaceAll("\r", "").split(/^==.*\n/m);
}

describe("npm run demo in a terminal", () => {
  after(async () => {
    await lab.deleteResources();
    rmSync(getLabStackStateFolder("dev"), { recursive: true, force: true });
  });

  test("Ctrl-C during server creation exits cleanly, and the next demo succeeds", async () => {
    const begun = (): Promise<unknown> =>
      until(
        "a server to enter the BUILD state",
        () => lab.queryOpenStack<{ Status: string }[]>("server", "list"),
        (servers) => servers.some(({ Status }) => Status === "BUILD"),
        { seconds: 300 },
      );
    const [before, said, settings, left] = await runDemoInTerminal(begun);
    assert.match(said!, /interrupted: waiting for /);
    assert.equal(settings, before);
    assert.doesNotMatch(left!, /pulumi|node/);
    assert.equal(findEnginePid(getLabStackStateFolder("dev"), "dev"), undefined);

    const [, again] = await runDemoInTerminal();
    assert.match(again!, /The cluster is running\./);
  });
});
