import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../clients/process/poll.ts";
import { renderPacketFilterScripts } from "../../../commands/drill/faults/filters.ts";
import { renderSystemctlKill } from "../../../commands/drill/faults/unit.ts";
import { OUTLIERS_SERVICE } from "../../../core/tiers/balancer/render/outliers.ts";
import { withFault } from "../harness/balancerTrio.ts";
import { renderCluster } from "./harness/renderCluster.ts";
import { buildServingStack, ServingCluster, SITE_URL } from "./harness/servingCluster.ts";

const SICK_FILE = "/srv/sick";

const PAGE = `<?php
if ($_SERVER["REQUEST_URI"] !== "/healthz" && file_exists("${SICK_FILE}")) { http_response_code(500); exit; }
usleep(1000 * (int) $_SERVER["QUERY_STRING"]);
echo "page";
`;

let cluster: ServingCluster;

before(async () => {
  const stack = buildServingStack("php", { services: { web: { http: 80 } } });
  cluster = await ServingCluster.deploy(renderCluster({ stack, serverCount: 2 }), { files: { "index.php": PAGE } });
});
beforeEach(() =>
  until(
    "all servers to be up",
    () => cluster.readStatistic("status"),
    (all) => all.join() === "UP,UP",
    { seconds: 90 },
  ),
);
after(() => cluster.site.close());

test("a server that fails its pages is ejected, and returns when the service that ejected it stops", async (t) => {
  const fault = { injectScript: `touch ${SICK_FILE}`, revertScript: `rm ${SICK_FILE}` };
  await withFault([cluster.apps[0]!], fault, async (startedAt) => {
    const visit = () => Promise.all([cluster.get("/"), cluster.get("/")]).then(() => cluster.readStatistic("status"));
    await until("an ejection", visit, (all) => all.includes("MAINT"), { seconds: 60 });
    t.diagnostic(`ejected after ${Date.now() - startedAt} ms`);
    assert.deepEqual([await cluster.get("/"), await cluster.get("/")], ["page", "page"]);
    await cluster.balancer.output(`systemctl stop ${OUTLIERS_SERVICE}`);
    await cluster.waitForStatus("UP");
  });
  await cluster.balancer.output(`systemctl start ${OUTLIERS_SERVICE}`);
});

test("a server that fails its pages stays in rotation while it alone runs a new release", async () => {
  const fault = {
    injectScript: `cd /srv/app; cp -a releases/one releases/two; ln -sfn releases/two current; touch ${SICK_FILE}`,
    revertScript: `ln -sfn releases/one /srv/app/current; rm ${SICK_FILE}`,
  };
  await withFault([cluster.apps[0]!], fault, async () => {
    for (let second = 0; second < 12; second++) {
      await Promise.all([cluster.get("/"), cluster.get("/"), sleep(1000)]);
      assert.deepEqual(await cluster.readStatistic("status"), ["UP", "UP"]);
    }
  });
});

const silences = {
  "drops all packets": renderPacketFilterScripts("", { in: "drop", out: "drop" }),
  freezes: {
    injectScript: renderSystemctlKill("STOP", "app"),
    revertScript: renderSystemctlKill("CONT", "app"),
  },
};
for (const [name, fault] of Object.entries(silences))
  test(`if a server ${name} during a GET, the other one answers`, async (t) => {
    const pages = Promise.all([1, 2].map(() => cluster.client.get(`${SITE_URL}/?3000`, 50)));
    await until(
      "both requests",
      () => cluster.readStatistic("scur"),
      (all) => all.join() === "1,1",
    );
    await withFault([cluster.apps[0]!], fault, async (startedAt) => {
      assert.deepEqual(await pages, ["page", "page"]);
      t.diagnostic(`answered after ${Date.now() - startedAt} ms, of which the page takes 3000`);
    });
  });
