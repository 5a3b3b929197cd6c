import { describe } from "node:test";
import { dualStack, fullFeaturedStack } from "../../../../support/specs.ts";
import { findLoadBalancer, testPlanMutation, removeFirst, findVrrpInstance, findTrackFile } from "../planMutations.ts";

const V6 = "2001:db8:45:67bb::1";

describe("VIPs in the allowed address pairs", () => {
  testPlanMutation(
    "detects a VIP without an address pair",
    dualStack(),
    (plan) => removeFirst(findLoadBalancer(plan, "lb-dc2").externalPairs, (pair) => pair === V6),
    "vips.www.ipv6",
    /^lb-dc2: 2001:db8:45:67bb::1 is not an allowed address pair of the external port/,
  );
  testPlanMutation(
    "reports an address pair that is missing on all load balancers only once",
    dualStack(),
    (plan) => plan.loadBalancers.forEach((node) => removeFirst(node.externalPairs, (pair) => pair === V6)),
    "vips.www.ipv6",
    /^lb-dc1, lb-dc2, lb-dc3: /,
  );
  testPlanMutation(
    "detects an address pair that is not a VIP",
    dualStack(),
    (plan) => findLoadBalancer(plan, "lb-dc1").externalPairs.push("203.0.113.109"),
    "(allowed address pairs)",
    /203\.0\.113\.109, which is not a VIP/,
  );
  testPlanMutation(
    "detects a duplicate address pair",
    dualStack(),
    (plan) => findLoadBalancer(plan, "lb-dc1").externalPairs.push("203.0.113.100"),
    "(allowed address pairs)",
    /is listed twice/,
  );
  testPlanMutation(
    "detects a missing address pair for the internal VIP",
    dualStack(),
    (plan) => removeFirst(findLoadBalancer(plan, "lb-dc1").internalPairs, (pair) => pair === "198.51.100.1"),
    "internal.vip",
    /internal port/,
  );
  testPlanMutation(
    "detects a missing address pair for the gateway's forwarded traffic",
    dualStack(),
    (plan) => removeFirst(findLoadBalancer(plan, "lb-dc1").internalPairs, (pair) => pair === "128.0.0.0/2"),
    "internal.cidr",
    /128\.0\.0\.0\/2/,
  );
});

describe("the plan's list of VIPs", () => {
  testPlanMutation(
    "detects VIPs that differ from the stack file",
    dualStack(),
    (plan) => delete plan.vips[0]!.ipv6,
    "vips",
    /differs from the stack file/,
  );
});

describe("VIPs in keepalived", () => {
  testPlanMutation(
    "detects a VIP that is in no VRRP instance",
    fullFeaturedStack(),
    (plan) =>
      removeFirst(
        findVrrpInstance(plan, "lb-ams", "EXTERN").excludedAddresses,
        ({ address }) => address === "203.0.113.102",
      ),
    "vips.legacy.ipv4",
    /lb-ams: 203\.0\.113\.102 is not in any VRRP instance/,
  );
  testPlanMutation(
    "detects a missing VRRP instance",
    dualStack(),
    (plan) => removeFirst(findLoadBalancer(plan, "lb-dc3").syncGroup.instances, ({ name }) => name === "EXTERN6"),
    "vips.www.ipv6",
    /not in any VRRP instance \(it belongs in EXTERN6\)/,
  );
  testPlanMutation(
    "detects a virtual address that is not a VIP",
    dualStack(),
    (plan) =>
      findVrrpInstance(plan, "lb-dc1", "EXTERN").excludedAddresses.push({
        address: "203.0.113.109",
        prefixLength: 32,
        interface: "eth0",
      }),
    "(keepalived)",
    /203\.0\.113\.109, which is not a VIP/,
  );
  testPlanMutation(
    "detects a duplicate virtual address",
    fullFeaturedStack(),
    (plan) => {
      const { excludedAddresses } = findVrrpInstance(plan, "lb-ams", "EXTERN");
      excludedAddresses.push(excludedAddresses[0]!);
    },
    "(keepalived)",
    /203\.0\.113\.101 is a virtual address twice/,
  );
  testPlanMutation(
    "detects a VIP in the wrong VRRP instance",
    fullFeaturedStack(),
    (plan) => {
      const moved = findVrrpInstance(plan, "lb-ams", "EXTERN6").excludedAddresses.pop()!;
      findVrrpInstance(plan, "lb-ams", "EXTERN").excludedAddresses.push(moved);
    },
    "vips.api.ipv6",
    /in the VRRP instance EXTERN, but belongs in EXTERN6/,
  );
  testPlanMutation(
    "detects a VIP with the wrong prefix length",
    dualStack(),
    (plan) => (findVrrpInstance(plan, "lb-dc1", "EXTERN").virtualAddress.prefixLength = 24),
    "vips.www.ipv4",
    /set as \/24 on eth0, but should be \/32 on eth0/,
  );
  testPlanMutation(
    "detects a VIP on the wrong interface",
    dualStack(),
    (plan) => (findVrrpInstance(plan, "lb-dc1", "EXTERN6").virtualAddress.interface = "eth1"),
    "vips.www.ipv6",
    /on eth1, but should be \/128 on eth0/,
  );
});

describe("VRRP between the load balancers", () => {
  testPlanMutation(
    "detects a source address that is not the server's own",
    dualStack(),
    (plan) => (findVrrpInstance(plan, "lb-dc1", "EXTERN").sourceIp = "203.0.113.100"),
    "(keepalived)",
    /EXTERN sends from 203\.0\.113\.100, but the server's own address is 203\.0\.113\.11/,
  );
  testPlanMutation(
    "detects a multicast instance in a unicast cluster",
    dualStack(),
    (plan) => (findVrrpInstance(plan, "lb-dc1", "INTERN").transport = "multicast"),
    "(keepalived)",
    /INTERN sends by multicast, and not by unicast/,
  );
  testPlanMutation(
    "detects a missing unicast peer",
    dualStack(),
    (plan) => findVrrpInstance(plan, "lb-dc1", "EXTERN6").peers.pop(),
    "(keepalived)",
    /lb-dc1: EXTERN6 lacks the unicast peers 2001:db8:45:d::1/,
  );
  testPlanMutation(
    "detects a unicast peer that is not a load balancer",
    dualStack(),
    (plan) => findVrrpInstance(plan, "lb-dc1", "INTERN").peers.push("198.51.100.31"),
    "(keepalived)",
    /not other load balancers: 198\.51\.100\.31/,
  );
  testPlanMutation(
    "detects a load balancer that lists itself as a peer",
    dualStack(),
    (plan) => findVrrpInstance(plan, "lb-dc1", "INTERN").peers.push("198.51.100.11"),
    "(keepalived)",
    /not other load balancers: 198\.51\.100\.11/,
  );
  testPlanMutation(
    "detects a VRRP instance on the wrong interface",
    dualStack(),
    (plan) => (findVrrpInstance(plan, "lb-dc1", "INTERN").interface = "eth0"),
    "(keepalived)",
    /INTERN runs on the interface eth0/,
  );
  testPlanMutation(
    "detects two VRRP instances with the same name",
    fullFeaturedStack(),
    (plan) => {
      const extern = findVrrpInstance(plan, "lb-ams", "EXTERN");
      const moved = extern.excludedAddresses.pop()!;
      findLoadBalancer(plan, "lb-ams").syncGroup.instances.push({
        ...extern,
        virtualAddress: moved,
        excludedAddresses: [],
      });
    },
    "(keepalived)",
    /EXTERN has a different virtual_ipaddress on some load balancers/,
  );
  testPlanMutation(
    "detects a router id that differs between load balancers",
    dualStack(),
    (plan) => (findVrrpInstance(plan, "lb-dc2", "EXTERN6").routerId = 51),
    "(keepalived)",
    /EXTERN6 has a different virtual_router_id on some load balancers: 52 on lb-dc3, lb-dc1; 51 on lb-dc2/,
  );
  testPlanMutation(
    "detects a router id that two instances share",
    dualStack(),
    (plan) => plan.loadBalancers.forEach(({ id }) => (findVrrpInstance(plan, id, "EXTERN6").routerId = 51)),
    "vrrp.routerIds",
    /EXTERN and EXTERN6 share the virtual_router_id 51/,
  );
  testPlanMutation(
    "detects an advert interval that differs between load balancers",
    dualStack(),
    (plan) => (findVrrpInstance(plan, "lb-dc2", "EXTERN").advertInterval = 2),
    "(keepalived)",
    /a different advert interval/,
  );
  testPlanMutation(
    "detects a virtual_ipaddress that differs between load balancers",
    fullFeaturedStack(),
    (plan) => swapPrimary(plan, "lb-ams"),
    "(keepalived)",
    /a different virtual_ipaddress on some load balancers/,
  );
  testPlanMutation(
    "detects a virtual_ipaddress that is not the primary VIP",
    fullFeaturedStack(),
    (plan) => plan.loadBalancers.forEach(({ id }) => swapPrimary(plan, id)),
    "vips.www.primary",
    /EXTERN advertises 203\.0\.113\.101, but the primary VIP is 203\.0\.113\.100/,
  );
  testPlanMutation(
    "detects a sub-second advert interval with VRRPv2",
    dualStack(),
    (plan) =>
      plan.loadBalancers.forEach(({ id }) => Object.assign(findVrrpInstance(plan, id, "EXTERN"), { version: 2 })),
    "(keepalived)",
    /VRRPv2, which cannot advertise every 0\.3 s/,
  );
  testPlanMutation(
    "detects IPv6 with VRRPv2",
    fullFeaturedStack(),
    (plan) =>
      plan.loadBalancers.forEach(({ id }) =>
        Object.assign(findVrrpInstance(plan, id, "EXTERN6"), { version: 2, authentication: true }),
      ),
    "(keepalived)",
    /VRRPv2, which does not support IPv6/,
  );
  testPlanMutation(
    "detects VRRPv3 with a password",
    fullFeaturedStack(),
    (plan) => (findVrrpInstance(plan, "lb-ams", "EXTERN6").authentication = true),
    "(keepalived)",
    /VRRPv3 with a password/,
  );
  testPlanMutation(
    "detects VRRPv2 without a password",
    fullFeaturedStack(),
    (plan) => (findVrrpInstance(plan, "lb-ams", "EXTERN").authentication = false),
    "(keepalived)",
    /VRRPv2 without a password/,
  );
});

describe("VRRP priorities", () => {
  testPlanMutation(
    "detects an instance whose priority differs from the base priority",
    dualStack(),
    (plan) => (findVrrpInstance(plan, "lb-dc1", "EXTERN6").priority = 109),
    "(keepalived)",
    /lb-dc1: the base priority is 128, but these instances differ: EXTERN6 109/,
  );
  testPlanMutation(
    "detects two load balancers with the same priority",
    dualStack(),
    (plan) => {
      const node = findLoadBalancer(plan, "lb-dc1");
      node.basePriority = 114;
      for (const each of node.syncGroup.instances) each.priority = 114;
    },
    "(keepalived)",
    /lb-dc2, lb-dc1 have the same priority 114/,
  );
  testPlanMutation(
    "detects weights that let a backup preempt a healthy master",
    dualStack(),
    (plan) => (findTrackFile(plan, "lb-dc1", "master").weight = 10),
    "(keepalived)",
    /a master with priority 100 \+ 10 loses the VIPs/,
  );
  testPlanMutation(
    "detects weights that let a failing master keep the VIPs",
    dualStack(),
    (plan) => (findTrackFile(plan, "lb-dc1", "degraded").weight = -40),
    "(keepalived)",
    /keeps the VIPs although its check degraded fails/,
  );
  testPlanMutation(
    "detects priorities outside keepalived's range",
    dualStack(),
    (plan) =>
      plan.loadBalancers.forEach((node) => {
        node.basePriority += 110;
        for (const each of node.syncGroup.instances) each.priority = node.basePriority;
      }),
    "(keepalived)",
    /priorities range from 210 to 288/,
  );
});

function swapPrimary(plan: Parameters<typeof findVrrpInstance>[0], id: string): void {
  const extern = findVrrpInstance(plan, id, "EXTERN");
  const [first, ...others] = extern.excludedAddresses;
  extern.excludedAddresses = [extern.virtualAddress, ...others];
  extern.virtualAddress = first!;
}
