import assert from "node:assert/strict";
import { test } from "node:test";
import { describeStep, openJourneyStack } from "../harness/journey.ts";
import { lab, runCliOrFail } from "../harness/support.ts";
import { Verifier } from "../harness/verifier.ts";
import { storageJourney } from "./storageJourney.ts";
import { DATA_NODES, waitForRedundancy, waitForWrites, withFsyncWriter } from "./storageLab.ts";
describeStep(import.meta.filename, "failing over the storage", storageJourney, () => {
  test("status shows the roles, and verify reports only softdog", async () => {
    const stack = await openJourneyStack();
    const { primary } = await waitForRedundancy();
    const { storage } = JSON.parse(await runCliOrFail("status", stack, "--json")) as {
      storage: { servers: { server: string; role: string }[] };
    };
    assert.deepEqual(storage.servers.map(({ role }) => role).sort(), ["primary", "quorum", "secondary"]);
    assert.equal(storage.servers.find(({ role }) => role === "primary")!.server, primary);
    const { code, found } = await new Verifier(stack).findings();
    const findings = found.filter(({ check }) => check !== "clock"); // the lab has no time server
    assert.deepEqual(
      findings.map(({ where, what }) => `${where} ${what}`).sort(),
      DATA_NODES.map((node) => `${node} watchdog`),
      JSON.stringify(findings),
    );
    assert.equal(code, 0);
  });

  test("a client keeps its lock and its writes when the primary loses power", async (t) => {
    const { primary, secondary } = await waitForRedundancy();
    await withFsyncWriter(t, async () => {
      await lab.setServerPower(primary, "off");
      await waitForWrites();
      await lab.setServerPower(primary, "on");
    });
    assert.equal((await waitForRedundancy()).primary, secondary);
  });
});
