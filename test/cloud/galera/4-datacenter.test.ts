import assert from "node:assert/strict";
import { test } from "node:test";
import { LabCluster } from "../../../dev/harness/cluster.ts";
import { WITH_QUORUM_RISK } from "../../support/specs.ts";
import { testWriterDatacenterOutage } from "../harness/application.ts";
import { assertNoProgramIsMissing } from "../harness/bareImage.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { describeStep, openJourneyStack } from "../harness/journey.ts";
import { drillWriter } from "../harness/runDrill.ts";
import { cluster, lab } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { galeraJourney, waitForGaleraSize, waitForRow, WRITE_TRAFFIC } from "./galeraJourney.ts";
const LOST_SERVERS = ["test-lb-dc3", "test-db-dc3", "test-app-dc3-1"];
const twoDatacenters = new LabCluster({ ...cluster.facts, datacenters: ["dc1", "dc2"] });

describeStep(import.meta.filename, "losing a datacenter", galeraJourney, () => {
  test("in a drill, writes resume while the writer is killed, and none is lost", async (t) => {
    await drillWriter(t, await openJourneyStack(), "database", "writer-killed");
    await galeraJourney.checkHealth();
  });

  test("no write is lost when the datacenter with the writer and the VIPs loses power", async (t) =>
    testWriterDatacenterOutage(t, await openJourneyStack(), "galera"));

  test("a dead datacenter is removed only with HA_CLUSTER_LOST_SERVERS, which keeps the other servers and the data", async () => {
    await cluster.writeAndReadAcrossDatacenters("before-the-loss");
    const servers = await snapshotServers();
    for (const name of LOST_SERVERS) await lab.setServerPower(name, "off");
    const stack = await openJourneyStack((file) =>
      file
        .set("datacenters", WITH_QUORUM_RISK.datacenters)
        .set("quorumRisk", WITH_QUORUM_RISK.quorumRisk)
        .set("mayDelete", ["db-dc3"]),
    );
    const { code, stdout, stderr } = await stack.pulumi(["up", "--yes", "--skip-preview", ...stack.stackArguments()]);
    assert.notEqual(code, 0);
    const [, lost] = /HA_CLUSTER_LOST_SERVERS=(\S+) pulumi up/.exec(stdout + stderr) ?? assert.fail(stdout + stderr);
    assert.deepEqual(await snapshotServers(), servers);

    await stack.up([], { env: { ...stack.env, HA_CLUSTER_LOST_SERVERS: lost } });
    assert.deepEqual(await snapshotServers(), new Map([...servers].filter(([name]) => !LOST_SERVERS.includes(name))));
    await waitForRow("before-the-loss", 200);
  });

  test("adding it again from the bare image fails no request", async (t) => {
    const stack = await openJourneyStack((file) =>
      file.set("datacenters.dc3", {}).delete("quorumRisk").delete("mayDelete"),
    );
    await withoutFailedRequests(t, () => stack.up(), { ...WRITE_TRAFFIC, of: twoDatacenters });
    await waitForGaleraSize("test-db-dc3", 3);
    await assertNoProgramIsMissing(stack);
  });
});
