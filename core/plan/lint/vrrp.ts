import type { Problem } from "../../config/problems.ts";
import type { Spec } from "../../config/spec.ts";
import type { Plan } from "../plan.ts";
import type { SyncGroup, VrrpInstance } from "../../tiers/balancer/plan/vrrp.ts";
import { internalPlanError, groupBy, checkEachLoadBalancer } from "./report.ts";

const CHECKED_SOURCE_FILE = "core/tiers/balancer/plan/vrrp.ts";
const KEEPALIVED_PROBLEM_LABEL = "(keepalived)";

/** Checks that the load balancers' VRRP instances are compatible, and that they all elect the same master. */
export function* checkVrrp(spec: Spec, planned: Plan): Iterable<Problem> {
  yield* checkEachLoadBalancer(planned, (node) =>
    node.syncGroup.instances.flatMap((each) => [...checkVrrpVersion(spec, each)]),
  );
  yield* checkAdvertsMatch(planned);
  yield* checkPrimaryVip(spec, planned);
  yield* checkVrrpPriorities(planned);
}

/**
 * Checks that an instance's VRRP version supports its settings. The advert interval is in whole seconds in version 2
 * (RFC 3768 section 5.3.7), and a 12-bit number of centiseconds in version 3 (RFC 5798 section 5.2.7).
 */
function* checkVrrpVersion(
  spec: Spec,
  { name, version, advertInterval, authentication }: VrrpInstance,
): Iterable<Problem> {
  if (version === 2 && name === "EXTERN6") {
    yield internalPlanError(
      KEEPALIVED_PROBLEM_LABEL,
      `${name} uses VRRPv2, which does not support IPv6 (RFC 3768)`,
      CHECKED_SOURCE_FILE,
    );
  } else if (version === 2 && !(Number.isInteger(advertInterval) && advertInterval >= 1 && advertInterval <= 255)) {
    yield internalPlanError(
      KEEPALIVED_PROBLEM_LABEL,
      `${name} uses VRRPv2, which cannot advertise every ${advertInterval} s`,
      CHECKED_SOURCE_FILE,
    );
  } else if (version === 3 && !(advertInterval >= 0.01 && advertInterval <= 40.95)) {
    yield internalPlanError(
      KEEPALIVED_PROBLEM_LABEL,
      `${name} uses VRRPv3, which cannot advertise every ${advertInterval} s`,
      CHECKED_SOURCE_FILE,
    );
  }
  if (authentication !== (version === 2 && spec.vrrp.authentication)) {
    const cause = authentication
      ? "VRRPv3 with a password, which that version does not support"
      : "VRRPv2 without a password";
    yield internalPlanError(
      KEEPALIVED_PROBLEM_LABEL,
      `${name} uses ${cause} (RFC 5798 section 9)`,
      CHECKED_SOURCE_FILE,
    );
  }
}

/**
 * The fields of a VRRP advertisement. If one differs between load balancers, the advert is discarded or a second master
 * appears.
 */
const VRRP_ADVERT_FIELDS: [what: string, value: (instance: VrrpInstance) => string | number][] = [
  ["virtual_router_id", (each) => each.routerId],
  ["VRRP version", (each) => each.version],
  ["advert interval", (each) => each.advertInterval],
  [
    "virtual_ipaddress",
    ({ virtualAddress, additionalAddresses }) =>
      [virtualAddress, ...additionalAddresses].map(({ address }) => address).join(" "),
  ],
];

function* checkAdvertsMatch({ loadBalancers, source }: Plan): Iterable<Problem> {
  const members = groupBy(
    loadBalancers.flatMap(({ id, syncGroup }) => syncGroup.instances.map((instance) => ({ id, instance }))),
    ({ instance }) => instance.name,
  );
  for (const [name, instances] of members) {
    for (const [field, value] of VRRP_ADVERT_FIELDS) {
      const values = groupBy(instances, ({ instance }) => value(instance));
      if (values.size < 2) continue;
      const descriptions = [...values].map(([text, on]) => `${text} on ${on.map(({ id }) => id).join(", ")}`);
      yield internalPlanError(
        KEEPALIVED_PROBLEM_LABEL,
        `${name} has a different ${field} on some load balancers: ${descriptions.join("; ")}`,
        CHECKED_SOURCE_FILE,
      );
    }
  }
  // keepalived 1.2 elects no master if two instances of a sync group share a router id.
  const ids = groupBy(
    [...members].flatMap(([name, all]) =>
      [...new Set(all.map(({ instance }) => instance.routerId))].map((id) => ({ name, id })),
    ),
    ({ id }) => id,
  );
  for (const [id, sharing] of ids) {
    const names = sharing.map(({ name }) => name);
    const differing = names.some(
      (name) => new Set(members.get(name)!.map(({ instance }) => instance.routerId)).size > 1,
    );
    // Existing hosts may share a virtual_router_id between VRRP instances on different networks. The stack file
    // validation checks that case.
    if (names.length < 2 || differing || source === "existing") continue;
    yield internalPlanError(
      "vrrp.routerIds",
      `${names.join(" and ")} share the virtual_router_id ${id}`,
      CHECKED_SOURCE_FILE,
    );
  }
}

/**
 * Checks that the external VRRP instance advertises the primary VIP. Neither keepalived's `virtual_ipaddress` nor the
 * primary VIP can be changed after the cluster is created.
 */
function* checkPrimaryVip(spec: Spec, { loadBalancers }: Plan): Iterable<Problem> {
  const primary = spec.vips.find((vip) => vip.primary);
  const advertised = loadBalancers.flatMap(({ syncGroup }) =>
    syncGroup.instances.filter(({ name }) => name === "EXTERN").map((each) => each.virtualAddress.address),
  );
  const [only, ...others] = new Set(advertised);
  if (!primary || only === undefined || others.length > 0 || only === primary.ipv4) return;
  const cause = `EXTERN advertises ${only}, but the primary VIP is ${primary.ipv4 ?? "IPv6-only"}`;
  yield internalPlanError(`vips.${primary.name}.primary`, cause, CHECKED_SOURCE_FILE);
}

/**
 * The range of `priority` plus `weight` in keepalived.conf(5). 255 is reserved for the address owner, which never
 * yields.
 */
const [MIN_VRRP_PRIORITY, MAX_VRRP_PRIORITY] = [1, 254];

function* checkVrrpPriorities({ loadBalancers }: Plan): Iterable<Problem> {
  for (const { id, basePriority, syncGroup } of loadBalancers) {
    const differing = syncGroup.instances.filter((each) => each.priority !== basePriority);
    if (differing.length === 0) continue;
    const names = differing.map((each) => `${each.name} ${each.priority}`).join(", ");
    yield internalPlanError(
      KEEPALIVED_PROBLEM_LABEL,
      `${id}: the base priority is ${basePriority}, but these instances differ: ${names}`,
      CHECKED_SOURCE_FILE,
    );
  }
  for (const [priority, equal] of groupBy(loadBalancers, (node) => node.basePriority)) {
    if (equal.length < 2) continue;
    const ids = equal.map(({ id }) => id).join(", ");
    yield internalPlanError(
      KEEPALIVED_PROBLEM_LABEL,
      `${ids} have the same priority ${priority}, so the election is ambiguous`,
      CHECKED_SOURCE_FILE,
    );
  }
  const bases = loadBalancers.map((node) => node.basePriority);
  const [lowest, highest] = [Math.min(...bases), Math.max(...bases)];
  yield* checkEachLoadBalancer({ loadBalancers }, ({ syncGroup }) =>
    checkTrackScriptWeights(syncGroup, lowest, highest),
  );
}

/**
 * Checks the weights of keepalived's track scripts. A healthy master must keep the VIPs when a load balancer with a
 * higher base priority returns. A master that fails a check or is in maintenance must lose the VIPs even to the lowest
 * priority. In keepalived.conf(5), a positive weight applies while the script succeeds, and a negative weight while it
 * fails.
 */
function* checkTrackScriptWeights({ scripts, files }: SyncGroup, lowest: number, highest: number): Iterable<Problem> {
  const tracked = [...scripts, ...files];
  const sticky = tracked.reduce((sum, { weight }) => sum + Math.max(0, weight), 0);
  if (lowest + sticky <= highest) {
    yield internalPlanError(
      KEEPALIVED_PROBLEM_LABEL,
      `a master with priority ${lowest} + ${sticky} loses the VIPs to a healthy backup with priority ${highest}`,
      CHECKED_SOURCE_FILE,
    );
  }
  for (const { name, weight } of tracked.filter((each) => each.weight < 0 && each.name !== "draining-standby")) {
    if (highest + sticky + weight < lowest) continue;
    const cause = `a master with priority ${highest} + ${sticky} keeps the VIPs although its check ${name} fails (weight ${weight})`;
    yield internalPlanError(KEEPALIVED_PROBLEM_LABEL, `${cause}: a backup has priority ${lowest}`, CHECKED_SOURCE_FILE);
  }
  // A failed track script may lower a VRRP priority to keepalived's minimum. That is harmless as long as every healthy
  // load balancer has a higher priority.
  if (lowest > MIN_VRRP_PRIORITY && highest + sticky <= MAX_VRRP_PRIORITY) return;
  const cause = `priorities range from ${lowest} to ${highest + sticky}, but keepalived limits them to the range ${MIN_VRRP_PRIORITY} to ${MAX_VRRP_PRIORITY}`;
  yield internalPlanError(KEEPALIVED_PROBLEM_LABEL, cause, CHECKED_SOURCE_FILE);
}
