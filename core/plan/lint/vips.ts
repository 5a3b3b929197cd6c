import type { IpFamily } from "../../config/ip.ts";
import type { Problem } from "../../config/problems.ts";
import { DEFAULT_MAX_ADDRESS_PAIRS, type Spec } from "../../config/spec.ts";
import { ipRangeContains } from "../addressPairs.ts";
import { ALL_UNICAST_RANGES, type Plan, type PlannedLoadBalancer } from "../plan.ts";
import { listServedIpv4Vips } from "../../tiers/balancer/plan/servedVips.ts";
import type { VrrpInstance } from "../../tiers/balancer/plan/vrrp.ts";
import { internalPlanError, checkEachLoadBalancer, findDuplicates } from "./report.ts";
import { hasCloud } from "../../base/machineSources.ts";

interface ExpectedVip {
  /** The stack file key that defines the VIP. */
  path: string;
  address: string;
  vrrpInstanceName: VrrpInstance["name"];
  prefixLength: number;
}

const VRRP_INSTANCE_BY_FAMILY: Record<IpFamily, VrrpInstance["name"]> = { ipv4: "EXTERN", ipv6: "EXTERN6" };
const HOST_PREFIX_LENGTH: Record<IpFamily, number> = { ipv4: 32, ipv6: 128 };

/** Checks that the load balancers' ports stay within Neutron's limit on allowed address pairs. */
function* checkAddressPairQuota({ external, vips }: Spec, { source, loadBalancers: [node] }: Plan): Iterable<Problem> {
  const maxPairs = external.maxAddressPairs ?? DEFAULT_MAX_ADDRESS_PAIRS;
  const pairs = node ? Math.max(node.externalPairs.length, external.routed ? node.internalPairs.length : 0) : 0;
  if (!hasCloud({ source }) || pairs <= maxPairs) return;
  yield {
    path: "vips",
    cause: `${vips.length} VIPs need ${pairs} allowed address pairs on a port, but Neutron allows ${maxPairs} (its setting \`max_allowed_address_pair\`)`,
    hint: external.routed
      ? "use fewer VIPs; several services can share one VIP"
      : "ask the provider for an address range instead of single addresses, and list it in external.vipRanges: a range counts as one pair",
  };
}

/**
 * Checks that on each load balancer the allowed address pairs and the VRRP instances contain every VIP, and nothing
 * else.
 */
export function* checkVips(spec: Spec, planned: Plan): Iterable<Problem> {
  for (const key of ["external", "internal", "vips"] as const) {
    if (JSON.stringify(planned[key]) === JSON.stringify(spec[key])) continue;
    yield internalPlanError(key, "the plan differs from the stack file", "core/plan/plan.ts");
  }
  yield* checkAddressPairQuota(spec, planned);
  const externalVips = spec.vips.flatMap((vip) =>
    (["ipv4", "ipv6"] as const).flatMap((family): ExpectedVip[] =>
      vip[family] === undefined
        ? []
        : [
            {
              path: `vips.${vip.name}.${family}`,
              address: vip[family],
              vrrpInstanceName: VRRP_INSTANCE_BY_FAMILY[family],
              prefixLength: HOST_PREFIX_LENGTH[family],
            },
          ],
    ),
  );
  const internalVip: ExpectedVip = {
    path: "internal.vip",
    address: spec.internal.vip,
    vrrpInstanceName: "INTERN",
    prefixLength: HOST_PREFIX_LENGTH.ipv4,
  };
  const replySources = (spec.internal.gateway === undefined ? ALL_UNICAST_RANGES : listServedIpv4Vips(spec)).map(
    (address) => ({ path: "internal.cidr", address }),
  );
  yield* checkEachLoadBalancer(planned, function* (node) {
    yield* checkAddressPairs("external", node.externalPairs, externalVips, spec.external.vipRanges);
    yield* checkAddressPairs("internal", node.internalPairs, [internalVip, ...replySources]);
    yield* checkVrrpInstanceAddresses(node, [...externalVips, internalVip]);
  });
}

function* checkAddressPairs(
  port: string,
  pairs: readonly string[],
  required: { path: string; address: string }[],
  ranges: readonly string[] = [],
): Iterable<Problem> {
  const file = "core/plan/addressPairs.ts";
  const unclaimed = new Set(pairs);
  for (const { path, address } of required) {
    const range = pairs.find((pair) => ranges.includes(pair) && ipRangeContains(pair, address));
    if (unclaimed.delete(range ?? address) || range !== undefined) continue;
    const cause = `${address} is not an allowed address pair of the ${port} port, so the hypervisor drops packets from it`;
    yield internalPlanError(path, cause, file);
  }
  for (const address of unclaimed) {
    const cause = `the ${port} port may send from ${address}, which is not a VIP`;
    yield internalPlanError("(allowed address pairs)", cause, file);
  }
  // Neutron rejects a port with a duplicate pair.
  for (const address of findDuplicates(pairs)) {
    yield internalPlanError("(allowed address pairs)", `${address} is listed twice on the ${port} port`, file);
  }
}

function* checkVrrpInstanceAddresses(node: PlannedLoadBalancer, required: ExpectedVip[]): Iterable<Problem> {
  const file = "core/tiers/balancer/plan/vrrp.ts";
  const missing = new Map(required.map((vip) => [vip.address, vip]));
  const seen = new Set<string>();
  for (const { name, virtualAddress, additionalAddresses, excludedAddresses } of node.syncGroup.instances) {
    const device = name === "INTERN" ? node.internalInterface : node.externalInterface;
    for (const { address, prefixLength, interface: actualDevice } of [
      virtualAddress,
      ...additionalAddresses,
      ...excludedAddresses,
    ]) {
      // keepalived 2.0 requires a link-local address before the global ones. That address is not a VIP.
      if (address.startsWith("fe80:") && address === virtualAddress.address) continue;
      const vip = missing.get(address);
      missing.delete(address);
      if (seen.has(address)) {
        yield internalPlanError(
          "(keepalived)",
          `${address} is a virtual address twice, the second time in ${name}`,
          file,
        );
      } else if (!vip) {
        yield internalPlanError("(keepalived)", `${name} has the virtual address ${address}, which is not a VIP`, file);
      } else if (vip.vrrpInstanceName !== name) {
        yield internalPlanError(
          vip.path,
          `${address} is in the VRRP instance ${name}, but belongs in ${vip.vrrpInstanceName}`,
          file,
        );
      } else if (prefixLength !== vip.prefixLength || actualDevice !== device) {
        const cause = `${address} is set as /${prefixLength} on ${actualDevice}, but should be /${vip.prefixLength} on ${device}`;
        yield internalPlanError(vip.path, cause, file);
      }
      seen.add(address);
    }
  }
  for (const { path, address, vrrpInstanceName: instance } of missing.values()) {
    yield internalPlanError(
      path,
      `${address} is not in any VRRP instance (it belongs in ${instance}), so it is unreachable`,
      file,
    );
  }
}
