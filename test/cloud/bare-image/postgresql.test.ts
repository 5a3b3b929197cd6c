import assert from "node:assert/strict";
import { test } from "node:test";
import { type SampleAppResponse, requestFromClient } from "../../../dev/harness/http.ts";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { RecordingReceivers } from "../../support/alertReceivers.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { assertNoProgramIsMissing, startMirrorAndDns, withBareImage } from "../harness/bareImage.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { CLIENT, VIPS, lab, openTestStack, runCliOrFail, stackFile } from "../harness/support.ts";
import { Verifier } from "../harness/verifier.ts";
import { prepareBackups } from "../upgrades/testUpgradeFrom.ts";
const PORTS = { app: 80, rails: 8001, java: 8002 };

test("one `pulumi up` builds PostgreSQL, Redis, alerts, Python, Rails and Java from the bare image", async (t) => {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  await removeLeftovers();
  const receivers = new RecordingReceivers(CLIENT.ipv4, buildLabClientCommand);
  t.after(() => receivers.stop());
  t.after(await startMirrorAndDns());
  const file = withBareImage(stackFile())
    .set("database", { engine: "postgresql" })
    .set("stores", { redis: {} })
    .set("monitoring", { alerts: { email: receivers.settings.email } });
  for (const runtime of ["rails", "java"] as const)
    file
      .set(`appServers.${runtime}`, { runtime, database: "app" })
      .set(`services.${runtime}`, { vips: ["www"], http: PORTS[runtime], servers: runtime });
  file.set("backup", await prepareBackups(await openTestStack(file, folder.path)));
  const stack = await openTestStack(file, folder.path);
  await stack.up();

  for (const [group, port] of Object.entries(PORTS)) {
    const { status, body } = await requestFromClient(lab, `http://${VIPS.www.ipv4}:${port}/`);
    assert.equal(status, 200, body);
    const { server, database } = JSON.parse(body) as SampleAppResponse;
    assert.match(server, new RegExp(`^test-${group}-`));
    assert.equal(database.read, database.written);
  }
  await runCliOrFail("backup", stack, "now");
  await runCliOrFail("alerts", stack, "test");
  await new Verifier(stack).waitUntilClean();
  await assertNoProgramIsMissing(stack);
});
