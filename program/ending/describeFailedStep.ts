import { stripControlCharacters } from "../../core/base/format.ts";

/** With Pulumi's own summary, the description still fits on a screen of 25 lines. */
const MAX_EXCERPT_LINES = 8;
const MAX_ERROR_LINES = 3;
const MAX_LINE_LENGTH = 400;

/** The command plugin starts its error with the exit status and the whole command. */
const COMMAND_PREFIX = /^[^]*?: running "(?:[^"\\]|\\.)*":\s/;

/** The line after which push.sh explains a failure. Everything before it is progress. */
const FAILURE_HEADLINE = /^[\w-]+ \w+: (?:failed after|not finished after|refused,)/;

const ERROR_WORDS = /error|exception|fatal|panic|alert|emerg|^\s*E: /i;

export interface FailedStepDescription {
  text: string;
  /** Whether the step's own error is so long that its cause may have scrolled away. */
  isShortened: boolean;
}

/**
 * Condenses the error of a failed step to what failed, where, why, and what to do.
 *
 * @param step the name of the Pulumi resource
 */
export function describeFailedStep(step: string, server: string | undefined, error: string): FailedStepDescription {
  const output = error.replace(COMMAND_PREFIX, "");
  const all = (output.trim() || error).split("\n").filter((line) => line.trim() !== "");
  const start = all.findIndex((line) => FAILURE_HEADLINE.test(line));
  const lines = [...new Set(all.slice(Math.max(start, 0)))];
  const excerpt = selectLines(lines);
  const nextStep =
    output === error
      ? "Check that the server is up (ha-cluster status), and run pulumi up again."
      : "Fix the cause and run pulumi up again.";
  return {
    text: [
      `The step ${step} failed${server === undefined ? "" : ` on ${server}`}:`,
      ...excerpt.map((line) => `  ${stripControlCharacters(line.slice(0, MAX_LINE_LENGTH))}`),
      ...(excerpt.some((line) => line.includes("pulumi up")) ? [] : [nextStep]),
    ].join("\n"),
    isShortened: excerpt.length < lines.length,
  };
}

/** The scripts name the problem first and the fix last, and indent the logs that they quote in between. */
function selectLines(lines: readonly string[]): string[] {
  const byImportance = new Set([
    ...lines.slice(0, 2),
    lines.at(-1),
    ...lines.filter((line) => ERROR_WORDS.test(line)).slice(0, MAX_ERROR_LINES),
    ...lines.filter((line) => /^[A-Z]/.test(line)).reverse(),
    ...lines.filter((line) => line.startsWith(" ")).reverse(),
    ...lines.toReversed(),
  ]);
  const selected = [...byImportance].slice(0, MAX_EXCERPT_LINES);
  return lines.filter((line) => selected.includes(line));
}
