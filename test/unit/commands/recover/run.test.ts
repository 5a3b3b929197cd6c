import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { copyFileSync } from "node:fs";
import { hostname, userInfo } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, test } from "node:test";
import { until } from "../../../../clients/process/poll.ts";
import { INCOMPLETE_RECOVERY_MARKER } from "../../../../core/plan/serverMetadata.ts";
import { WrongCloudError } from "../../../../commands/recover/decide.ts";
import { checkLockHolder } from "../../../../commands/recover/lock.ts";
import { RESOURCE_MATCHERS } from "../../../../commands/recover/match.ts";
import { temporaryFolder } from "../../../support/folder.ts";
import { FakeCloud } from "./fakeCloud.ts";
import { simulateInterruptedRun, type ResourceOutcome, listInventoryIds } from "./interruptedRun.ts";
import { INSTANCE, FakePulumiStack } from "./fakePulumiStack.ts";

/*
 * Tests the order in which a recovery changes the state and the cloud, and what an interrupted recovery leaves behind.
 * test/cloud/openstack/older-state.test.ts covers a real Pulumi engine and a real cloud.
 */

const lockedBy = (who: string, pid: number): string =>
  `error: the stack is currently locked by 1 lock(s).
  file:///x.json: created by ${who} (pid ${pid}) at then`;
const LOCKED = lockedBy("ann@elsewhere", 1);

let cloud: FakeCloud;
before(async () => {
  cloud = await FakeCloud.start();
});
after(() => cloud.stop());

function createInterruptedStack(fateOf: (name: string) => ResourceOutcome): FakePulumiStack {
  const { deployment, cloud: inventory } = simulateInterruptedRun(2, fateOf);
  cloud.inventory = inventory;
  return new FakePulumiStack(deployment, cloud);
}

const onlyServersPending = (name: string): ResourceOutcome => (/^app-\d$/.test(name) ? "made" : "done");

const countUnrefreshedImports = ({ deployment }: FakePulumiStack): number =>
  deployment.resources!.filter(({ initErrors = [] }) => initErrors.includes(INCOMPLETE_RECOVERY_MARKER)).length;

beforeEach(() => {
  cloud.writeRequests.length = 0;
  cloud.onServerListed = () => undefined;
});

test("waits for servers that Nova is building, then imports, refreshes and tags them", async () => {
  const state = createInterruptedStack(onlyServersPending);
  for (const each of cloud.inventory.servers) each.status = "BUILD";
  let asked = 0;
  cloud.onServerListed = (server) => {
    if (++asked > 4) server.status = "ACTIVE";
  };
  const { needsOperator, wasStateOutdated, messages } = await state.run();
  assert.deepEqual([needsOperator, wasStateOutdated], [false, false]);
  assert.deepEqual(state.executedCommands, ["import", "refresh", "preview"]);
  assert.deepEqual(cloud.writeRequests, [
    "POST /servers/app-1-id/metadata ACTIVE",
    "POST /servers/app-2-id/metadata ACTIVE",
  ]);
  assert.equal(countUnrefreshedImports(state), 0);
  assert.equal(messages.length, 3);
  assert.ok(messages.includes("Waiting for Nova to build dev-app-1, dev-app-2"));
});

test("the refresh and the preview read the stack file of --config-file, which has the secrets provider", async () => {
  const state = createInterruptedStack(onlyServersPending);
  state.configFile = "stacks/acme.yaml";
  await state.run();
  assert.deepEqual(Object.fromEntries(state.configFiles), { refresh: "stacks/acme.yaml", preview: "stacks/acme.yaml" });
});

const listServerIds = ({ deployment }: FakePulumiStack): (string | undefined)[] =>
  deployment.resources!.filter(({ type }) => type === INSTANCE).map(({ id }) => id);

test("waits for a server's deletion and removes it from the state, but keeps a server that is only unlisted", async () => {
  const state = createInterruptedStack(() => "done");
  const [leaving, unlisted] = cloud.inventory.servers;
  leaving!["OS-EXT-STS:task_state"] = "deleting";
  const others = { ...leaving!, id: "others", name: "others" };
  cloud.inventory.servers = [leaving!, others];
  state.unlistedServerIds.add(unlisted!.id);
  let asked = 0;
  cloud.onServerListed = () => {
    if (++asked === 3) cloud.inventory.servers = [others];
  };
  const { messages, needsOperator } = await state.run();
  assert.deepEqual(listServerIds(state), [unlisted!.id]);
  assert.deepEqual(
    [needsOperator, state.executedCommands, cloud.writeRequests],
    [false, ["import", "refresh", "preview"], []],
  );
  assert.deepEqual(messages.slice(0, 2), [
    "Waiting for Nova to delete dev-app-1",
    "Removed from the state because they no longer exist in the cloud: app-1. Run `pulumi up` to recreate those that the stack file declares.",
  ]);
});

test("removes a server from the state that Nova briefly lists with the status DELETED", async () => {
  const state = createInterruptedStack(() => "done");
  const [deleted, running] = cloud.inventory.servers;
  deleted!.status = "DELETED";
  let listedServers = 0;
  cloud.onServerListed = () => {
    if (++listedServers === 3) cloud.inventory.servers = [running!];
  };
  await state.run();
  assert.deepEqual(listServerIds(state), [running!.id]);
});

test("a server that is stuck deleting does not block the recovery", async (t) => {
  const state = createInterruptedStack(() => "done");
  cloud.inventory.servers[0]!["OS-EXT-STS:task_state"] = "deleting";
  const now = Date.now();
  let minutes = 0;
  t.mock.method(Date, "now", () => now + minutes * 60_000);
  cloud.onServerListed = () => {
    minutes += 3;
  };
  const { messages } = await state.run();
  assert.match(messages[1]!, /^Nova has not finished deleting dev-app-1\. Contact your cloud provider/);
  assert.deepEqual(
    [listServerIds(state), state.executedCommands],
    [
      ["app-1-id", "app-2-id"],
      ["import", "preview"],
    ],
  );
});

test("changes nothing while the stack is locked, and deletes a never-booted server only after unlocking", async () => {
  const state = createInterruptedStack(onlyServersPending);
  Object.assign(cloud.inventory.servers[0]!, { status: "ERROR", "OS-SRV-USG:launched_at": null });
  state.lockError = LOCKED;
  const before = structuredClone(state.deployment);
  await assert.rejects(state.run(), /^Error: ann on elsewhere \(pid 1\) .* cannot be checked from here/);
  assert.deepEqual([state.deployment, cloud.writeRequests], [before, []]);

  const { messages } = await state.run(true);
  assert.deepEqual(state.executedCommands.slice(1), ["import", "cancel", "import", "refresh", "preview"]);
  assert.deepEqual(cloud.writeRequests, ["DELETE /servers/app-1-id ERROR", "POST /servers/app-2-id/metadata ACTIVE"]);
  assert.ok(messages.includes("server dev-app-1: deleted app-1-id, which was in ERROR and had never booted"));
  assert.deepEqual(
    state.deployment.resources!.filter(({ type }) => type === INSTANCE).map(({ id }) => id),
    ["app-2-id"],
  );
});

test("a second concurrent recovery fails before it can remove the first one's lock", async () => {
  const state = createInterruptedStack(onlyServersPending);
  state.lockError = LOCKED;
  const [first, second] = await Promise.allSettled([state.run(true), state.run(true)]);
  assert.equal(first.status, "fulfilled");
  assert.match(
    String((second as PromiseRejectedResult).reason),
    /Another `ha-cluster recover` is running for stack dev/,
  );
  assert.equal(state.executedCommands.filter((each) => each === "cancel").length, 1);
  await state.run();
});

test("--unlock keeps the lock of a running process, and a concurrently changed state is not overwritten", async () => {
  const state = createInterruptedStack(onlyServersPending);
  const folder = temporaryFolder();
  const engine = join(folder.path, "pulumi");
  copyFileSync("/bin/sleep", engine);
  const child = spawn(engine, ["60"]);
  try {
    const lock = { user: userInfo().username, host: hostname(), pid: child.pid!, since: "" };
    await until(
      "the fake Pulumi process to start",
      () => Promise.resolve(checkLockHolder(lock)),
      (holder) => holder === "works",
    );
    state.lockError = lockedBy(`${lock.user}@${lock.host}`, lock.pid);
    await assert.rejects(state.run(true), /is still running\. Wait for it to finish/);
  } finally {
    child.kill("SIGKILL");
    folder.remove();
  }
  state.lockError = undefined;
  state.executedCommands.length = 0;
  state.exportsBeforeChange = 1;
  await assert.rejects(state.run(), /state changed during the recovery/);
  assert.deepEqual([state.executedCommands, cloud.writeRequests], [[], []]);
});

test("keeps the pending operations if a match is ambiguous", async () => {
  const state = createInterruptedStack(onlyServersPending);
  for (const port of cloud.inventory.ports) port.device_id = "";
  cloud.inventory.servers.push({ ...cloud.inventory.servers[0]!, id: "other" });
  const before = structuredClone(state.deployment);
  const { needsOperator, messages } = await state.run();
  assert.deepEqual([needsOperator, state.deployment, state.executedCommands], [true, before, []]);
  assert.match(messages.join("\n"), /^server app-1: several cloud resources match \(app-1-id, other\)/m);
});

test("a recovery that failed before refreshing the imported resources completes on the next run", async () => {
  const state = createInterruptedStack(onlyServersPending);
  state.canRefresh = false;
  await assert.rejects(state.run(), /does not answer/);
  assert.equal(countUnrefreshedImports(state), 2);
  state.canRefresh = true;
  await state.run();
  assert.equal(countUnrefreshedImports(state), 0);
});

test("finds unrecorded resources through a preview, omits masked secrets, and reports a failed preview", async () => {
  const state = createInterruptedStack((name) => (name === "app-2" ? "made" : "done"));
  const { resource } = state.deployment.pending_operations![0]!;
  state.deployment.pending_operations = [];
  state.plannedResources = undefined;
  const blind = await state.run();
  assert.deepEqual([blind.needsOperator, blind.messages.length], [true, 1]);
  assert.match(blind.messages[0]!, /the stack file is invalid/);

  state.plannedResources = [{ ...resource, inputs: { ...resource.inputs, userData: "[secret]" } }];
  const { wasStateOutdated } = await state.run();
  assert.equal(wasStateOutdated, true);
  const server = state.deployment.resources!.find(({ id }) => id === "app-2-id")!;
  assert.doesNotMatch(JSON.stringify(server), /secret/);
  assert.deepEqual(cloud.writeRequests, ["POST /servers/app-2-id/metadata ACTIVE"]);
});

test("imports neither of two servers that match the same planned resource", async () => {
  const state = createInterruptedStack((name) => (name === "app-2" ? "made" : "done"));
  state.plannedResources = [state.deployment.pending_operations![0]!.resource];
  state.deployment.pending_operations = [];
  for (const port of cloud.inventory.ports) port.device_id = "";
  cloud.inventory.servers.push({ ...cloud.inventory.servers.at(-1)!, id: "other" });
  assert.equal((await state.run()).needsOperator, true);
});

test("changes nothing if the credentials are for a different cloud", async () => {
  const state = createInterruptedStack(() => "done");
  cloud.inventory = simulateInterruptedRun(0, () => "not begun").cloud;
  await assert.rejects(state.run(), /Check OS_CLOUD, the region and the project/);
  await assert.rejects(state.run(), WrongCloudError);
  assert.deepEqual([state.executedCommands, cloud.writeRequests], [[], []]);
});

test("rebuilds a lost state by creating the provider and importing all of the cluster's cloud resources", async () => {
  const { cloud: inventory, resources } = simulateInterruptedRun(2, () => "done");
  cloud.inventory = inventory;
  const state = new FakePulumiStack({ resources: [], pending_operations: [] }, cloud);
  state.plannedResources = resources;
  await state.run();
  assert.deepEqual(state.deployment.resources, []);

  state.lost = true;
  const { needsOperator, wasStateOutdated, messages } = await state.run();
  assert.deepEqual([needsOperator, wasStateOutdated], [false, true]);
  assert.deepEqual(
    state.deployment.resources.flatMap(({ type, id }) => (type in RESOURCE_MATCHERS ? [id] : [])).sort(),
    listInventoryIds(inventory),
  );
  assert.match(messages[0]!, /^The Pulumi state is empty/);

  const provider = { urn: "urn:provider", type: "pulumi:providers:openstack", id: "real" };
  state.deployment.resources = [{ urn: "urn:root", type: "pulumi:pulumi:Stack" }, provider];
  assert.equal((await state.run()).wasStateOutdated, true, "resumes after an interruption that left only the provider");
  const pushed = [{ urn: "urn:host", type: "command:remote:Command", id: "real" }];
  state.deployment.resources = pushed;
  await state.run();
  assert.deepEqual(
    state.deployment.resources,
    pushed,
    "the state of existing hosts has only pushes, and must stay unchanged",
  );

  state.deployment.resources = [];
  state.plannedResources = [];
  assert.equal((await state.run()).wasStateOutdated, false, "existing hosts have no cloud resources to import");
});

test("does not import a server until the preview knows all of its ports", async () => {
  const { cloud: inventory, resources } = simulateInterruptedRun(2, () => "done");
  cloud.inventory = inventory;
  const state = new FakePulumiStack({ resources: [], pending_operations: [] }, cloud);
  state.lost = true;
  const open = { port: "04da6b54-80e4-46f7-96ec-b56ff0331ba9" };
  state.plannedResources = resources.map((each) => {
    if (each.type !== INSTANCE || !each.urn.endsWith("::app-1")) return each;
    return { ...each, inputs: { ...each.inputs, networks: [...(each.inputs!["networks"] as object[]), open] } };
  });
  await state.run();
  const known = state.deployment.resources!.filter(({ type }) => type === INSTANCE).map(({ id }) => id);
  assert.deepEqual(known, ["app-2-id"]);
});

test("imports no resource that has an unknown input in the preview", async () => {
  const { cloud: inventory, resources } = simulateInterruptedRun(2, () => "done");
  cloud.inventory = inventory;
  const ids = ["04da6b54-80e4-46f7-96ec-b56ff0331ba9"];
  for (const open of resources.filter(({ type }) => type in RESOURCE_MATCHERS)) {
    const state = new FakePulumiStack({ resources: [], pending_operations: [] }, cloud);
    state.lost = true;
    state.plannedResources = resources.map((each) =>
      each === open ? { ...each, inputs: { ...each.inputs, ids } } : each,
    );
    assert.equal((await state.run()).wasStateOutdated, true, "the other resources are imported");
    assert.ok(!state.deployment.resources!.some(({ urn }) => urn === open.urn), open.urn);
  }
});

test("reports the URL and the cause if the OpenStack API is unreachable", async () => {
  const state = createInterruptedStack(() => "done");
  const away = { ...cloud.environment, OS_AUTH_URL: "http://127.0.0.1:2" };
  await assert.rejects(
    state.run(false, away),
    /^Error: Cannot reach the OpenStack API at http:\/\/127\.0\.0\.1:2: .*ECONNREFUSED/,
  );
});

test("only removes the lock if the stack has no cloud resources", async () => {
  for (const resources of [[], [{ urn: "urn:root", type: "pulumi:pulumi:Stack" }]]) {
    const state = new FakePulumiStack({ resources, pending_operations: [] }, cloud);
    state.lockError = LOCKED;
    await assert.rejects(state.run(), /cannot be checked from here/);
    await state.run(true);
    assert.equal(state.lockError, undefined);
    assert.deepEqual(state.deployment.resources, resources);
  }
});
