import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { after, describe, test } from "node:test";
import { Lab } from "../../clients/lab/lab";
import { ROOT, getLabStackStateFolder } from "../../clients/lab/paths";
import { until } from "../../clients/poll";
import { engineOf } from "../lab/engine";

const CTRL_C = "\x03";

/** What the terminal is set to before and after, and what still runs in it. The shell outlives the Ctrl-C, as the user's does. */
const SESSION = `trap : INT
stty -a; echo ==; npm run demo; echo "== $?"; stty -a; echo ==; ps -o args= -t "$(tty)"`;

const lab = new Lab("dev");

/** As somebody sees it who runs it in a terminal of its own, and presses Ctrl-C when `moment` has come. */
async function inTerminal(moment?: () => Promise<unknown>): Promise<string[]> {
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

  test("Ctrl-C while servers are made: it ends in order, and the next one goes on", async () => {
    const begun = (): Promise<unknown> =>
      until(
        "servers that are being made",
        () => lab.openstack<{ Status: string }[]>("server", "list"),
        (servers) => servers.some(({ Status }) => Status === "BUILD"),
        { seconds: 300 },
      );
    const [before, said, settings, left] = await inTerminal(begun);
    assert.match(said!, /interrupted: waiting for /);
    assert.equal(settings, before);
    assert.doesNotMatch(left!, /pulumi|node/);
    assert.equal(engineOf(getLabStackStateFolder("dev"), "dev"), undefined);

    const [, again] = await inTerminal();
    assert.match(again!, /The cluster is running\./);
  });
});
