import assert from "node:assert/strict";
import { before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { requestFromClient, type SampleAppResponse } from "../../../dev/harness/http.ts";
import { formatUtc } from "../../../commands/backup/list.ts";
import { waitForNextSecond } from "../../support/nextSecond.ts";
import { testWriterDatacenterOutage } from "../harness/application.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { cluster, lab, runCliOrFail, stackFile, VIPS } from "../harness/support.ts";
import { buildBareCluster, findMissingPrograms, prepareBareCluster, requestRow } from "./bareCluster.ts";

const PORTS = { app: 80, rails: 8001, java: 8002 };

const openBareStack = prepareBareCluster();
let stack: Stack;

before(async () => {
  const file = stackFile().set("database", { engine: "postgresql" });
  for (const runtime of ["rails", "java"] as const)
    file
      .set(`appServers.${runtime}`, { runtime, database: "app" })
      .set(`services.${runtime}`, { vips: ["www"], http: PORTS[runtime], servers: runtime });
  stack = await openBareStack(file, { method: "physical", logDays: 1 });
});

test("one `pulumi up` builds PostgreSQL, Python, Rails and Java from the bare image", async () => {
  await buildBareCluster(stack);
  for (const [group, port] of Object.entries(PORTS)) {
    const { status, body } = await requestFromClient(lab, `http://${VIPS.www.ipv4}:${port}/`);
    assert.equal(status, 200, body);
    const { server, database } = JSON.parse(body) as SampleAppResponse;
    assert.match(server, new RegExp(`^test-${group}-`));
    assert.equal(database.read, database.written);
  }
});

test("PostgreSQL loses no acknowledged write when the writer's datacenter loses power", async (t) => {
  await runCliOrFail("backup", stack, "now");
  await testWriterDatacenterOutage(t, stack, "postgresql");
});

test("`restore --at` keeps every write up to that time, and discards later ones", async () => {
  await runCliOrFail("backup", stack, "now");
  await cluster.writeAndReadAcrossDatacenters("after-the-backup");
  const at = formatUtc(new Date((await waitForNextSecond()) * 1000));
  await waitForNextSecond();
  assert.equal(await requestRow("too-late", "PUT"), 201);
  await runCliOrFail("restore", stack, "--at", at, "--yes");
  await until(
    "the restored row to be readable",
    () => requestRow("after-the-backup"),
    (status) => status === 200,
  );
  assert.equal(await requestRow("too-late"), 404);
});

test("no script has missed a program or a module", async () => {
  const servers = [...(await snapshotServers()).keys()].filter((name) => name.startsWith("test-"));
  assert.deepEqual(await findMissingPrograms(servers), []);
});
