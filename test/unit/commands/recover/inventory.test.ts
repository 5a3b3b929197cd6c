import assert from "node:assert/strict";
import { test } from "node:test";
import { CloudSession, resolveCloudAccess } from "../../../../clients/openstack/session.ts";
import { readInventory } from "../../../../commands/recover/inventory.ts";
import { FakeCloud } from "./fakeCloud.ts";

test("lists the project's routers and floating IPs, and leaves them out if the cloud refuses", async (t) => {
  const cloud = await FakeCloud.start();
  t.after(() => cloud.stop());
  const session = await CloudSession.open(resolveCloudAccess({}, cloud.environment));
  const routed = {
    routers: [{ id: "router", name: "dev-front" }],
    floatingIps: [{ id: "ip", description: "dev www", floating_ip_address: "203.0.113.10" }],
  };
  const read = async () => {
    const { routers, floatingIps } = await readInventory(session);
    return { routers, floatingIps };
  };
  assert.deepEqual(await read(), { routers: undefined, floatingIps: undefined });
  Object.assign(cloud.inventory, routed);
  assert.deepEqual(await read(), routed);
});
