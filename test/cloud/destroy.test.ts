import "../../dev/harness/isolateEnvironment.ts";
import assert from "node:assert/strict";
import { test } from "node:test";
import { readInventory } from "../../commands/recover/inventory.ts";
import { readStateResources } from "./harness/deployedResources.ts";
import { routedProject } from "./harness/memberProject.ts";

test("`destroy` leaves nothing of the routed cluster in the state or in the cloud", async (t) => {
  const { stack, session } = await routedProject.open();
  t.after(() => routedProject.close());
  assert.match(await stack.destroy(), /compute:Instance \S+ deleted/);
  assert.deepEqual([...(await readStateResources(stack)).keys()], []);
  assert.doesNotMatch(JSON.stringify(await readInventory(session)), new RegExp(`"${routedProject.name}-`));
  const { floatingips } = await session.read<{ floatingips: object[] }>("network", "v2.0/floatingips");
  assert.deepEqual(floatingips, []);
});
