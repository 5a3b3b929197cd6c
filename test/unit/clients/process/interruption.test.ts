import assert from "node:assert/strict";
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, test } from "node:test";
import { until } from "../../../../clients/process/poll.ts";
import { type Folder, temporaryFolder } from "../../../support/folder.ts";

const ROOT = join(import.meta.dirname, "../../../..");
const FIXTURE = join(import.meta.dirname, "interrupted.fixture.ts");

/** Like pulumi, finishes its work after one SIGINT (here: waits for the file `finish`), and exits on a second. */
const FAKE_PULUMI = `#!/bin/sh
cd "$(dirname "$0")/.."
times=0
trap 'times=$((times + 1)); echo "$1 got INT" >>log; [ $times = 1 ] || exit 1' INT
echo "$1 runs as $$" >>log
while [ ! -e finish ]; do sleep 0.02; done
echo "$1 ended" >>log
[ $times = 0 ]
`;

const SECOND_INTERRUPT_WARNING =
  "A second Ctrl-C leaves untracked resources in the cloud; in that case, run: ha-cluster recover run --stack acme";
const CTRL_C = "\x03";
const REFUSED = Array<string>(3).fill("refused: interrupted");

let folder: Folder;
let child: ChildProcessWithoutNullStreams;
let code: number | undefined;
let stderr: string;

beforeEach(() => {
  folder = temporaryFolder();
  mkdirSync(join(folder.path, "bin"));
  writeFileSync(join(folder.path, "log"), "");
  writeFileSync(join(folder.path, "bin", "pulumi"), FAKE_PULUMI, { mode: 0o755 });
});

afterEach(async () => {
  finish();
  child.kill("SIGKILL");
  await waitForExit();
  const left = (): number[] => pids().filter(isRunning);
  await until(
    "all started processes to exit",
    () => Promise.resolve(left()),
    ({ length }) => length === 0,
    { intervalMs: 20 },
  );
  folder.remove();
});

describe("signal handling in commands", () => {
  for (const [signal, exitCode] of [
    ["SIGINT", 130],
    ["SIGTERM", 143],
    ["SIGHUP", 129],
  ] as const)
    test(`on ${signal} to its process group, a command sends pulumi one SIGINT and waits for it`, async () => {
      start("up");
      await waitForLogLine("up runs as");
      const pid = pids().at(-1)!;
      assert.deepEqual(
        groupAndSession(pid),
        [pid, pid],
        "pulumi must run in its own session, so that terminal signals do not reach it",
      );
      process.kill(-child.pid!, signal);
      await waitForStderr(SECOND_INTERRUPT_WARNING);
      await waitForLogLine("up got INT");
      assert.equal(child.exitCode, null);
      finish();
      assert.equal(await waitForExit(), exitCode);
      assert.deepEqual(log().slice(2), ["up got INT", "up ended", ...REFUSED, "cleaned up", `exit ${exitCode}`]);
      assert.match(stderr, /^interrupted: waiting for pulumi to finish [^\n]* --stack acme\n/);
      assert.match(stderr, /^pulumi up .* exited with code 1:$/m);
      assert.match(stderr, /\ninterrupted\n$/);
      assert.doesNotMatch(stderr, /^\s+at /m);
    });

  test("a duplicate signal forwarded by npm is ignored", async () => {
    start("up");
    await waitForLogLine("up runs as");
    child.kill("SIGINT");
    await waitForStderr(SECOND_INTERRUPT_WARNING);
    child.kill("SIGINT");
    await waitForLogLine("up got INT");
    finish();
    assert.equal(await waitForExit(), 130);
    assert.equal(count("up got INT"), 1);
    assert.equal(count("up ended"), 1);
  });

  test("a later second signal is forwarded to pulumi, and cleanup still runs", async () => {
    start("up");
    await waitForLogLine("up runs as");
    await repeatSignalUntil("SIGTERM", () => count("up got INT") === 2);
    assert.equal(await waitForExit(), 143);
    assert.equal(count("up ended"), 0);
    assert.equal(count("cleaned up"), 1);
    assert.equal(stderr.split(SECOND_INTERRUPT_WARNING).length - 1, 1);
  });

  test("a signal is forwarded to every running pulumi, and later steps are skipped", async () => {
    start("both");
    await waitForLogLine("up runs as");
    await waitForLogLine("preview runs as");
    child.kill("SIGINT");
    await waitForLogLine("up got INT");
    await waitForLogLine("preview got INT");
    finish();
    assert.equal(await waitForExit(), 130);
    assert.equal(count("next step"), 0);
    assert.equal(count("cleaned up"), 1);
    assert.equal(stderr.split(SECOND_INTERRUPT_WARNING).length - 1, 1);
  });

  test("a signal aborts a read-only step", async () => {
    start("look");
    await waitForLogLine("started");
    child.kill("SIGINT");
    assert.equal(await waitForExit(), 130);
    assert.deepEqual(log().slice(2), [...REFUSED, "cleaned up", "exit 130"]);
    assert.match(
      stderr,
      /^interrupted: finishing the current step; press Ctrl-C again .*\ncleaning up\ninterrupted\n$/,
    );
  });

  test("a step that makes changes keeps running until a second signal", async () => {
    start("work");
    await waitForLogLine("started");
    child.kill("SIGHUP");
    await waitForStderr("press Ctrl-C again");
    assert.equal(child.exitCode, null);
    await repeatSignalUntil("SIGHUP", () => child.exitCode !== null);
    assert.deepEqual(log().slice(2), ["exit 129"]);
  });

  test("after pulumi has exited, a second signal aborts the rest of the step", async () => {
    start("late");
    await waitForLogLine("up runs as");
    child.kill("SIGINT");
    await waitForLogLine("up got INT");
    finish();
    await waitForLogLine("started");
    await repeatSignalUntil("SIGINT", () => child.exitCode !== null);
    assert.deepEqual(log().slice(2), ["up got INT", "up ended", "started", "exit 130"]);
  });

  test("a command's own interrupt handlers replace the default ones", async () => {
    start("own");
    await waitForLogLine("started");
    child.kill("SIGTERM");
    await waitForLogLine("first");
    await repeatSignalUntil("SIGTERM", () => count("later") > 0);
    finish();
    assert.equal(await waitForExit(), 143);
    assert.equal(stderr, "cleaning up\ncustom rollback message\ninterrupted\n");
    assert.equal(count("first"), 1);
  });

  test("a signal during a confirmation prompt aborts the command without an answer", async () => {
    start("ask");
    await waitForLogLine("started");
    child.kill("SIGTERM");
    assert.equal(await waitForExit(), 143);
    assert.deepEqual(log().slice(2), [...REFUSED, "cleaned up", "exit 143"]);
  });

  test("a signal is handled even if stdout and stderr are closed", async () => {
    start("up");
    await waitForLogLine("up runs as");
    child.stdout.destroy();
    child.stderr.destroy();
    child.kill("SIGHUP");
    await waitForLogLine("up got INT");
    finish();
    await waitForLogLine("exit");
    assert.deepEqual(log().slice(-2), ["cleaned up", "exit 129"]);
  });
});

describe("interruption in a terminal", () => {
  for (const { does, at } of [
    { does: "up", at: "up runs as" },
    { does: "ask", at: "started" },
  ])
    test(`Ctrl-C during \`${does}\` exits cleanly and restores the terminal settings`, async () => {
      startInTerminal(does);
      await waitForLogLine(at);
      child.stdin.write(CTRL_C);
      if (does === "up") await waitForLogLine("up got INT");
      finish();
      await waitForLogLine("the shell saw");
      assert.deepEqual(log().slice(-5), [...REFUSED.slice(1), "cleaned up", "exit 130", "the shell saw 130"]);
      assert.equal(count("up got INT"), does === "up" ? 1 : 0);
      const [before, after] = ["before", "after"].map((name) => readFileSync(join(folder.path, name), "utf8"));
      assert.match(before!, / icanon /);
      assert.equal(after, before);
    });

  test("pulumi shuts down gracefully when the terminal is closed", async () => {
    startInTerminal("up");
    await waitForLogLine("up runs as");
    child.kill("SIGKILL");
    await waitForLogLine("up got INT");
    finish();
    await waitForLogLine("exit");
    assert.deepEqual(log().slice(-2), ["cleaned up", "exit 129"]);
    assert.equal(count("up got INT"), 1);
    assert.equal(count("up ended"), 1);
  });
});

function start(does: string): void {
  spawnChild(process.execPath, [FIXTURE, folder.path, does]);
}

/** Starts the fixture in a pseudo-terminal, and records the terminal settings before and after. */
function startInTerminal(does: string): void {
  // The shell is also in the foreground process group, and must survive the Ctrl-C.
  const shell = `trap : INT
stty -a >"$FOLDER/before"
"$NODE" "$FIXTURE" "$FOLDER" ${does}
code=$?
stty -a >"$FOLDER/after"
echo "the shell saw $code" >>"$FOLDER/log"`;
  spawnChild("script", ["--quiet", "--command", shell, "/dev/null"], {
    SHELL: "/bin/sh",
    NODE: process.execPath,
    FIXTURE,
  });
}

function spawnChild(file: string, args: string[], more = {}): void {
  const PATH = `${join(folder.path, "bin")}:${process.env.PATH!}`;
  const env = { ...process.env, PATH, FOLDER: folder.path, ...more };
  child = spawn(file, args, { env, cwd: ROOT, detached: true });
  stderr = "";
  child.stdout.resume();
  child.stderr.setEncoding("utf8").on("data", (text: string) => (stderr += text));
  code = undefined;
  child.on("close", (given, signal) => (code = given ?? constants.signals[signal!]));
}

function finish(): void {
  writeFileSync(join(folder.path, "finish"), "");
}

function log(): string[] {
  return readFileSync(join(folder.path, "log"), "utf8").split("\n").slice(0, -1);
}

function count(line: string): number {
  return log().filter((each) => each === line).length;
}

function pids(): number[] {
  return log()
    .flatMap((line) => / runs as (\d+)$/.exec(line)?.[1] ?? [])
    .map(Number);
}

/** Treats zombies as exited, because there may be no init process to reap orphans. */
function isRunning(pid: number): boolean {
  return existsSync(`/proc/${pid}`) && !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, "utf8"));
}

function groupAndSession(pid: number): number[] {
  return readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ").slice(2, 4).map(Number);
}

async function waitForLogLine(beginning: string): Promise<void> {
  const found = (lines: string[]): boolean => lines.some((line) => line.startsWith(beginning));
  await until(`\`${beginning}\``, () => Promise.resolve(log()), found, { intervalMs: 20 });
}

async function waitForStderr(words: string): Promise<void> {
  await until(
    `\`${words}\``,
    () => Promise.resolve(stderr),
    (text) => text.includes(words),
    { intervalMs: 10 },
  );
}

function waitForExit(): Promise<number | undefined> {
  return until(
    "the command to exit",
    () => Promise.resolve(code),
    (given) => given !== undefined,
    { intervalMs: 20 },
  );
}

/** Sends a signal repeatedly, because the command ignores duplicates within one second. */
async function repeatSignalUntil(signal: NodeJS.Signals, enough: () => boolean): Promise<void> {
  const send = (): Promise<string[]> => {
    child.kill(signal);
    return Promise.resolve(log());
  };
  await until(`${signal} to take effect`, send, enough, { intervalMs: 100 });
}
