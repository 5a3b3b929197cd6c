import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { buildLabClientCommand } from "../../../dev/harness/lab/lab.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { buildLocalAptRepositoryScript } from "../../../dev/harness/packages.ts";
import { RecordingReceivers } from "../../support/alertReceivers.ts";
import { drillWriter } from "../harness/runDrill.ts";
import { CLIENT, cluster, lab, runCliOrFail, stackFile } from "../harness/support.ts";
import { Verifier } from "../harness/verifier.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { buildBareCluster, findMissingPrograms, prepareBareCluster, requestRow } from "./bareCluster.ts";

const REDIS_SERVERS = ["dc1", "dc2", "dc3"].map((datacenter) => `test-redis-${datacenter}`);
const SERVERS = [...cluster.loadBalancers, ...cluster.databases, ...REDIS_SERVERS, ...cluster.appServers];

const openBareStack = prepareBareCluster();
const receivers = new RecordingReceivers(CLIENT.ipv4, buildLabClientCommand);
let stack: Stack;

before(async () => {
  const file = stackFile()
    .set("appServers.app", { runtime: "php", uses: ["redis"] })
    .set("stores", { redis: {} })
    .set("monitoring", { alerts: { email: receivers.settings.email } });
  stack = await openBareStack(file);
});
after(() => receivers.stop());

test("one `pulumi up` builds Galera, Redis, PHP, backups and alerts from the bare image", async () => {
  await buildBareCluster(stack);
  await cluster.writeAndReadAcrossDatacenters("first");
});

test("a backup succeeds, and `verify` reports nothing", async () => {
  await runCliOrFail("backup", stack, "now");
  await new Verifier(stack).waitUntilClean();
});

test("each load balancer sends a test alert", async () => {
  await runCliOrFail("alerts", stack, "test");
  await until(
    "three mails",
    () => Promise.resolve(receivers.mails),
    (mails) => mails.length >= 3,
  );
});

test("in a drill, writes resume while the writer is partitioned", (t) => drillWriter(t, stack, "database"));

test("`patch` updates and reboots a server of each role without a failed request", async (t) => {
  const patched = SERVERS.filter((name) => name.includes("dc2"));
  const update = buildLocalAptRepositoryScript([{ package: "hostname", suffix: "+patched" }]);
  await Promise.all(patched.map((name) => lab.sshOrThrow(name, update)));
  const only = ["--only", ...patched.map((name) => name.replace("test-", ""))];
  await withoutFailedRequests(t, () => runCliOrFail("patch", stack, ...only, "--reboot", "always", "--yes"), {
    perSecond: 2,
  });
  for (const name of patched) {
    assert.match(await lab.sshOrThrow(name, "dpkg-query -W hostname"), /\+patched$/m);
    await lab.sshOrThrow(name, "getent hosts mirror.example.com");
  }
  await new Verifier(stack).waitUntilClean();
});

test("`restore` brings back the backed-up rows, and discards later ones", async () => {
  const [, id] = /^backup (\w{8}): taken on test-db/m.exec(await runCliOrFail("backup", stack, "now"))!;
  assert.equal(await requestRow("after-the-backup", "PUT"), 201);
  await runCliOrFail("restore", stack, "--from", id!, "--yes");
  await until(
    "the restored row to be readable",
    () => requestRow("first"),
    (status) => status === 200,
  );
  assert.equal(await requestRow("after-the-backup"), 404);
});

test("no script has missed a program or a module", async () => {
  assert.deepEqual(await findMissingPrograms(SERVERS), []);
});
