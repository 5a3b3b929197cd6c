import assert from "node:assert/strict";
import type { Spec } from "../../../core/config/spec.ts";
import { ipRangeContains } from "../../../core/tiers/balancer/plan/addressPairs.ts";
import { ALL_UNICAST_RANGES, type Plan, type PlannedLoadBalancer } from "../../../core/plan/plan.ts";
import { listServedIpv4Vips } from "../../../core/tiers/balancer/plan/servedVips.ts";
import type { VrrpInstance } from "../../../core/tiers/balancer/plan/vrrp.ts";
import { assertSameItems } from "./assertSameItems.ts";

/** Asserts that every load balancer can hold every VIP, and that all of them elect the same master. */
export function assertVrrp(spec: Spec, { loadBalancers, source }: Plan): void {
  for (const node of loadBalancers) {
    assertAddressPairs(spec, node);
    assertVirtualAddresses(spec, node);
    assertPriorities(node, loadBalancers);
    for (const instance of node.syncGroup.instances) assertInstance(spec, instance, node, loadBalancers);
    // A load balancer discards an advert that differs from its own, and becomes a second master.
    assertSameItems(describeAdverts(node), describeAdverts(loadBalancers[0]!), `the adverts of ${node.id}`);
    // Existing hosts may use an ID once on each network.
    const ids = node.syncGroup.instances
      .filter(({ name }) => source !== "existing" || name !== "INTERN")
      .map(({ routerId }) => routerId);
    assert.equal(new Set(ids).size, ids.length, "two instances share a router ID");
  }
}

function describeAdverts({ syncGroup }: PlannedLoadBalancer): string[] {
  return syncGroup.instances.map(({ routerId, version, advertInterval, virtualAddress, additionalAddresses }) =>
    JSON.stringify({ routerId, version, advertInterval, virtualAddress, additionalAddresses }),
  );
}

/** The hypervisor drops packets from any other source than a port's allowed address pairs. */
function assertAddressPairs(spec: Spec, { externalPairs, internalPairs }: PlannedLoadBalancer): void {
  const ranges = externalPairs.filter((pair) => spec.external.vipRanges.includes(pair));
  const needed = spec.vips
    .flatMap(({ ipv4, ipv6 }) => [ipv4 ?? [], ipv6 ?? []].flat())
    .map((address) => ranges.find((range) => ipRangeContains(range, address)) ?? address);
  assertSameItems(externalPairs, new Set(needed), "external address pairs");
  const forwarded = spec.internal.gateway === undefined ? ALL_UNICAST_RANGES : listServedIpv4Vips(spec);
  assertSameItems(internalPairs, [spec.internal.vip, ...forwarded], "internal address pairs");
}

function assertVirtualAddresses({ vips, internal }: Spec, node: PlannedLoadBalancer): void {
  const actual = node.syncGroup.instances.flatMap(({ name, virtualAddress, additionalAddresses, excludedAddresses }) =>
    // keepalived 2.0 needs a link-local address first, which is not a VIP.
    [...(virtualAddress.address.startsWith("fe80:") ? [] : [virtualAddress]), ...additionalAddresses]
      .concat(excludedAddresses)
      .map((each) => `${name} ${each.address}/${each.prefixLength} dev ${each.interface}`),
  );
  const expected = [
    ...vips.flatMap(({ ipv4 }) => (ipv4 ? `EXTERN ${ipv4}/32 dev ${node.externalInterface}` : [])),
    ...vips.flatMap(({ ipv6 }) => (ipv6 ? `EXTERN6 ${ipv6}/128 dev ${node.externalInterface}` : [])),
    `INTERN ${internal.vip}/32 dev ${node.internalInterface}`,
  ];
  assertSameItems(actual, expected, `the virtual addresses of ${node.id}`);
}

function assertInstance(
  { vrrp, vips }: Spec,
  instance: VrrpInstance,
  node: PlannedLoadBalancer,
  balancers: PlannedLoadBalancer[],
): void {
  const { name, version, advertInterval } = instance;
  const addressOf = ({ external, internal }: PlannedLoadBalancer): string =>
    ({ EXTERN: external.ipv4, EXTERN6: external.ipv6!, INTERN: internal })[name];
  assertSameItems(instance.peers, balancers.filter(({ id }) => id !== node.id).map(addressOf), `the peers of ${name}`);
  assert.partialDeepStrictEqual(instance, {
    sourceIp: addressOf(node),
    interface: name === "INTERN" ? node.internalInterface : node.externalInterface,
    transport: name === "EXTERN6" ? "unicast" : vrrp.transport,
    priority: node.basePriority,
    authentication: version === 2 && vrrp.authentication,
    ...(name === "EXTERN" && { virtualAddress: { address: vips.find(({ primary }) => primary)!.ipv4 } }),
  });
  // VRRPv2 has whole seconds and no IPv6 (RFC 3768). VRRPv3 has 12 bits for centiseconds (RFC 5798).
  const isSupported = version === 2 ? name !== "EXTERN6" && Number.isInteger(advertInterval) : advertInterval <= 40.95;
  assert.ok(isSupported, `${name} cannot use VRRPv${version} every ${advertInterval} s`);
}

/** A positive weight applies while its check succeeds, and a negative one while it fails. */
function assertPriorities({ syncGroup }: PlannedLoadBalancer, balancers: PlannedLoadBalancer[]): void {
  const priorities = balancers.map(({ basePriority }) => basePriority);
  assert.equal(new Set(priorities).size, priorities.length, "two load balancers have the same priority");
  const [lowest, highest] = [Math.min(...priorities), Math.max(...priorities)];
  const checks = [...syncGroup.scripts, ...syncGroup.files];
  const masterBonus = checks.reduce((sum, { weight }) => sum + Math.max(0, weight), 0);
  assert.ok(lowest > 1 && highest + masterBonus <= 254, "the priorities leave keepalived's range");
  assert.ok(lowest + masterBonus > highest, "a returning load balancer takes the VIPs from a healthy master");
  for (const { name, weight } of checks.filter((each) => each.weight < 0 && each.name !== "draining-standby"))
    assert.ok(highest + masterBonus + weight < lowest, `a master keeps the VIPs although its check ${name} fails`);
}
