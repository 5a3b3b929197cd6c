import assert from "node:assert/strict";
import { test } from "node:test";
import { databaseFaults } from "../harness/database-faults.ts";
import { PostgresCluster } from "../harness/postgresql.ts";
import { Site } from "../harness/site.ts";

test("when the PostgreSQL primary loses power, writes continue, none is lost, and the server rejoins", async (t) => {
  const site = Site.open({ image: "debian-12" }); // the long tests run Debian 13
  t.after(() => site.close());
  const cluster = await PostgresCluster.build(site);
  const { common, lostBy } = databaseFaults(() => cluster, "patroni etcd");
  assert.equal(await lostBy(t, common["the writer loses its power"]!), 0);
});
