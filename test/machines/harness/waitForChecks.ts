import { until } from "../../../clients/process/poll.ts";

/** Returns a problem, or an empty string. */
type HealthCheck = () => Promise<string>;

/**
 * Waits until all checks pass together. They take CPU time from the recovery that they wait for, so one that has failed
 * is repeated alone until it passes.
 */
export async function waitForChecks(what: string, checks: HealthCheck[], seconds: number): Promise<void> {
  let [failing] = checks;
  const findProblem = async (): Promise<string> => {
    const problem = await failing!();
    if (problem !== "") return problem;
    const others = checks.filter((check) => check !== failing);
    const problems = await Promise.all(others.map((check) => check()));
    failing = others[problems.findIndex(Boolean)] ?? failing;
    return problems.join("");
  };
  await until(what, findProblem, (problem) => problem === "", { seconds, intervalMs: 1000 });
}
