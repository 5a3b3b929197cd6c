import assert from "node:assert/strict";
import { test } from "node:test";
import { evaluateObservations } from "../../../../../commands/verify/verify.ts";
import { createDeployedCluster, createHealthyObservations, NOW } from "../fixtures/cluster.ts";
import { getServerFacts } from "../fixtures/editObservations.ts";

test("a table without a primary key is reported once, with the statement that adds one", () => {
  const cluster = createDeployedCluster();
  const observations = createHealthyObservations(cluster);
  for (const name of ["dev-db-dc2", "dev-db-dc3"])
    getServerFacts(observations, name).database.set("no-primary-key-1", "`app`.`log`");
  const [finding, ...others] = evaluateObservations(cluster, observations, NOW);
  assert.deepEqual([finding!.severity, finding!.what, others], ["warning", "table `app`.`log`", []]);
  assert.match(finding!.hint, /ALTER TABLE `app`.`log` ADD COLUMN .* PRIMARY KEY/);
});
