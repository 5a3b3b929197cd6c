import assert from "node:assert/strict";
import { test } from "node:test";
import { RESOURCE_MATCHERS, type ResourceInputs } from "../../../../commands/recover/match.ts";
import { emptyInventory } from "./interruptedRun.ts";

test("the parts of a front network are told apart from similar resources", () => {
  const ids = ["other", "own"];
  const cloud = {
    ...emptyInventory(),
    routers: ids.map((id) => ({ id, name: "router", description: id })),
    floatingIps: ids.map((id) => ({ id, description: id, floating_ip_address: "" })),
    subnets: ids.map((id) => ({ id, name: id, network_id: "front", cidr: "2001:db8:48::/64" })),
    ports: ids.map((id) => ({
      id,
      name: "",
      network_id: "front",
      device_id: "router",
      fixed_ips: [{ ip_address: "", subnet_id: id }],
    })),
  };
  const resources: Record<string, ResourceInputs> = {
    "router:Router": { name: "router", description: "own" },
    "floatingIp:FloatingIp": { description: "own" },
    "subnet:Subnet": { name: "own", networkId: "front" },
    "routerInterface:RouterInterface": { routerId: "router", subnetId: "own" },
  };
  for (const [type, inputs] of Object.entries(resources))
    assert.deepEqual(RESOURCE_MATCHERS[`openstack:networking/${type}`]!.find(inputs, cloud), ["own"], type);
  const { find } = RESOURCE_MATCHERS["openstack:networking/routerInterface:RouterInterface"]!;
  assert.deepEqual(find({ routerId: "router", portId: "own" }, cloud), ["own"]);
});
