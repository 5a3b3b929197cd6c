import * as pulumi from "@pulumi/pulumi";
import { REFUSAL_WARNING_PREFIX } from "../core/diff/checkOverwrite.ts";
import { formatProblem, formatProblems, type Problem } from "../core/config/problems.ts";
import type { RunOptions } from "./options.ts";

/** Ends the run with a list of the problems, if there are any. */
export function failOnProblems(problems: readonly Problem[]): void {
  if (problems.length > 0) throw new pulumi.RunError(formatProblems(problems, `stack ${pulumi.getStack()}`));
}

/** Fails `pulumi up` if there are problems. In `pulumi preview`, only logs them as warnings. */
export function failUnlessPreview(problems: readonly Problem[], { isPreview }: Pick<RunOptions, "isPreview">): void {
  if (!isPreview) failOnProblems(problems);
  for (const problem of problems) void pulumi.log.warn(`${REFUSAL_WARNING_PREFIX}\n${formatProblem(problem)}`);
}

export function logWarnings(warnings: readonly Problem[]): void {
  for (const warning of warnings) void pulumi.log.warn(formatProblem(warning));
}
