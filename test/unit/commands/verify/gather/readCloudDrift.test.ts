import assert from "node:assert/strict";
import { test } from "node:test";
import type { Stack } from "../../../../../clients/pulumi/stack.ts";
import type { CloudInventory } from "../../../../../commands/recover/inventory.ts";
import { readCloudDrift } from "../../../../../commands/verify/gather/readCloudDrift.ts";
import type { StateResource } from "../../../../../core/state/resources.ts";

async function listRefreshed(resources: StateResource[], lists?: Record<string, object[]>) {
  const refreshed: string[] = [];
  const pulumi = (args: string[]) => {
    refreshed.push(...args.flatMap((each) => /^--target=(.*)/.exec(each)?.[1] ?? []));
    return Promise.resolve({ code: 0, stdout: "{}", stderr: "" });
  };
  const stack = { options: { name: "test" }, pulumi } as unknown as Stack;
  const inventory = lists && ({ groups: [], rules: [], ports: [], servers: [], ...lists } as unknown as CloudInventory);
  await readCloudDrift(stack, resources, inventory);
  return refreshed;
}

test("a resource is refreshed unless the cloud lists it", async () => {
  const rule = (id: string) => ({ type: "openstack:networking/secGroupRule:SecGroupRule", id, urn: id });
  const resources = [rule("kept"), rule("deleted"), { type: "openstack:dns/zone:Zone", id: "zone", urn: "zone" }];
  assert.deepEqual(await listRefreshed(resources, { rules: [{ id: "kept" }] }), ["deleted", "zone"]);
  assert.deepEqual(await listRefreshed(resources), ["kept", "deleted", "zone"]);
});

const MAC = "fa:16:3e:00:00:01";

const CASES = [
  {
    type: "openstack:networking/port:Port",
    list: "ports",
    outputs: {
      ...{ adminStateUp: true, macAddress: MAC, qosPolicyId: "", allFixedIps: ["192.0.2.1"] },
      ...{ allSecurityGroupIds: ["a", "b"], allowedAddressPairs: [{ ipAddress: "192.0.2.9", macAddress: "" }] },
    },
    listed: {
      ...{ admin_state_up: true, mac_address: MAC, qos_policy_id: null, fixed_ips: [{ ip_address: "192.0.2.1" }] },
      ...{ security_groups: ["b", "a"], allowed_address_pairs: [{ ip_address: "192.0.2.9", mac_address: MAC }] },
    },
    changes: [
      { id: "other" },
      { admin_state_up: false },
      { fixed_ips: [{ ip_address: "192.0.2.2" }] },
      { security_groups: ["a"] },
      { allowed_address_pairs: [] },
      { allowed_address_pairs: [{ ip_address: "192.0.2.9", mac_address: "fa:16:3e:00:00:02" }] },
    ],
  },
  {
    type: "openstack:compute/instance:Instance",
    list: "servers",
    outputs: { powerState: "active", flavorId: "2", imageId: "i", allMetadata: { a: "b" }, networks: [{ mac: MAC }] },
    listed: {
      ...{ status: "ACTIVE", flavor: { id: "2" }, image: { id: "i" }, metadata: { a: "b" } },
      addresses: { external: [{ "OS-EXT-IPS-MAC:mac_addr": MAC }, { "OS-EXT-IPS-MAC:mac_addr": MAC }] },
    },
    changes: [
      { status: "SHUTOFF" },
      { flavor: { id: "3" } },
      { image: { id: "j" } },
      { metadata: {} },
      { addresses: {} },
    ],
  },
];

for (const { type, list, outputs, listed, changes } of CASES)
  test(`${type} is refreshed only if the cloud lists it differently, or if it has an unusual input`, async () => {
    const isRefreshed = async (change: object, inputs = {}) =>
      (
        await listRefreshed([{ type, id: "id", urn: "urn", inputs, outputs }], {
          [list]: [{ id: "id", ...listed, ...change }],
        })
      ).length > 0;
    assert.equal(await isRefreshed({}, { __defaults: [], name: "" }), false);
    assert.ok(await isRefreshed({}, { tags: ["web"] }));
    for (const change of changes) assert.ok(await isRefreshed(change), JSON.stringify(change));
  });
