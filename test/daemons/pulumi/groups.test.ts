import assert from "node:assert/strict";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { PACKAGE_ROOT } from "../../../clients/project.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { listTargetOptions } from "../../../commands/up/listTargetOptions.ts";
import manifest from "../../../package.json" with { type: "json" };
import { temporaryFolder } from "../../support/folder.ts";
import { startCloudApi } from "../../support/program.ts";

/* Changes a cluster with two groups in the real engine, with stand-ins for the cloud. The tests build on each other. */

const folder = temporaryFolder();
const perDatacenter = { dc1: 1, dc2: 1 };
const appServers = {
  blog: {
    runtime: "python",
    release: "./blog",
    database: "blog",
    perDatacenter: { dc1: 1, dc2: 0 },
    environment: { VERSION: "1" },
  },
  shop: { runtime: "python", release: "./shop", database: "shop", perDatacenter, environment: { VERSION: "1" } },
};
const settings = {
  datacenters: { dc1: {}, dc2: {} },
  quorumRisk: { acceptedBy: "J. Doe", on: "2026-11-22" },
  services: { blog: { http: 80, servers: "blog" }, shop: { http: 81, servers: "shop" } },
  appServers,
};
let api: Awaited<ReturnType<typeof startCloudApi>>;
let stack: Stack;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(folder.path, path)), { recursive: true });
  writeFileSync(join(folder.path, path), text, { mode: 0o755 });
}

/** Returns the steps that `pulumi up` ran on servers, and those servers' IDs. */
async function up(args: string[] = [], variables: NodeJS.ProcessEnv = {}) {
  write("changes", "");
  const env = { ...stack.env, SETTINGS: JSON.stringify(settings), ...variables };
  const { code, stdout, stderr } = await stack.pulumi(["up", "--yes", "--skip-preview", ...args], { env });
  assert.equal(code, 0, stdout + stderr);
  const steps: string[] = readFileSync(join(folder.path, "changes"), "utf8").match(/(?<= )\w+-dc\d.*/g) ?? [];
  return { steps, servers: [...new Set(steps.map((step) => /^\w+-dc\d(-\d)?/.exec(step)![0]))].sort() };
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
  write("Pulumi.yaml", "name: sites\nruntime: { name: nodejs, options: { typescript: false } }");
  write("index.js", `module.exports = require(${fixture("userProgram.ts")}).default;`);
  for (const name of Object.keys(appServers)) write(`${name}/wsgi.py`, `application = "${name}"\n`);
  const environment = {
    PULUMI_HOME: join(folder.path, "home"),
    STUB_LOG: join(folder.path, "changes"),
    OS_AUTH_URL: `http://127.0.0.1:${api.port}/v3`,
    OS_CLOUD: undefined,
    VARIANT: "function",
  };
  stack = await Stack.open({ name: "dev", checkout: folder.path, state: folder.path, passphrase: "lab", environment });
  const input = "v2.kT5wX2Rz8Yb6NfGh29xQ7Lm4PqV3d7Hs1Jc9X";
  await stack.runOrThrow(["config", "set", "--secret", "rootSecret"], { input });
  await up();
});
after(() => {
  api.server.close();
  folder.remove();
});

test("a run changes one group and leaves the rest pending, also in another order than the state's", async () => {
  write("shop/wsgi.py", "application = None\n");
  appServers.blog.environment.VERSION = "2";
  appServers.blog.perDatacenter = perDatacenter;
  // Unhealthy servers come first, which reverses the order of each role.
  const variables = { HA_CLUSTER_UNWELL: "dev-lb-dc1,dev-db-dc1,dev-shop-dc1-1" };
  const shop = ["shop-dc1-1", "shop-dc2-1"];
  const { steps, servers } = await up(listTargetOptions(shop, await stack.deployed()), variables);
  assert.deepEqual(servers, shop);
  assert.ok(steps.indexOf("shop-dc1-1-config") < steps.indexOf("shop-dc2-1-release"), steps.join());
  assert.equal((await stack.deployed()).rollout.isComplete, true);
});

test("adding a server to a group contacts no other group, and installs its packages before its turn", async () => {
  const { steps, servers } = await up();
  assert.deepEqual(servers, ["blog-dc1-1", "blog-dc2-1", "lb-dc1", "lb-dc2"]);
  assert.deepEqual(
    steps.filter((step) => step.endsWith("-packages")),
    ["blog-dc2-1-packages"],
  );
});
