import assert from "node:assert/strict";
import { test } from "node:test";
import { evaluateObservations } from "../../../../../commands/verify/verify.ts";
import { createDeployedCluster, createHealthyObservations, NOW } from "../fixtures/cluster.ts";
import { getServerFacts } from "../fixtures/editObservations.ts";

/** Returns the findings for the three nodes' checksums of app.t. A node without one did not list its tables. */
function evaluate(...checksums: (number | "missing" | undefined)[]): string[] {
  const cluster = createDeployedCluster();
  const observations = createHealthyObservations(cluster);
  for (const [index, checksum] of checksums.entries()) {
    const { database } = getServerFacts(observations, `dev-db-dc${index + 1}`);
    if (checksum !== undefined) database.set("schema", checksum === "missing" ? "" : `617070:74:${checksum}`);
  }
  const findings = evaluateObservations(cluster, observations, NOW);
  return findings.map(({ severity, where, what, found }) => `${severity} ${where} ${what}: ${found}`);
}

test("a table that differs or is missing on one node is reported for that node", () => {
  assert.deepEqual(evaluate(1, 2, 1), [
    "drift dev-db-dc2 table app.t: differs between dev-db-dc2 and dev-db-dc1, dev-db-dc3",
  ]);
  assert.deepEqual(evaluate(1, 1, "missing"), ["drift dev-db-dc3 table app.t: missing on dev-db-dc3"]);
});

test("a node that did not list its tables in time is not compared", () => {
  assert.deepEqual(evaluate(1, undefined, 1), []);
});

test("a table without a primary key is reported once, with the statement that adds one", () => {
  const cluster = createDeployedCluster();
  const observations = createHealthyObservations(cluster);
  for (const name of ["dev-db-dc2", "dev-db-dc3"])
    getServerFacts(observations, name).database.set("no-primary-key-1", "`app`.`log`");
  const [finding, ...others] = evaluateObservations(cluster, observations, NOW);
  assert.deepEqual([finding!.severity, finding!.what, others], ["warning", "table `app`.`log`", []]);
  assert.match(finding!.hint, /ALTER TABLE `app`.`log` ADD COLUMN .* PRIMARY KEY/);
});
