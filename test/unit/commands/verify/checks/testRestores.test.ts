import assert from "node:assert/strict";
import { test } from "node:test";
import { formatStatus } from "../../../../../commands/status/formatStatus.ts";
import { formatVerifyTable } from "../../../../../commands/verify/report.ts";
import { summarizeStatus } from "../../../../../commands/status/status.ts";
import { evaluateObservations } from "../../../../../commands/verify/verify.ts";
import { createDeployedCluster, createHealthyObservations, NOW } from "../fixtures/cluster.ts";
import { getServerFacts } from "../fixtures/editObservations.ts";

const daysAgo = (days: number): string => String(NOW.getTime() / 1000 - days * 86_400);

/** Verifies a cluster whose database servers report these additional lines of `backup.sh look`. */
function verifyWith(...servers: Record<string, string>[]) {
  const deployed = createDeployedCluster();
  const observations = createHealthyObservations(deployed);
  servers.forEach((lines, index) => {
    const healthy = { timer: "enabled", hours: "24", newest: daysAgo(0), tested: "0" };
    getServerFacts(observations, `dev-db-dc${index + 1}`).backup = new Map(Object.entries({ ...healthy, ...lines }));
  });
  return { deployed, observations, findings: evaluateObservations(deployed, observations, NOW) };
}

const listFindings = (...servers: Record<string, string>[]): string[] =>
  verifyWith(...servers).findings.map(({ severity, what, found }) => `${severity} | ${what} | ${found}`);

test("status and verify show the latest successful test restore of any server", () => {
  const result = verifyWith({ tested: daysAgo(30), "tested-blog": "0" }, { tested: daysAgo(2) }, {});
  const date = new Date(Number(daysAgo(2)) * 1000).toISOString().slice(0, 10);
  assert.ok(formatVerifyTable("dev", result, 1).includes(`test restore: database ${date}, database blog never\n`));
  const status = formatStatus("dev", summarizeStatus(result.deployed, result.observations, NOW), NOW);
  assert.match(status, /Last successful test restore\n +database .* 48.0 hours ago/);
});

test("an overdue test restore is a warning only if tests are scheduled", () => {
  assert.deepEqual(listFindings({}), []);
  assert.deepEqual(listFindings({ "test-days": "7" }), ["warning | test restore of database | none yet"]);
  assert.deepEqual(listFindings({ "test-days": "7", tested: daysAgo(7.9) }), []);
  assert.deepEqual(listFindings({ "test-days": "7", tested: daysAgo(8.1) }), [
    "warning | test restore of database | 8 days ago",
  ]);
});

test("a failed test restore is drift until a later one succeeds on any server", () => {
  const failure = { "tested-blog": "0", "test-failed-blog": `${daysAgo(2)} Cannot load it` };
  assert.deepEqual(listFindings({ "tested-blog": daysAgo(3) }, failure), [
    "drift | test restore of database blog | Cannot load it",
  ]);
  assert.deepEqual(listFindings({ "tested-blog": daysAgo(1) }, failure), []);
});

test("a test that only read the backup is a warning until one restores it", () => {
  const read = { "test-days": "7", "test-read": `${daysAgo(2)} 300` };
  assert.match(listFindings({}, read).join(), /^warning \| test restore of database \| the backup was only read[^|]*$/);
  assert.deepEqual(listFindings({ tested: daysAgo(1) }, read), []);
});
