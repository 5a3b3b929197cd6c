import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_TYPE, HA_CLUSTER_TYPE, PORT_TYPE, type StateResource } from "../../../../core/state/resources.ts";
import { StateIndex } from "../../../../core/state/StateIndex.ts";

function resource(types: string[], name: string, fields: Partial<StateResource> = {}): StateResource {
  return { urn: `urn:pulumi:dev::shop::${types.join("$")}::${name}`, type: types.at(-1)!, parent: "a URN", ...fields };
}

test("leaves out the user's resources, providers and exports", () => {
  const provider = (name: string) => resource(["pulumi:providers:openstack"], name, { inputs: { cloud: name } });
  const state = new StateIndex([
    resource(["pulumi:pulumi:Stack"], "shop-dev", { parent: undefined, outputs: { servers: ["own"], urls: ["own"] } }),
    provider("other"),
    provider("acme"),
    resource([PORT_TYPE], "bastion-external", { provider: `${provider("other").urn}::id` }),
    resource([HA_CLUSTER_TYPE], "shop", { outputs: { servers: {} } }),
    resource([HA_CLUSTER_TYPE, PORT_TYPE], "child-external"),
    resource([HA_CLUSTER_TYPE, CLUSTER_TYPE, PORT_TYPE], "lb-dc1-external", {
      provider: `${provider("acme").urn}::id`,
    }),
  ]);
  assert.deepEqual(Object.keys(state.byServer(PORT_TYPE, "external")), ["lb-dc1"]);
  assert.deepEqual(state.providerConfig, { cloud: "acme" });
  assert.deepEqual(state.outputs, { servers: {} });
});
