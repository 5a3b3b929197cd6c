import assert from "node:assert/strict";
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { PACKAGE_ROOT } from "../../../clients/project.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";

/** A user's program, which ends in the way that ENDING names. */
const PROGRAM = `const pulumi = require("@pulumi/pulumi");
const { getStore } = require("@pulumi/pulumi/runtime/state");
const { writeFileSync } = require("node:fs");
const { prepareStackTrace } = Error;
const { createCluster } = require(${JSON.stringify(join(PACKAGE_ROOT, "api.ts"))});
require("node:assert").equal(Error.prepareStackTrace, prepareStackTrace);
const never = new Promise(() => undefined);
const { ENDING } = process.env;
const afterDelete = [new pulumi.ResourceHook("note", ({ name }) => writeFileSync("deleted", name))];
module.exports = async () => {
  if (ENDING === "main") await never;
  // The SDK itself reports an exit while it has work pending, such as registering the hook.
  if (ENDING === "exit") await (setInterval(() => getStore().leakCandidates.size || process.exit(0), 10) && never);
  if (ENDING === "caught") return createCluster({ config: {} }).catch(() => undefined);
  if (ENDING === "invalid") return createCluster({ config: {} });
  if (ENDING === "removed") return;
  if (ENDING === "logged") await pulumi.log.error("an error that does not stop the program");
  new pulumi.ComponentResource("test:index:Server", "server", {}, { dependsOn: ENDING ? never : [], hooks: { afterDelete } });
};
`;

const folder = temporaryFolder();
let stack: Stack;

/** Gives the project its own copy of the SDK, which starts the program, while ha-cluster uses the checkout's. */
function installSecondSdk(): void {
  const [from, to] = [join(PACKAGE_ROOT, "node_modules"), join(folder.path, "node_modules")];
  mkdirSync(to);
  for (const name of readdirSync(from).filter((each) => each !== "@pulumi"))
    symlinkSync(join(from, name), join(to, name));
  cpSync(join(from, "@pulumi/pulumi"), join(to, "@pulumi/pulumi"), { recursive: true });
}

before(async () => {
  const checkout = folder.path;
  installSecondSdk();
  writeFileSync(join(checkout, "Pulumi.yaml"), "name: own\nruntime: { name: nodejs, options: { typescript: false } }");
  writeFileSync(join(checkout, "index.js"), PROGRAM);
  stack = await Stack.open({ name: "ending", checkout, state: checkout, passphrase: "of this test" });
  await stack.up();
});
after(() => folder.remove());

const up = (ending: string) =>
  stack.pulumi(["up", "--yes", "--skip-preview", "--stack", "ending"], { env: { ...stack.env, ENDING: ending } });

for (const [ending, description, message] of [
  ["dependency", "a dependency never resolves", /was waiting for its dependencies to resolve/],
  ["logged", "a dependency never resolves after a logged error", /a resource is still waiting for its inputs/],
  ["main", "its main function never returns", /its main function has not returned/],
  ["exit", "it calls process.exit(0)", /its main function has not returned/],
  ["caught", "it catches the cluster's error", /the cluster has not been declared/],
  ["invalid", "the cluster is invalid, with no other error", /^(?![^]*The program ended)[^]*rootSecret/],
] as const)
  test(`a program fails and deletes nothing if ${description}`, async () => {
    const { code, stdout } = await up(ending);
    assert.notEqual(code, 0);
    assert.match(stdout, message);
    assert.match(await stack.runOrThrow(["stack", "export", "--stack", "ending"]), /test:index:Server::server/);
  });

test("a program that finishes deletes what it no longer declares, and runs its delete hooks", async () => {
  const { code, stdout } = await up("removed");
  assert.equal(code, 0, stdout);
  assert.equal(readFileSync(join(folder.path, "deleted"), "utf8"), "server");
});
