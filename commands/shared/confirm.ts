import { addAbortListener, once } from "node:events";
import { createInterface } from "node:readline/promises";
import { interruptSignal } from "../../clients/process/interruption.ts";

export const CANCELLED_MESSAGE = "Cancelled. Nothing was changed. Use --yes to run without the confirmation prompt.";

/** Asks the user for confirmation. Closed input counts as "no". */
export async function confirm(input?: NodeJS.ReadableStream, output?: NodeJS.WritableStream): Promise<boolean> {
  return /^y(es)?$/i.test(await ask("Continue? [y/N] ", input, output));
}

/**
 * Asks the user a question. Closed input gives an empty answer; readline's `question` alone would wait forever.
 *
 * @throws if the process receives a signal
 */
export async function ask(
  question: string,
  input: NodeJS.ReadableStream = process.stdin,
  output: NodeJS.WritableStream = process.stdout,
): Promise<string> {
  interruptSignal.throwIfAborted();
  using terminal = createInterface({ input, output });
  // While readline is active, the terminal delivers Ctrl-C as a character instead of a signal.
  terminal.on("SIGINT", () => process.kill(process.pid, "SIGINT"));
  using _listener = addAbortListener(interruptSignal, () => terminal.close());
  const answer = await Promise.race([terminal.question(question), once(terminal, "close").then(() => "")]);
  interruptSignal.throwIfAborted();
  return answer.trim();
}
