import type { Problem } from "../../../config/problems.ts";
import type { Plan } from "../../../plan/plan.ts";
import {
  type VrrpSettingsByInstance,
  getDeployedVrrpSettings,
  getPlannedVrrpSettings,
  findCompatibleVrrpSettings,
  pickOverridableVrrpSettings,
  type VrrpAdvertSettings,
} from "./adverts.ts";
import type { Change } from "../../../diff/change.ts";
import type { Deployed } from "../../../state/deployed.ts";
import { listPossiblyDeployedConfigs } from "../../../state/listPossiblyDeployedConfigs.ts";
import type { Secrets } from "../../../config/spec.ts";
import { rootSecretFingerprintOf } from "../../../plan/versions.ts";

/**
 * Refuses a VRRP change if an interrupted `pulumi up` left the load balancers with different VRRP settings, and no
 * temporary settings are compatible with all of them.
 */
export function checkVrrpTransition(plan: Plan, deployed: Deployed, { kept }: Change): Problem[] {
  const found = kept
    .filter(({ planned }) => planned.role === "load-balancer")
    .flatMap(({ current }) => listPossiblyDeployedConfigs(current, deployed).map(getDeployedVrrpSettings));
  if (plan.loadBalancers.every(({ syncGroup }) => findCompatibleVrrpSettings(found, getPlannedVrrpSettings(syncGroup))))
    return [];
  return [
    {
      path: "vrrp.routerIds",
      cause:
        "(or `vrrp.transport`) changes every VRRP instance, while an interrupted run has left the load balancers with different settings. Some would lose contact, and two would hold the VIPs",
      hint: "first run `pulumi up` with the router IDs and transport of the interrupted run, or with those from before that run, then set the new values",
    },
  ];
}

/** Refuses to change all VRRP instances at once on existing hosts, which do not support a two-step VRRP rollout. */
export function checkVrrpChangeOnHosts(plan: Plan, deployed: Deployed): Problem[] {
  const fingerprints = (adverts: VrrpSettingsByInstance): string[] =>
    Object.entries(adverts).map(([name, { routerId, addresses, transport, requiresHopLimit }]) =>
      [name, routerId, transport, requiresHopLimit, ...addresses].join(" "),
    );
  const wouldLoseContact = plan.loadBalancers.some(({ id, syncGroup }) => {
    const wanted = fingerprints(getPlannedVrrpSettings(syncGroup));
    return listPossiblyDeployedConfigs({ id }, deployed)
      .map((text) => fingerprints(getDeployedVrrpSettings(text)))
      .some((now) => now.length > 0 && !now.some((each) => wanted.includes(each)));
  });
  if (!wouldLoseContact) return [];
  return [
    {
      path: "vrrp.routerIds",
      cause:
        "would change every VRRP instance at once (router ID, VIPs or transport). During the rollout, the load balancers would lose contact and two would hold the VIPs",
      hint: "change at most two instances in one `pulumi up`, and the last one in the next. Change none in the first run after upgrading ha-cluster",
    },
  ];
}

/**
 * Whether the deployed load balancers stay in contact while only some have the new VRRP password. That requires an
 * unchanged VRRP instance without a password.
 */
export function canRotateVrrpPassword({ loadBalancers }: Pick<Plan, "loadBalancers">, deployed: Deployed): boolean {
  const adverts = loadBalancers
    .filter(({ id }) => id in deployed.configs)
    .flatMap((node) => [
      getPlannedVrrpSettings(node.syncGroup),
      ...listPossiblyDeployedConfigs(node, deployed).map(getDeployedVrrpSettings),
    ]);
  const [first] = adverts;
  return (
    first === undefined ||
    Object.keys(first).some((name) => {
      const one = adverts.map((each) => each[name]);
      return one.every((each) => each !== undefined && !each.password && isSameAdvert(each, one[0]!));
    })
  );
}

/** Refuses a VRRP password rotation that would split the load balancers, which get the new password one at a time. */
export function checkVrrpPasswordRotation(
  { loadBalancers }: Plan,
  { vrrpPassword: configured }: Pick<Secrets, "vrrpPassword">,
  deployed: Deployed,
  { versions }: Pick<Change, "versions">,
): Problem[] {
  if (
    configured !== undefined ||
    versions.vrrpPassword.length === 1 ||
    canRotateVrrpPassword({ loadBalancers }, deployed)
  )
    return [];
  const isRootRotation = new Set(versions.vrrpPassword.map(rootSecretFingerprintOf)).size > 1;
  return [
    {
      path: isRootRotation ? "rootSecret" : "secretVersions.vrrpPassword",
      cause:
        "cannot be changed in this run, because it changes the VRRP password and no VRRP instance without a password stays unchanged. During the rollout, the load balancers would lose contact and two would hold the VIPs",
      hint: `${isRootRotation ? "restore the former root secret" : `set it back to ${versions.vrrpPassword[0]!}`}, then change it in a separate run. On IPv4-only existing hosts, every instance uses the password; see docs/existing-hosts.md`,
    },
  ];
}

function isSameAdvert(one: VrrpAdvertSettings, other: VrrpAdvertSettings): boolean {
  return (
    one.protocol === other.protocol &&
    one.requiresHopLimit === other.requiresHopLimit &&
    JSON.stringify(pickOverridableVrrpSettings(one)) === JSON.stringify(pickOverridableVrrpSettings(other))
  );
}
