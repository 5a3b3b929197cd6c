import assert from "node:assert/strict";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { PACKAGE_ROOT } from "../../../clients/project.ts";
import { parseStateResources, readDeployedCluster } from "../../../clients/pulumi/deployed.ts";
import { readStackConfig } from "../../../clients/pulumi/stackConfig.ts";
import { exportStackState, Stack } from "../../../clients/pulumi/stack.ts";
import manifest from "../../../package.json" with { type: "json" };
import { temporaryFolder } from "../../support/folder.ts";
import { lastScreen } from "../../support/lastScreen.ts";
import { startCloudApi } from "../../support/program.ts";

/* Runs fixtures/userProgram.ts in the real engine, with stand-ins for the cloud. The tests build on each other. */

const ROOT_SECRET = "v2.kT5wX2Rz8Yb6NfGh29xQ7Lm4PqV3d7Hs1Jc9X";
const folder = temporaryFolder();
const log = join(folder.path, "changes");
let api: Awaited<ReturnType<typeof startCloudApi>>;
let stack: Stack;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(folder.path, path)), { recursive: true });
  writeFileSync(join(folder.path, path), text, { mode: 0o755 });
}

before(async () => {
  api = await startCloudApi({ portSecurity: true }, []);
  const fixture = (name: string): string => JSON.stringify(join(import.meta.dirname, "fixtures", name));
  for (const name of ["openstack", "command"] as const)
    write(
      `home/plugins/resource-${name}-v${manifest.dependencies[`@pulumi/${name}`]}/pulumi-resource-${name}`,
      `#!/bin/sh\nexec node ${fixture("stubPlugin.ts")} "$@"\n`,
    );
  symlinkSync(join(PACKAGE_ROOT, "node_modules"), join(folder.path, "node_modules"));
  write("package.json", "{}");
  write("Pulumi.yaml", "name: shop\nruntime: { name: nodejs, options: { typescript: false } }\nmain: src/index.js");
  write("src/index.js", `module.exports = require(${fixture("userProgram.ts")}).default;`);
  write("site/wsgi.py", "def application(environ, start): pass\n");
  const environment = {
    PULUMI_HOME: join(folder.path, "home"),
    STUB_LOG: log,
    CLOUD_URL: `http://127.0.0.1:${api.port}/v3`,
    OS_AUTH_URL: undefined,
    OS_CLOUD: undefined,
    VARIANT: "",
  };
  stack = await Stack.open({ name: "dev", checkout: folder.path, state: folder.path, passphrase: "lab", environment });
  await stack.runOrThrow(["config", "set", "--secret", "rootSecret"], { input: ROOT_SECRET });
});
after(() => {
  api.server.close();
  folder.remove();
});

async function run(command: "preview" | "up" | "destroy", VARIANT: string, variables: NodeJS.ProcessEnv = {}) {
  write("changes", "");
  const args = command === "preview" ? [command] : [command, "--yes", "--skip-preview"];
  const { code, stdout, stderr } = await stack.pulumi(args, { env: { ...stack.env, VARIANT, ...variables } });
  return { code, output: stdout + stderr, changes: readFileSync(log, "utf8").split("\n").filter(Boolean) };
}

for (const [variant, warning] of [
  ["unknown,unknown-cloud", /warning: .*Not known yet: rootSecret, the OpenStack provider/],
  ["image", /warning: The cluster's checks fail before its dependencies are created[^]*uploaded/],
] as const)
  test(`the preview of a new stack only warns about what is still to be created (${variant})`, async () => {
    const { code, output } = await run("preview", variant);
    assert.equal(code, 0, output);
    assert.match(output, warning);
  });

test("a failed step is the only error, and the next run completes the cluster", async () => {
  const variables = { OS_AUTH_URL: stack.env["CLOUD_URL"] };
  // lb-dc1 is the jump host of app-dc1-1, so its release cannot start.
  const failed = await run("up", "function", { ...variables, STUB_FAILS: "lb-dc1-config" });
  assert.notEqual(failed.code, 0);
  assert.match(lastScreen(failed.output), /lb-dc1[^]*the stub refuses/);
  assert.doesNotMatch(failed.output, /program ended|did not come to its end|unhandled/);
  const { code, output, changes } = await run("up", "function", variables);
  assert.equal(code, 0, output);
  assert.ok(changes.includes("create app-dc1-1-release"), changes.join());
});

test("a plain `destroy` deletes nothing, and names `mayDestroy`", async () => {
  const { code, output, changes } = await run("destroy", "function");
  assert.notEqual(code, 0);
  assert.match(output, /set-mayDestroy\S* cannot be deleted/);
  assert.doesNotMatch(output, /cluster-protection" cannot be deleted/);
  assert.deepEqual(changes, []);
});

test("HaCluster takes over with a parent and an explicit provider, also after a failed attempt", async () => {
  await stack.runOrThrow(["config", "set", "pulumi:disable-default-providers", '["openstack"]']);
  const stopped = await run("up", "protected", { STUB_REPLACES: "lb-dc2" });
  assert.match(lastScreen(stopped.output), /Pulumi would replace the server lb-dc2/);
  assert.deepEqual(stopped.changes, []);

  const { code, output, changes } = await run("up", "protected");
  assert.equal(code, 0, output);
  // After any failed run, the application servers get their files again.
  const isRepeatedPush = (change: string): boolean => /^update app-\S+-(copy|scripts|secrets|config)$/.test(change);
  assert.deepEqual(changes.filter((change) => !isRepeatedPush(change)).sort(), ["create dns", "create probe"]);
  const state = await exportStackState(stack);
  assert.ok(!state.includes(ROOT_SECRET) && !state.includes("PRIVATE KEY-----\\n"));
  const resources = parseStateResources(state);
  const find = (name: string) => resources.find(({ urn }) => urn.endsWith(`::${name}`))!;
  assert.equal(find("dns").inputs!["create"], "203.0.113.21");
  for (const { urn, provider } of resources.filter(({ type }) => type.startsWith("openstack:"))) {
    assert.match(urn, /::shop:index:Site\$ha-cluster:index:HaCluster\$/);
    assert.match(provider!, /::acme::/);
  }
  assert.deepEqual(
    resources.filter((each) => "protect" in each).map(({ urn }) => urn.split("::").at(-1)),
    ["site", "shop", "cluster-protection"],
  );
});

test("the commands find the cluster and its arguments, without stack outputs or stack file keys", async () => {
  assert.deepEqual(await stack.outputs(), {});
  assert.deepEqual(await stack.config(), {});
  const { urls, machines, cloud } = await readDeployedCluster(stack);
  assert.deepEqual(urls, ["http://203.0.113.21/"]);
  assert.equal(machines.find(({ id }) => id === "db-dc3")!.datacenter, "dc3");
  assert.equal(machines.find(({ id }) => id === "db-dc3")!.serverGroup, "id-of-group-database");
  assert.equal(cloud.provider["authUrl"], stack.env["CLOUD_URL"]);
  assert.equal((await readStackConfig(stack, await stack.deployed()))["rootSecret"], ROOT_SECRET);
});

for (const [command, variant, message] of [
  ["preview", "unknown", /Not known yet: rootSecret.*--skip-preview/],
  ["up", "rejected", /the vault is sealed/],
  ["up", "stalled", /was waiting for its dependencies to resolve/],
  ["destroy", "protected", /cluster-protection.* cannot be deleted/],
] as const)
  test(`${command} fails and deletes no part of a deployed cluster (${variant})`, async () => {
    const { code, output, changes } = await run(command, variant);
    assert.notEqual(code, 0);
    assert.match(output, message);
    assert.doesNotMatch(output, /to delete/);
    assert.deepEqual(
      changes.filter((change) => !["delete dns", "delete probe"].includes(change)),
      [],
    );
  });

test("a forgotten `mayDestroy` no longer allows `destroy` after another `up`", async () => {
  assert.match((await run("up", "")).output, /mayDestroy: the permission has expired/);
  assert.match((await run("destroy", "")).output, /set-mayDestroy\S* cannot be deleted/);
});
