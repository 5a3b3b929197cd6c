import assert from "node:assert/strict";
import { test } from "node:test";
import { formatStatus } from "../../../../../commands/status/formatStatus.ts";
import { summarizeStatus } from "../../../../../commands/status/status.ts";
import { evaluateObservations } from "../../../../../commands/verify/verify.ts";
import { createDeployedCluster, createHealthyObservations, NOW } from "../fixtures/cluster.ts";
import { getServerFacts } from "../fixtures/editObservations.ts";

const ELECTION_UNIT = "/etc/systemd/system/app-election-beat.service";

/** @param states the states of the singleton worker `beat` on the group's servers */
function observe(...states: string[]): { findings: string[]; status: string } {
  const cluster = createDeployedCluster();
  const observations = createHealthyObservations(cluster);
  for (const [index, machine] of cluster.machines.filter(({ role }) => role === "app-server").entries()) {
    machine.files = [...machine.files, { ...machine.files[0]!, path: ELECTION_UNIT }];
    getServerFacts(observations, machine.name).workers = new Map([["beat", states[index] ?? "standby"]]);
  }
  return {
    findings: evaluateObservations(cluster, observations, NOW)
      .filter(({ check }) => check === "workers")
      .map(({ severity, where, found }) => `${severity} ${where}: ${found}`),
    status: formatStatus("dev", summarizeStatus(cluster, observations, NOW), NOW),
  };
}

test("a singleton worker must run on exactly one server", () => {
  const [one, none, two] = [observe("standby", "running"), observe(), observe("running", "running")];
  assert.deepEqual(one.findings, []);
  assert.match(one.status, /^Workers\n +app +beat +dev-app-dc2-1$/m);
  assert.deepEqual(none.findings, ["drift app: runs on no server"]);
  assert.match(none.status, /beat +NOT RUNNING$/m);
  assert.deepEqual(two.findings, ["drift app: runs on dev-app-dc1-1, dev-app-dc2-1"]);
  assert.match(two.status, /beat +CONFLICT: dev-app-dc1-1, dev-app-dc2-1$/m);
});

test("verify and status report a crash loop", () => {
  const { findings, status } = observe("crashing");
  assert.deepEqual(findings, ["drift dev-app-dc1-1: in a crash loop: its last three runs failed"]);
  assert.match(status, /dev-app-dc1-1 +worker beat is in a crash loop/);
});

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
