import assert from "node:assert/strict";
import { test } from "node:test";
import { formatUtc } from "../../../core/base/format.ts";
import { waitForNextSecond } from "../../support/nextSecond.ts";
import { requestRow } from "../harness/application.ts";
import { describeStep, openJourneyStack } from "../harness/journey.ts";
import { cluster, lab, runCli, runCliOrFail } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { galeraJourney, waitForRow } from "./galeraJourney.ts";
describeStep(import.meta.filename, "restoring the database", galeraJourney, () => {
  test("`backup now` and `backup check` fail no request", async (t) => {
    const stack = await openJourneyStack();
    const backUp = async () =>
      (await runCliOrFail("backup", stack, "now")) + (await runCliOrFail("backup", stack, "check"));
    t.diagnostic((await withoutFailedRequests(t, backUp)).output);
  });

  test("`restore --at` needs a confirmation, keeps every write up to that time, and discards later ones", async (t) => {
    const stack = await openJourneyStack();
    await cluster.writeAndReadAcrossDatacenters("after-the-backup");
    const at = formatUtc(new Date((await waitForNextSecond()) * 1000));
    await waitForNextSecond();
    assert.equal(await requestRow("too-late", "PUT"), 201);
    const unconfirmed = await runCli("restore", stack, "--at", at);
    assert.deepEqual([unconfirmed.code, await requestRow("too-late")], [1, 200]);

    t.diagnostic(await runCliOrFail("restore", stack, "--at", at, "--yes"));
    await waitForRow("after-the-backup", 200);
    await waitForRow("too-late", 404);
  });

  test("`verify` fails while a restore locks applications out, and `restore --reopen` lets them in", async () => {
    const stack = await openJourneyStack();
    await galeraJourney.checkHealth();
    await lab.sshOrThrow("test-db-dc1", "/opt/ha-cluster/backup.sh shut");
    assert.equal((await runCli("verify", stack)).code, 1);
    await runCliOrFail("restore", stack, "--reopen", "--yes");
    await waitForRow("after-the-lockout", 201, "PUT");
  });
});
