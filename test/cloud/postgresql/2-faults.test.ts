import assert from "node:assert/strict";
import { test } from "node:test";
import { LAB_SCRIPT } from "../../../dev/harness/lab/lab.ts";
import { MAX_WRITES_IN_FLIGHT, countLostWrites } from "../../support/monitors/writes.ts";
import { describeStep } from "../harness/journey.ts";
import { componentProject as project } from "../harness/memberProject.ts";
import { assertResumedDuringFault } from "../harness/runDrill.ts";
import { appShell, assertSiteServes, postgresqlJourney, readStatus } from "./postgresqlJourney.ts";

describeStep(import.meta.filename, "faults in a cluster with a witness", postgresqlJourney, () => {
  test("PostgreSQL and Redis resume by themselves when the primary's datacenter loses power", async (t) => {
    const lost = (await readStatus()).databases.find(({ role }) => role === "writer")!.server.slice(-3);
    const servers = [`lb-${lost}`, `db-${lost}`, `redis-${lost}`, `app-${lost}-1`].map((id) => `shop-${id}`);
    const setPower = (state: "on" | "off") =>
      Promise.all(servers.map((name) => project.lab.setServerPower(name, state)));
    const client = appShell(lost === "dc1" ? "dc2" : "dc1");
    const whileRedisWrites = async (): Promise<void> =>
      assert.ok((await countLostWrites(t, "redis", client, () => setPower("off"))) <= MAX_WRITES_IN_FLIGHT);
    try {
      assert.equal(await countLostWrites(t, "postgresql", client, whileRedisWrites), 0);
      await assertSiteServes();
    } finally {
      await setPower("on");
    }
    await postgresqlJourney.checkHealth();
  });

  test("in a drill, the other load balancer serves the floating IP after a power failure", async (t) => {
    const readHolders = async () => (await readStatus()).vips[0]!.holders;
    const holders = await readHolders();
    const options = ["--rate", "10", "--from", `${LAB_SCRIPT} client`, "--yes"];
    const result = await project.tryCli("drill", "--fault", "power-off", ...options);
    t.diagnostic(result.stdout);
    assertResumedDuringFault(result, "IPv4");
    assert.notDeepEqual(await readHolders(), holders);
  });
});
