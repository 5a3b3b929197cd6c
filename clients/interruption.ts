import type { ChildProcess } from "node:child_process";
import { setMaxListeners } from "node:events";
import { constants } from "node:os";

/** Thrown when a signal prevents an operation from starting or finishing. */
export class Interrupted extends Error {
  constructor() {
    super("interrupted");
  }
}

/** A command's own signal handlers, for work in progress that Pulumi does not track. */
export interface Answer {
  first: () => void;
  /** Called for the second and every later signal. */
  later: () => void;
}

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

// Signals within this time count as one: npm forwards the Ctrl-C that the terminal has already sent, and closing a
// terminal may send two signals.
const DOUBLED_MS = 1000;

/** The errors of a write to a closed terminal or pipe. */
const GONE = ["EIO", "EPIPE"];

const controller = new AbortController();
// Node.js warns about more than ten listeners, but all servers of a large cluster are inspected in parallel.
setMaxListeners(0, controller.signal);

/** Aborted by the first handled signal, with {@link Interrupted} as the reason. */
export const interruption: AbortSignal = controller.signal;

const running = new Map<ChildProcess, string>();
let heeding = false;
let firstSignal: (typeof SIGNALS)[number] | undefined;
let last = -Infinity;
let answer: Answer = {
  first: () => {
    const waitMessages = new Set(running.values());
    console.error(
      waitMessages.size > 0
        ? `interrupted: waiting for ${[...waitMessages].join("; ")}`
        : "interrupted: finishing the current step; press Ctrl-C again to exit immediately",
    );
  },
  later: () => {
    if (running.size === 0) process.exit(signalled());
  },
};

/**
 * Makes SIGINT, SIGTERM and SIGHUP interrupt this process instead of killing it, and ignores write errors from a closed
 * terminal.
 */
export function heed(): void {
  if (heeding) return;
  heeding = true;
  for (const signal of SIGNALS) process.on(signal, take);
  for (const stream of [process.stdout, process.stderr])
    stream.on("error", (error: NodeJS.ErrnoException) => {
      if (!GONE.includes(error.code ?? "")) throw error;
    });
}

export function heeds(): boolean {
  return heeding;
}

/**
 * Returns the conventional exit code for the first signal received (128 plus its number), or undefined if there was
 * none.
 */
export function signalled(): number | undefined {
  return firstSignal && 128 + constants.signals[firstSignal];
}

/**
 * Forwards every signal to a child process as SIGINT, until the child exits.
 *
 * @param waitMessage what is being waited for, and the consequences of a second signal
 */
export function handOver(child: ChildProcess, waitMessage: string): void {
  if (child.pid === undefined) return;
  running.set(child, waitMessage);
  child.once("exit", () => running.delete(child));
}

/** Replaces the default signal handlers. */
export function answerWith(customHandlers: Answer): void {
  answer = customHandlers;
}

/** Waits for a read-only operation, but rejects at the first signal. */
export async function unlessInterrupted<T>(operation: Promise<T>): Promise<T> {
  let stop: () => void;
  const stopped = new Promise<never>((_, reject) => {
    stop = () => reject(interruption.reason as Interrupted);
    if (interruption.aborted) stop();
    else interruption.addEventListener("abort", stop);
  });
  try {
    return await Promise.race([operation, stopped]);
  } finally {
    interruption.removeEventListener("abort", stop!);
  }
}

function take(signal: (typeof SIGNALS)[number]): void {
  const now = performance.now();
  if (now - last < DOUBLED_MS) return;
  last = now;
  const first = firstSignal === undefined;
  firstSignal ??= signal;
  (first ? answer.first : answer.later)();
  for (const child of running.keys()) child.kill("SIGINT");
  if (first) controller.abort(new Interrupted());
}
