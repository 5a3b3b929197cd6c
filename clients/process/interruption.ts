import type { ChildProcess } from "node:child_process";
import { addAbortListener, setMaxListeners } from "node:events";
import { constants } from "node:os";

/** Thrown when a signal prevents an operation from starting or finishing. */
export class InterruptedError extends Error {
  constructor() {
    super("interrupted");
  }
}

/** A CLI command's custom signal handlers, for work in progress that Pulumi does not track. */
export interface InterruptHandlers {
  onFirstSignal: () => void;
  /** Called for every SIGINT, SIGTERM or SIGHUP after the first. */
  onRepeatedSignal: () => void;
}

const INTERRUPT_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

// Signals within this time count as one: npm forwards the Ctrl-C that the terminal has already sent, and closing a
// terminal may send two signals.
const SIGNAL_DEBOUNCE_MS = 1000;

/** The errors of a write to a closed terminal or pipe. */
const CLOSED_OUTPUT_ERRORS = ["EIO", "EPIPE"];

const interruptController = new AbortController();
// Node.js warns about more than ten listeners, but all servers of a large cluster are inspected in parallel.
setMaxListeners(0, interruptController.signal);

/** An AbortSignal that fires at the first SIGINT, SIGTERM or SIGHUP, with {@link InterruptedError} as the reason. */
export const interruptSignal: AbortSignal = interruptController.signal;

const runningChildren = new Map<ChildProcess, string>();
let handlersInstalled = false;
let firstSignal: (typeof INTERRUPT_SIGNALS)[number] | undefined;
let lastSignalAt = -Infinity;
let interruptHandlers: InterruptHandlers = {
  onFirstSignal: () => {
    const waitMessages = new Set(runningChildren.values());
    console.error(
      waitMessages.size > 0
        ? `interrupted: waiting for ${[...waitMessages].join("; ")}`
        : "interrupted: finishing the current step; press Ctrl-C again to exit immediately",
    );
  },
  onRepeatedSignal: () => {
    if (runningChildren.size === 0) process.exit(getSignalExitCode());
  },
};

/**
 * Makes SIGINT, SIGTERM and SIGHUP interrupt this process instead of killing it, and ignores write errors from a closed
 * terminal.
 */
export function installSignalHandlers(): void {
  if (handlersInstalled) return;
  handlersInstalled = true;
  for (const signal of INTERRUPT_SIGNALS) process.on(signal, handleSignal);
  for (const stream of [process.stdout, process.stderr])
    stream.on("error", (error: NodeJS.ErrnoException) => {
      if (!CLOSED_OUTPUT_ERRORS.includes(error.code ?? "")) throw error;
    });
}

export function areSignalHandlersInstalled(): boolean {
  return handlersInstalled;
}

/**
 * Returns the conventional exit code for the first signal received (128 plus its number), or undefined if there was
 * none.
 */
export function getSignalExitCode(): number | undefined {
  return firstSignal && 128 + constants.signals[firstSignal];
}

/**
 * Forwards every signal to a child process as SIGINT, until the child exits.
 *
 * @param waitMessage what is being waited for, and the consequences of a second signal
 */
export function forwardSignalsTo(child: ChildProcess, waitMessage: string): void {
  if (child.pid === undefined) return;
  runningChildren.set(child, waitMessage);
  child.once("exit", () => runningChildren.delete(child));
}

/** Replaces the default signal handlers. */
export function setInterruptHandlers(customHandlers: InterruptHandlers): void {
  interruptHandlers = customHandlers;
}

/** For commands that a signal ends at once, where the default "finishing the current step" would be wrong. */
export function silenceInterruptMessage(): void {
  setInterruptHandlers({ onFirstSignal: () => undefined, onRepeatedSignal: () => undefined });
}

/** Waits for a read-only operation, but rejects at the first signal. */
export async function awaitUnlessInterrupted<T>(operation: Promise<T>): Promise<T> {
  const { promise: stopped, reject } = Promise.withResolvers<never>();
  using _listener = addAbortListener(interruptSignal, () => reject(interruptSignal.reason));
  return await Promise.race([operation, stopped]);
}

function handleSignal(signal: (typeof INTERRUPT_SIGNALS)[number]): void {
  const now = performance.now();
  if (now - lastSignalAt < SIGNAL_DEBOUNCE_MS) return;
  lastSignalAt = now;
  const first = firstSignal === undefined;
  firstSignal ??= signal;
  (first ? interruptHandlers.onFirstSignal : interruptHandlers.onRepeatedSignal)();
  for (const child of runningChildren.keys()) child.kill("SIGINT");
  if (first) interruptController.abort(new InterruptedError());
}
