import { spawn } from "node:child_process";
import { pipeline, type Readable } from "node:stream";
import { forwardSignalsTo, areSignalHandlersInstalled, interruptSignal } from "./interruption.ts";

export interface ExecResult {
  code: number;
  stdout: string;
  stderr: string;
}

export interface ExecOptions {
  env?: NodeJS.ProcessEnv;
  cwd?: string;
  input?: string | Readable;
  /** Milliseconds until the process is killed. Default: 10 minutes. */
  timeout?: number;
  /** Receives the child process's output as it is printed, to show progress. */
  echo?: (text: string, stream: "stdout" | "stderr") => void;
  /** Run the process in its own session, so that Ctrl-C in the terminal reaches only the caller. */
  ownSession?: boolean;
  /**
   * Marks a child process that must shut down gracefully. On Ctrl-C, this text is printed after "waiting for". If
   * signal handlers are installed (interruption.ts), the child runs in its own session and receives forwarded signals.
   * The child is not started if a signal has already arrived.
   */
  gracefulShutdownMessage?: string;
}

/** Runs a program until it exits. A non-zero exit code is returned, not thrown. */
export function exec(file: string, args: readonly string[], options: ExecOptions = {}): Promise<ExecResult> {
  return new Promise((resolve, reject) => {
    const { gracefulShutdownMessage, timeout = 600_000 } = options;
    if (gracefulShutdownMessage !== undefined) interruptSignal.throwIfAborted();
    const child = spawn(file, args, {
      env: options.env ?? process.env,
      cwd: options.cwd,
      detached: options.ownSession ?? (gracefulShutdownMessage !== undefined && areSignalHandlersInstalled()),
    });
    if (gracefulShutdownMessage !== undefined) forwardSignalsTo(child, gracefulShutdownMessage);
    let hasTimedOut = false;
    const timer = setTimeout(() => (hasTimedOut = child.kill("SIGKILL")), timeout);
    let stdout = "";
    let stderr = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      stdout += text;
      options.echo?.(text, "stdout");
    });
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      stderr += text;
      options.echo?.(text, "stderr");
    });
    child.on("error", reject);
    child.on("close", (code, signal) => {
      clearTimeout(timer);
      const cause = hasTimedOut ? `timed out after ${timeout / 1000} s` : `killed by ${signal}`;
      resolve({ code: code ?? 128, stdout, stderr: signal ? `${stderr}\n${cause}` : stderr });
    });
    // Ignore a broken pipe. If the program exits without reading all its input, its exit code shows whether it failed.
    child.stdin.on("error", () => undefined);
    if (typeof options.input === "object") pipeline(options.input, child.stdin, () => undefined);
    else child.stdin.end(options.input ?? "");
  });
}

/** Like {@link exec}, but returns stdout. On a non-zero exit code, throws an error with the last lines of output. */
export async function execOrThrow(file: string, args: readonly string[], options: ExecOptions = {}): Promise<string> {
  return requireSuccess(`${file} ${args.join(" ")}`, await exec(file, args, options));
}

export function requireSuccess(command: string, { code, stdout, stderr }: ExecResult): string {
  if (code === 0) return stdout;
  const lastOutput = `${stdout}\n${stderr}`.trim().split("\n").slice(-40).join("\n");
  throw new Error(`${command} exited with code ${code}:\n${lastOutput}`);
}
