import assert from "node:assert/strict";
import { test } from "node:test";
import { faultsOf } from "../harness/database-faults";
import { Postgres } from "../harness/postgresql";
import { Site } from "../harness/site";

test("PostgreSQL's writer loses its power: writes go on, none is lost, and it comes back", async (t) => {
  const site = Site.open();
  t.after(() => site.close());
  const cluster = await Postgres.build(site, { leaderTtl: 20 });
  const { common, lostBy } = faultsOf(() => cluster, "patroni etcd");
  assert.equal(await lostBy(t, common["the writer loses its power"]!), 0);
});
