import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, test } from "node:test";
import { INCOMPLETE_RECOVERY_MARKER } from "../../../../core/plan/serverMetadata.ts";
import { assertStateMatchesCloud } from "../../../../commands/recover/decide.ts";
import { importCloudResourcesIntoState } from "../../../../commands/recover/run.ts";
import { addImportedResourcesToState } from "../../../../commands/recover/state.ts";
import { simulateInterruptedRun, emptyInventory, urnOf } from "./interruptedRun.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";
import type { StateResource } from "../../../../core/state/resources.ts";

const INSTANCE = "openstack:compute/instance:Instance";

test("rejects a cloud that has none of the state's resources, but accepts one that lost most of them", () => {
  const { deployment, cloud } = simulateInterruptedRun(2, () => "done");
  const resources = deployment.resources!;
  assertStateMatchesCloud(deployment, { ...emptyInventory(), groups: cloud.groups });
  assert.throws(
    () => assertStateMatchesCloud(deployment, emptyInventory()),
    /^Error: Nothing was changed: none of the 10 resources .*Check OS_CLOUD/,
  );
  // An almost finished `pulumi destroy` leaves states like these.
  assertStateMatchesCloud({ resources: resources.slice(0, 5) }, emptyInventory());
  const pending = resources.slice(5).map((resource) => ({ type: "deleting", resource }));
  assertStateMatchesCloud({ resources, pending_operations: pending }, emptyInventory());
  assert.throws(() => assertStateMatchesCloud({ resources, pending_operations: pending.slice(1) }, emptyInventory()));
});

test("an imported server counts as pending, not failed, until it is refreshed, and is then recognized as adopted", () => {
  const { deployment, cloud } = simulateInterruptedRun(1, (name) => (name === "app-1" ? "made" : "done"));
  const { deployment: after } = importCloudResourcesIntoState(deployment, cloud);
  const server = after.resources!.find(({ type }) => type === INSTANCE)!;
  assert.deepEqual(server.initErrors, [INCOMPLETE_RECOVERY_MARKER]);
  assert.deepEqual(parseDeployedState(after.resources!).pendingCreates, ["app-1"]);
  delete server.initErrors;
  assert.deepEqual(parseDeployedState(after.resources!).pendingCreates, []);

  const name = "ha-cluster:index:AppServer$ha-cluster:openstack:Machine$";
  const urn = server.urn.replace("openstack:compute", `${name}openstack:compute`);
  const standing = (more: Partial<StateResource>): unknown => {
    const [found] = parseDeployedState([{ ...server, urn, ...more }]).servers;
    return [found!.failed, found!.adopted];
  };
  assert.deepEqual(standing({ initErrors: [INCOMPLETE_RECOVERY_MARKER] }), [undefined, undefined]);
  assert.deepEqual(standing({ outputs: { allMetadata: { "ha-cluster-adopted": "yes" } } }), [undefined, true]);
});

describe("an imported resource's outputs before the first refresh", () => {
  const userData = {
    "4dabf18193072939515e22adb298388d": "1b47061264138c4ac30d75fd1eb44270",
    plaintext: '"#cloud-config"',
  };
  const inputs = { __defaults: [], name: "dev-app-1", networks: [{ __defaults: [], port: "p" }], userData };
  const server: StateResource = { urn: urnOf(INSTANCE, "app-1"), type: INSTANCE, inputs };

  test("are copied from its inputs, with the user data as a secret SHA-1 hash as the provider stores it", () => {
    const [made] = addImportedResourcesToState({ resources: [] }, [{ resource: server, id: "s" }]).resources!;
    assert.deepEqual(made!.inputs, inputs);
    const { userData: hash, ...outputs } = made!.outputs!;
    assert.deepEqual(outputs, { name: "dev-app-1", networks: [{ port: "p" }], id: "s" });
    const sha1 = createHash("sha1").update("#cloud-config").digest("hex");
    assert.deepEqual(hash, { ...userData, plaintext: JSON.stringify(sha1) });
  });

  test("keep their previous values, except for the ID", () => {
    const before = { ...server, id: "old", outputs: { name: "dev-app-1", created: "then", id: "old" } };
    const [made] = addImportedResourcesToState({ resources: [before] }, [
      { resource: before, id: "s", obsoleteId: "old" },
    ]).resources!;
    assert.deepEqual(made!.outputs, { name: "dev-app-1", created: "then", id: "s" });
  });
});
