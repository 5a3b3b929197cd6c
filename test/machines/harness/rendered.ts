import type { Spec } from "../../../core/config/spec.ts";
import { computeClusterChange } from "../../../core/diff/change.ts";
import { createPlan, type Plan, type PlannedLoadBalancer } from "../../../core/plan/plan.ts";
import { bundleFiles } from "../../../core/push/render/bundle.ts";
import { renderLoadBalancerFiles } from "../../../core/tiers/balancer/render/balancerFiles.ts";
import { dualStack, type RawStack, specOf } from "../../support/specs.ts";
import { stateOf } from "../../support/state.ts";
import { SAMPLES } from "../../support/samples.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";
import { renderTemporaryBundle } from "../../../core/diff/transitions.ts";

/** The address of the first application server in the rendered files. Tests do not start the others. */
export const RENDERED_APP_ADDRESS = "198.51.100.223";
export const RENDERED_VIPS = ["203.0.113.48", "2001:db8:40:67bb::1", "198.51.100.200"];

const IPV4 = { cidr: "203.0.113.0/24", gateway: "203.0.113.62" };
export const EXTERNAL = {
  ipv4: IPV4,
  ipv6: { prefix: "2001:db8:40::/48", gateway: "2001:db8:40::94" },
  vipRanges: ["203.0.113.48/32", "2001:db8:40:67bb::/64"],
};

/** Overrides that remove all IPv6 settings from the stack file. */
export const IPV4_ONLY: RawStack = {
  external: { ipv4: IPV4, vipRanges: ["203.0.113.48/32"] },
  vips: { www: { ipv4: "203.0.113.48" } },
};

/** Returns the spec of a stack on the test networks. */
export function testNetworkSpec(changes: RawStack = {}): Spec {
  const raw = dualStack({
    external: EXTERNAL,
    internal: { cidr: "198.51.100.0/24", vip: "198.51.100.200" },
    vips: { www: { ipv4: "203.0.113.48", ipv6: "2001:db8:40:67bb::1" } },
    ...changes,
  });
  if (!changes["database"]) delete raw["database"];
  const spec = specOf(raw);
  // Set after validation, because the test networks are smaller than a stack file allows.
  spec.external.ipv4.cidr = "203.0.113.32/27";
  spec.internal = { ...spec.internal, cidr: "198.51.100.192/26", builtAs: "198.51.100.192/26" };
  return spec;
}

/** Renders the configuration bundles for the load balancers of three datacenters. */
export function renderBalancerBundles(changes: RawStack = {}): BalancerBundles {
  const planned = createPlan(testNetworkSpec(changes));
  return bundlePerBalancer(planned, (node) => bundleFiles(renderLoadBalancerFiles(planned, node)));
}

/** Renders the transitional bundles that load balancers run during the change from `before` to `now`. */
export function renderTransitionBundles(before: RawStack, now: RawStack): BalancerBundles {
  const planned = createPlan(testNetworkSpec(now));
  const { transitions } = computeClusterChange(
    planned,
    parseDeployedState(stateOf(createPlan(testNetworkSpec(before)))),
  );
  return bundlePerBalancer(planned, (node) => renderTemporaryBundle(planned, node, { transitions }, SAMPLES));
}

type BalancerBundles = [lb1: string, lb2: string, lb3: string];

function bundlePerBalancer({ loadBalancers }: Plan, render: (node: PlannedLoadBalancer) => string): BalancerBundles {
  const nodes = [...loadBalancers].sort((a, b) => (a.id < b.id ? -1 : 1));
  const [lb1, lb2, lb3] = nodes.map(render);
  return [lb1!, lb2!, lb3!];
}
