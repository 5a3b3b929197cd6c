import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../support/folder.ts";
import { listNovaServers } from "../harness/deployedResources.ts";
import { listDrifts } from "../harness/drifts.ts";
import { describeStep, openJourneyStack } from "../harness/journey.ts";
import { findPort } from "../harness/ports.ts";
import { cluster, lab, runCli } from "../harness/support.ts";
import { Verifier } from "../harness/verifier.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { WRITE_TRAFFIC, galeraJourney, waitForGaleraSize } from "./galeraJourney.ts";
describeStep(import.meta.filename, "`verify --repair`", galeraJourney, () => {
  test("every kind of manual drift is detected and repaired", async (t) => {
    const folder = temporaryFolder();
    t.after(() => folder.remove());
    const stack = await openJourneyStack();
    const verifier = new Verifier(stack);
    const master = await cluster.waitForVrrpMaster(cluster.listVipAddresses(["ipv4", "ipv6"]));
    const [first, second] = cluster.loadBalancers.filter((name) => name !== master) as [string, string];
    const drifts = listDrifts(master, first, second, folder.path);
    await Promise.all(drifts.map(({ apply }) => apply()));

    const { code, found } = await verifier.findings();
    assert.equal(code, 1);
    for (const { kind, where, check, what } of drifts)
      assert.ok(
        found.some((each) => each.check === check && each.where === where && what.test(each.what)),
        `${kind} on ${where}, in ${JSON.stringify(found, undefined, 1)}`,
      );
    const key = readFileSync(join(folder.path, "key.pem"), "utf8").split("\n")[1]!;
    assert.ok(!JSON.stringify(found).includes(key), "a secret file's content is never shown");

    t.diagnostic((await verifier.run("--repair")).stderr);
    await galeraJourney.checkHealth();
    const preview = await stack.preview(["--refresh", "--expect-no-changes"]);
    assert.equal(preview.code, 0, preview.stdout);
  });

  test("a database server whose port was deleted gets a new one, and keeps its disk", async (t) => {
    const stack = await openJourneyStack();
    const lost = "test-db-dc2";
    const listIds = async () => new Set((await listNovaServers()).map(({ id }) => id));
    const ids = await listIds();
    // Only an administrator may delete an attached port.
    await lab.runAsAdmin("port", "delete", (await findPort(`${lost}-internal`)).id);
    await waitForGaleraSize("test-db-dc1", 2);
    assert.equal((await runCli("replace", stack, "--yes", lost)).code, 1);

    const repair = async () => (await runCli("verify", stack, "--repair")).stderr;
    t.diagnostic((await withoutFailedRequests(t, repair, WRITE_TRAFFIC)).output);
    await waitForGaleraSize(lost, 3);
    assert.deepEqual(await listIds(), ids);
  });
});
