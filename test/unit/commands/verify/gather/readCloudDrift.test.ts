import assert from "node:assert/strict";
import { test } from "node:test";
import type { Stack } from "../../../../../clients/pulumi/stack.ts";
import { readCloudDrift } from "../../../../../commands/verify/gather/readCloudDrift.ts";

test("rules of the stack's own groups are looked up in Neutron's list, and other rules are refreshed", async () => {
  const targets: string[] = [];
  const pulumi = (args: string[]) => {
    targets.push(...args.filter((each) => each.startsWith("--target=")));
    return Promise.resolve({ code: 0, stdout: "{}", stderr: "" });
  };
  const type = "openstack:networking/secGroupRule:SecGroupRule";
  const rule = (id: string, securityGroupId: string) => ({ type, id, urn: id, outputs: { securityGroupId } });
  const group = { type: "openstack:networking/secGroup:SecGroup", id: "own", urn: "own" };
  const resources = [group, rule("kept", "own"), rule("deleted", "own"), rule("outside", "other")];
  const stack = { options: { name: "test" }, pulumi } as unknown as Stack;
  const steps = await readCloudDrift(stack, resources, Promise.resolve([{ id: "kept" }]));
  assert.deepEqual(steps, [{ op: "delete", urn: "deleted" }]);
  assert.deepEqual(targets, ["--target=own", "--target=outside"]);
});
