import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { exec, type ExecResult } from "../clients/exec";

export interface Counts {
  passed: number;
  failed: number;
  skipped: number;
}

/** One part of a test suite: a command to run, and how to count its tests. */
export interface Part {
  name: string;
  command: [file: string, ...args: string[]];
  /**
   * `exit` counts the command as one test, by its exit code. `node`, `pytest` and `go` use the runner's report.
   * A runner that exits with an error, or runs no tests, counts as a failure.
   */
  count: "exit" | "node" | "pytest" | "go";
  env?: NodeJS.ProcessEnv;
  cwd?: string;
  /** The name of a part that must pass first. If that part fails, this one is not run and counts as one failure. */
  needs?: string;
  /** For CPU-bound parts that are not timing-sensitive. They run while the other parts wait for servers. */
  beside?: boolean;
  /** Measures timing, so it waits until the background parts have finished. */
  needsIdleMachine?: boolean;
  /** Runs before the command. If it throws, the part counts as one failure. */
  prepare?: () => Promise<void>;
  /** Runs after the whole suite has passed. */
  cleanUp?: () => Promise<void>;
}

/** The result of running one part of a suite. */
export interface Outcome {
  counts: Counts;
  /** The runner's output for the failed tests, or an empty string if none failed. */
  failures: string;
}

const FAILURE: Counts = { passed: 0, failed: 1, skipped: 0 };

/**
 * Runs a part and streams its output. The output of a background part is buffered until it finishes.
 * A part that cannot be started, or whose report is unreadable, counts as one failure.
 */
export async function runPart(
  part: Part,
  blocked: boolean,
  write = (text: string): unknown => process.stdout.write(text),
): Promise<Outcome> {
  let printed = "";
  const print = (text: string): void => {
    if (part.beside) printed += text;
    else write(text);
  };
  try {
    print(`\n--- ${part.name}\n`);
    return await outcomeOf(part, blocked, print);
  } catch (error) {
    return { counts: FAILURE, failures: error instanceof Error ? (error.stack ?? error.message) : String(error) };
  } finally {
    write(printed);
  }
}

async function outcomeOf(part: Part, blocked: boolean, print: (text: string) => void): Promise<Outcome> {
  const notRun = (why: string): Outcome => {
    const words = `not run: ${why}`;
    print(`${words}\n`);
    return { counts: FAILURE, failures: words };
  };
  if (blocked) return notRun(`it needs ${part.needs ?? "another part"}, which failed`);
  try {
    await part.prepare?.();
  } catch (error) {
    return notRun(String(error));
  }
  const folder = mkdtempSync(join(tmpdir(), "ha-cluster-report-"));
  try {
    const report = join(folder, "report");
    const [program, ...given] = part.command;
    const command = [program, ...reporting(part, report), ...given];
    const [file, ...args] = part.beside ? ["nice", "-n", "19", ...command] : command;
    const result = await exec(file!, args, {
      env: { ...process.env, ...part.env },
      ...(part.cwd === undefined ? {} : { cwd: part.cwd }),
      timeout: 3_600_000,
      echo: (text) => (part.count === "go" ? undefined : print(text)),
    });
    return readOutcome(part, result, report);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** The runner arguments that produce the report for {@link readOutcome}. They go directly after the program name. */
function reporting(part: Part, report: string): string[] {
  switch (part.count) {
    case "node":
      return [
        ...["--import", "tsx", "--test"],
        ...["--test-reporter=spec", "--test-reporter-destination=stdout"],
        ...[`--test-reporter=${join(__dirname, "counts.mjs")}`, `--test-reporter-destination=${report}`],
      ];
    case "exit":
    case "pytest":
    case "go":
      return [];
    default:
      return part.count satisfies never;
  }
}

function readOutcome(part: Part, result: ExecResult, report: string): Outcome {
  const counts = count(part, result.code, result.stdout, report);
  const badEnd = result.code !== 0 && counts.failed === 0;
  const nothing = counts.passed + counts.failed === 0;
  if (!badEnd && !nothing && counts.failed === 0) return { counts, failures: "" };
  const words = failures(part, result);
  if (!badEnd && !nothing) return { counts, failures: words };
  const ended = `${part.command.join(" ")} exited with code ${result.code} after ${counts.passed} passed tests`;
  return { counts: sum([counts, FAILURE]), failures: `${words}\n${ended}` };
}

/** How many trailing output lines to show if the runner prints no failure summary. */
const LAST_LINES = 60;

/** Returns the runner's failure summary, or the end of its output if there is none. */
function failures(part: Part, { stdout, stderr }: ExecResult): string {
  if (part.count === "go") return goOutput(stdout) + stderr;
  const output = stdout + stderr;
  const chapter = { node: "✖ failing tests:", pytest: "= FAILURES =", exit: undefined }[part.count];
  const start = chapter === undefined ? -1 : output.indexOf(chapter);
  return start < 0 ? output.trimEnd().split("\n").slice(-LAST_LINES).join("\n") : output.slice(start).trimEnd();
}

/** Returns one line for each file's first failure in a node:test summary. Later failures usually result from it. */
export function firstCauses(chapter: string): string[] {
  const causes = new Map<string, string>();
  for (const failure of chapter.split(/^test at /m).slice(1)) {
    const [file = ""] = failure.split(":");
    if (!causes.has(file)) causes.set(file, failure.replace(/\s+/g, " ").slice(0, 600));
  }
  return [...causes.values()];
}

function count(part: Part, code: number, stdout: string, report: string): Counts {
  switch (part.count) {
    case "exit":
      return code === 0 ? { passed: 1, failed: 0, skipped: 0 } : FAILURE;
    case "node":
      return JSON.parse(readFileSync(report, "utf8")) as Counts;
    case "pytest":
      return pytestCounts(stdout);
    case "go":
      return goCounts(stdout);
    default:
      return part.count satisfies never;
  }
}

/** Parses pytest's last line, such as `3 failed, 10 passed in 0.1s`. */
function pytestCounts(stdout: string): Counts {
  const last = stdout.trimEnd().split("\n").at(-1) ?? "";
  const of = (word: string): number => Number(new RegExp(`(\\d+) ${word}`).exec(last)?.[1] ?? 0);
  return { passed: of("passed"), failed: of("failed") + of("errors?"), skipped: of("skipped") };
}

interface GoEvent {
  Action: string;
  Test?: string;
  Output?: string;
}

function goEvents(stdout: string): GoEvent[] {
  return stdout
    .split("\n")
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as GoEvent);
}

/** Counts the result events of `go test -json`. There is one per finished test. */
function goCounts(stdout: string): Counts {
  const ended = (action: string): number =>
    goEvents(stdout).filter((event) => event.Action === action && event.Test !== undefined).length;
  return { passed: ended("pass"), failed: ended("fail"), skipped: ended("skip") };
}

/** Returns the output of failed Go tests, and of packages that failed to compile, whose events have no test name. */
function goOutput(stdout: string): string {
  const events = goEvents(stdout);
  const failed = new Set(events.filter(({ Action }) => Action === "fail").map(({ Test }) => Test));
  return events
    .filter(({ Test }) => failed.has(Test))
    .map(({ Output }) => Output ?? "")
    .join("");
}

export function sum(counts: readonly Counts[]): Counts {
  return counts.reduce(
    (total, each) => ({
      passed: total.passed + each.passed,
      failed: total.failed + each.failed,
      skipped: total.skipped + each.skipped,
    }),
    { passed: 0, failed: 0, skipped: 0 },
  );
}
