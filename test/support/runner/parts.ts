import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { exec, type ExecResult } from "../../../clients/process/exec.ts";
import { PACKAGE_ROOT } from "../../../clients/project.ts";

export interface TestCounts {
  passed: number;
  failed: number;
  skipped: number;
}

/** One part of a test suite: a command to run, and how to count its tests. */
export interface SuitePart {
  name: string;
  command: [file: string, ...args: string[]];
  /**
   * `exit` counts the command as one test, by its exit code. `node`, `pytest` and `go` use the runner's report.
   * A runner that exits with an error, or runs no tests, counts as a failure.
   */
  count: "exit" | "node" | "pytest" | "go";
  env?: NodeJS.ProcessEnv;
  /** The part's test files, relative to the checkout. Without them, a change to any file outdates its result. */
  testFiles?: string[];
  /** The expected duration on two idle cores. The command is stopped after an hour, or four times this if that is more. */
  minutes?: number;
  /** The name of a part that must pass first. If that part fails, this one is not run and counts as one failure. */
  needs?: string;
  /** For CPU-bound parts without deadlines, which yield to the parts that run beside them. */
  isLowPriority?: boolean;
  /**
   * Set if the part deploys to the lab. Consecutive parts with the same value inherit each other's cluster. The lab's
   * project is emptied before any other such part, unless it `needs` an earlier one.
   */
  cluster?: string;
  /** A step of a journey decides itself whether it can continue on the lab's cluster, which an earlier run may have left. */
  isJourneyStep?: boolean;
}

/** The result of running one part of a suite. */
export interface PartOutcome {
  counts: TestCounts;
  /** The runner's output for the failed tests, or an empty string if none failed. */
  failures: string;
  /** The duration of each test file, if the part runs several in one process. */
  secondsByFile?: Record<string, number>;
}

const ONE_FAILURE: TestCounts = { passed: 0, failed: 1, skipped: 0 };

/** The outcome of a part that produced no test results. */
export function describeFailure(failures: string): PartOutcome {
  return { counts: ONE_FAILURE, failures };
}

/** Runs a part. One that cannot be started, or whose report is unreadable, counts as one failure. */
export async function runPart(part: SuitePart, print: (text: string) => void): Promise<PartOutcome> {
  const folder = mkdtempSync(join(tmpdir(), "ha-cluster-report-"));
  try {
    const report = join(folder, "report");
    const [program, ...partArguments] = part.command;
    const command = [program, ...reporterArguments(part, report), ...partArguments];
    const [file, ...args] = part.isLowPriority ? ["nice", "-n", "19", ...command] : command;
    const result = await exec(file!, args, {
      env: { ...process.env, ...part.env },
      cwd: PACKAGE_ROOT,
      timeout: Math.max(60, 4 * (part.minutes ?? 0)) * 60_000,
      echo: (text) => (part.count === "go" ? undefined : print(text)),
    });
    return readOutcome(part, result, report);
  } catch (error) {
    return describeFailure(String(error));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** The runner arguments that produce the report for {@link readOutcome}. They go directly after the program name. */
function reporterArguments(part: SuitePart, report: string): string[] {
  switch (part.count) {
    case "node":
      return [
        "--test",
        ...["--test-reporter=spec", "--test-reporter-destination=stdout"],
        ...[`--test-reporter=${join(import.meta.dirname, "counts.mjs")}`, `--test-reporter-destination=${report}`],
      ];
    case "exit":
    case "pytest":
    case "go":
      return [];
    default:
      return part.count satisfies never;
  }
}

function readOutcome(part: SuitePart, result: ExecResult, report: string): PartOutcome {
  const { secondsByFile, ...counts } = count(part, result.code, result.stdout, report);
  const exitedAbnormally = result.code !== 0 && counts.failed === 0;
  const ranNoTests = counts.passed + counts.failed === 0;
  if (!exitedAbnormally && !ranNoTests && counts.failed === 0) return { counts, secondsByFile, failures: "" };
  const failureText = failures(part, result);
  if (!exitedAbnormally && !ranNoTests) return { counts, secondsByFile, failures: failureText };
  const ended = `${part.command.join(" ")} exited with code ${result.code} after ${counts.passed} passed tests`;
  return { counts: sumTestCounts([counts, ONE_FAILURE]), failures: `${failureText}\n${ended}` };
}

/** How many trailing output lines to show if the runner prints no failure summary. */
const OUTPUT_TAIL_LINES = 60;

/** Returns the runner's failure summary, or the end of its output if there is none. */
function failures(part: SuitePart, { stdout, stderr }: ExecResult): string {
  if (part.count === "go") return failedGoTestOutput(stdout) + stderr;
  const output = stdout + stderr;
  const failureSection = { node: "✖ failing tests:", pytest: "= FAILURES =", exit: undefined }[part.count];
  const start = failureSection === undefined ? -1 : output.indexOf(failureSection);
  return start < 0 ? output.trimEnd().split("\n").slice(-OUTPUT_TAIL_LINES).join("\n") : output.slice(start).trimEnd();
}

/** Returns one line for each file's first failure in a node:test summary. Later failures usually result from it. */
export function firstFailurePerFile(failureSection: string): string[] {
  const causes = new Map<string, string>();
  for (const failure of failureSection.split(/^test at /m).slice(1)) {
    const [file = ""] = failure.split(":");
    if (!causes.has(file)) causes.set(file, failure.replace(/\s+/g, " ").slice(0, 600));
  }
  return [...causes.values()];
}

function count(
  part: SuitePart,
  code: number,
  stdout: string,
  report: string,
): TestCounts & Pick<PartOutcome, "secondsByFile"> {
  switch (part.count) {
    case "exit":
      return code === 0 ? { passed: 1, failed: 0, skipped: 0 } : ONE_FAILURE;
    case "node":
      return JSON.parse(readFileSync(report, "utf8")) as TestCounts;
    case "pytest":
      return parsePytestCounts(stdout);
    case "go":
      return parseGoCounts(stdout);
    default:
      return part.count satisfies never;
  }
}

/** Parses pytest's last line, such as `3 failed, 10 passed in 0.1s`. */
function parsePytestCounts(stdout: string): TestCounts {
  const last = stdout.trimEnd().split("\n").at(-1) ?? "";
  const of = (word: string): number => Number(new RegExp(`(\\d+) ${word}`).exec(last)?.[1] ?? 0);
  return { passed: of("passed"), failed: of("failed") + of("errors?"), skipped: of("skipped") };
}

interface GoEvent {
  Action: string;
  Test?: string;
  Output?: string;
}

function parseGoEvents(stdout: string): GoEvent[] {
  return stdout
    .split("\n")
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as GoEvent);
}

/** Counts the result events of `go test -json`. There is one per finished test. */
function parseGoCounts(stdout: string): TestCounts {
  const ended = (action: string): number =>
    parseGoEvents(stdout).filter((event) => event.Action === action && event.Test !== undefined).length;
  return { passed: ended("pass"), failed: ended("fail"), skipped: ended("skip") };
}

/** Returns the output of failed Go tests, and of packages that failed to compile, whose events have no test name. */
function failedGoTestOutput(stdout: string): string {
  const events = parseGoEvents(stdout);
  const failed = new Set(events.filter(({ Action }) => Action === "fail").map(({ Test }) => Test));
  return events
    .filter(({ Test }) => failed.has(Test))
    .map(({ Output }) => Output ?? "")
    .join("");
}

export function sumTestCounts(counts: readonly TestCounts[]): TestCounts {
  return counts.reduce(
    (total, each) => ({
      passed: total.passed + each.passed,
      failed: total.failed + each.failed,
      skipped: total.skipped + each.skipped,
    }),
    { passed: 0, failed: 0, skipped: 0 },
  );
}
