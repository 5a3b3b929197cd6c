import assert from "node:assert/strict";
import { after, before, test, describe } from "node:test";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { assertOnlyReplaced, snapshotServers, withForcedReplacement } from "../harness/deployedResources.ts";
import { assertUpChangesNothing, ensureDeployed } from "../harness/ensureDeployed.ts";
import { createFlavor, removeFlavor } from "../harness/flavors.ts";
import { runCli, runCliOrFail, stackFile } from "../harness/support.ts";

const RETIRED = "ha-cluster-test-retired";
const APP_SERVER = "test-app-dc2-1";
const REPLACE_APP_SERVER = ["--replace", "**:Instance::app-dc2-1"];
const FLAVOR_NOT_FOUND = /appServers\.app\.flavor\n\s+flavor ha-cluster-test-retired was not found/;

const flavor = { dc1: "m1.small", dc2: RETIRED, dc3: "m1.small" };
const onRetiredFlavor = () =>
  stackFile().set("loadBalancers", { flavor }).set("database.flavor", flavor).set("appServers.app.flavor", flavor);

describe("the provider deletes the flavor of the servers in dc2", () => {
  const folder = temporaryFolder();
  let stack: Stack;
  let servers: Map<string, string>;

  before(async () => {
    await createFlavor(RETIRED, 2048);
    stack = await ensureDeployed(onRetiredFlavor(), folder.path);
    servers = await snapshotServers();
    await removeFlavor(RETIRED);
  });
  after(async () => {
    folder.remove();
    await removeFlavor(RETIRED).catch(() => undefined);
  });

  test("`verify --repair` and `up --refresh` keep every server", async () => {
    await runCliOrFail("verify", stack, "--repair");
    assert.match(await stack.up(["--refresh"]), /database\.flavor\n.*was not found[^]*cannot be recreated/);
    assert.deepEqual(await snapshotServers(), servers);
    await assertUpChangesNothing(stack);
  });

  test("`replace` and `up --replace` name the key to change, and delete nothing", async () => {
    const { code, stdout, stderr } = await runCli("replace", stack, APP_SERVER, "--yes");
    assert.equal(code, 1);
    assert.match(stdout + stderr, /If the server is broken, set the flavor for dc2 only/);
    await assert.rejects(stack.up(REPLACE_APP_SERVER), FLAVOR_NOT_FOUND);
    assert.deepEqual(await snapshotServers(), servers);
  });

  test("with a successor of the same name, `refresh` and `up` keep every server, and `up --replace` works", async () => {
    await createFlavor(RETIRED, 2048);
    await stack.runOrThrow(["refresh", "--yes", "--skip-preview", "--config-file", stack.options.configFile!]);
    await stack.up(["--expect-no-changes"]);
    await runCliOrFail("verify", stack, "--repair");
    assert.deepEqual(await snapshotServers(), servers);
    await stack.up(["--refresh", ...REPLACE_APP_SERVER]);
    await assertOnlyReplaced(APP_SERVER, servers);
  });

  test("`up` without a preview stops at a replacement that only the provider plans", async () => {
    servers = await snapshotServers();
    await withForcedReplacement(stack, "db-dc2", () =>
      assert.rejects(stack.up(), /Pulumi would replace the server db-dc2/),
    );
    assert.deepEqual(await snapshotServers(), servers);
  });
});
