import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { until } from "../../../clients/process/poll.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderAppServerFiles, renderAppServerSecretFiles } from "../../../core/tiers/app/render/server.ts";
import { FOLDER_RUNTIMES } from "../../support/samples.ts";
import { databaseCredentialsOf } from "../../../core/tiers/database/engines.ts";
import { bootApp, allowSampleApp } from "../harness/apps.ts";
import { assertDone } from "../harness/databases.ts";
import { PostgresCluster } from "../harness/postgresql.ts";
import { PASSWORD } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";

let site: Site;
let cluster: PostgresCluster;

before(async () => {
  site = Site.open();
  cluster = await PostgresCluster.build(site, { leaderTtl: 30 });
  await cluster.waitForWriter();
});
after(() => site.close());

test("the readiness probe for migrations detects PostgreSQL", async () => {
  await cluster.runAsClient("/opt/ha-cluster/ask.sh greets $DATABASE_HOST $DATABASE_PORT 5");
});

for (const runtime of FOLDER_RUNTIMES)
  test(`the ${runtime} sample application creates its PostgreSQL table and keeps the newest 100,000 rows`, async (t) => {
    cluster.otherKeys = { appServers: { app: { runtime } } };
    const { plan } = cluster;
    const node = { ...plan.appServers[0]!, neighbours: [] };
    const app = await bootApp(site, `app-${runtime}`, node);
    t.after(async () => {
      app.powerOff();
      await cluster.balancer.output("ip neigh flush all");
    });
    await cluster.query("DROP TABLE IF EXISTS ha_cluster_rows");
    assertDone(
      await app.push(
        "app-server",
        "secrets",
        bundleFiles(renderAppServerSecretFiles(databaseCredentialsOf(plan.database!, PASSWORD))),
      ),
    );
    await allowSampleApp(app);
    assertDone(
      await app.push("app-server", "files", bundleFiles(renderAppServerFiles(plan, node, readNodeFiles().samples))),
    );
    const ask = (path: string, options = ""): Promise<string> =>
      cluster.runAsClient(
        `curl -s --max-time 20 -w ' %{http_code}' ${options} http://${node.internal}:${node.port}${path}`,
      );

    assert.match(await ask("/"), /"read":"visit-.* 200$/s);
    assert.match(await ask("/rows/one"), /no such row.* 404$/s);
    for (let count = 0; count < 2; count++)
      assert.match(await ask("/rows/one", "-X POST"), /"database":"198\.51\.100\.\d+".* 201$/s);
    await cluster.query(
      "INSERT INTO ha_cluster_rows SELECT i, '', '', now() - (86400 + i) * interval '1 s' FROM generate_series(1, 100500) i",
    );
    const writes = async (): Promise<string> => {
      assert.equal((await ask("/rows/more[1-25]", "-X POST")).match(/\s201/g)?.length, 25);
      return cluster.query("SELECT count(*), count(*) FILTER (WHERE token IN ('one', '1')) FROM ha_cluster_rows");
    };
    await until("the oldest rows to be deleted", writes, (found) => found === "100000|2", { seconds: 120 });
  });
