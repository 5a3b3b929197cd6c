import assert from "node:assert/strict";
import { test } from "node:test";
import { evaluateObservations } from "../../../../../commands/verify/verify.ts";
import { createDeployedCluster, createHealthyObservations, NOW } from "../fixtures/cluster.ts";
import { getServerFacts } from "../fixtures/editObservations.ts";

test("only a job's newest run in the group is reported", () => {
  const cluster = createDeployedCluster();
  const observations = createHealthyObservations(cluster);
  const setRuns = (server: string, dueAt: number, results: Record<string, string>): void => {
    const runs = Object.entries(results).map(([job, result]) => ({ job, dueAt, result }));
    getServerFacts(observations, server).jobs = { runs, unreachable: [] };
  };
  setRuns("dev-app-dc1-1", 120, { fixed: "0", broken: "3" });
  setRuns("dev-app-dc2-1", 60, { fixed: "1", broken: "0" });
  assert.deepEqual(
    evaluateObservations(cluster, observations, NOW).map(({ severity, what, hint }) => [severity, what, hint]),
    [["warning", "job broken", "ha-cluster logs --server app-dc1-1 --since 1970-01-01T00:02"]],
  );
});
