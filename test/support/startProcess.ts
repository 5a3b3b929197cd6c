import assert from "node:assert/strict";
import { spawn, type SpawnOptionsWithoutStdio } from "node:child_process";
import { once } from "node:events";
import { until } from "../../clients/process/poll.ts";

export interface StartedProcess {
  /** Waits until the output, including stderr, matches. */
  waitFor: (pattern: RegExp) => Promise<void>;
  /** Asserts how the process ends, and returns its output. */
  ends: (outcome: "ok" | "failed") => Promise<string>;
  /** Signals the process group, as a terminal does. */
  signal: (signal: NodeJS.Signals) => void;
  closeInput: () => void;
}

/** Starts a program in the background, in its own process group. */
export function startProcess(file: string, args: string[], options: SpawnOptionsWithoutStdio = {}): StartedProcess {
  const child = spawn(file, args, { ...options, detached: true, timeout: 300_000, killSignal: "SIGKILL" });
  let [output, isClosed] = ["", false];
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text: Buffer) => (output += text.toString()));
  const closed = once(child, "close").then(() => (isClosed = true));
  return {
    waitFor: async (pattern) => {
      const read = () => Promise.resolve(output);
      assert.match(
        await until(String(pattern), read, (text) => isClosed || pattern.test(text), { seconds: 90 }),
        pattern,
      );
    },
    ends: async (outcome) => {
      await closed;
      assert.equal(child.exitCode === 0 ? "ok" : "failed", outcome, output);
      return output;
    },
    signal: (signal) => {
      if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, signal);
    },
    closeInput: () => void child.stdin.end(),
  };
}
