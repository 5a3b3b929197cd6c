import "../../../dev/harness/isolateEnvironment.ts";
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Traffic } from "../../../commands/drill/traffic/traffic.ts";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { groupFailures } from "../../../dev/harness/summarizeAttempts.ts";
import { HOST_IMAGE } from "../../machines/harness/compactMirror.ts";
import { waitUntilVerified } from "../harness/journey.ts";
import { CompactProject } from "./compactProject.ts";

const project = new CompactProject("small");
const waitUntilHealthy = () => waitUntilVerified(() => project.tryCli("verify"));

before(() => project.init());
after(() => project.close());

test("a cluster with Redis builds on three servers", async () => {
  project.configure({
    image: HOST_IMAGE,
    "database.engine": "postgresql",
    stores: { redis: {} },
    "appServers.app.uses": ["redis"],
  });
  await project.stack.up();
  await project.waitForStatus(200);
  await waitUntilHealthy();
});

test("IPv6 is added with no failed request", async () => {
  project.configure({ "external.ipv6": { subnetPool: "public-ipv6" } });
  const targets = (await project.readUrls()).map((url) => ({ url }));
  const traffic = Traffic.start(targets, { perSecond: 5, timeout: 10_000, via: buildLabClientCommand });
  await project.stack.up().finally(() => traffic.stop());
  assert.deepEqual(groupFailures(traffic.attempts), []);
  assert.equal((await project.readUrls()).length, 2);
  await project.waitForStatus(200);
});

test("the maintenance page outlasts the loss of the active host, which is then replaced", async () => {
  await project.runCli("maintenance", "on");
  await project.waitForStatus(503);
  const status = await project.runCli("status");
  assert.match(status, /maintenance/);
  const [, datacenter] = /reported by small-lb-(dc\d)/.exec(status)!;
  await project.lab.setServerPower(`small-host-${datacenter!}`, "off");
  await project.waitForStatus(503);
  await project.runCli("replace", `host-${datacenter!}`, "--skip-decommission", "--yes");
  await project.waitForStatus(503);
  await project.runCli("maintenance", "off");
  await project.waitForStatus(200);
  await waitUntilHealthy();
});
