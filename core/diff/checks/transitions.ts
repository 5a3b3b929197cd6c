import { isDeepStrictEqual } from "node:util";
import type { Problem } from "../../config/problems.ts";
import { ACME_CERTIFICATES_FILE } from "../../tiers/balancer/render/acme.ts";
import { formatNameList, formatKeyPath } from "../../config/schema/messages.ts";
import { certificatePath } from "../../tiers/balancer/plan/haproxy.ts";
import type { Plan } from "../../plan/plan.ts";
import type { RolloutOverrides } from "../../tiers/balancer/plan/transition.ts";
import { listVips } from "../../push/render/network.ts";
import {
  type VrrpSettingsByInstance,
  getDeployedVrrpSettings,
  getPlannedVrrpSettings,
  findCompatibleVrrpSettings,
} from "../../tiers/balancer/diff/adverts.ts";
import type { Change } from "../change.ts";
import { formatEndpoint, plannedReadEndpoint } from "../../tiers/database/diff/endpoints.ts";
import type { Deployed } from "../../state/deployed.ts";
import { changesLoadBalancerAddresses } from "../transitions.ts";
import { listPossiblyDeployedConfigs } from "../../state/listPossiblyDeployedConfigs.ts";
import { configKeyForAddressChange } from "../../tiers/balancer/diff/checkAddressConflicts.ts";
import { ServerConfig } from "../../state/ServerFiles.ts";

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
 * Refuses a two-step rollout whose temporary configuration needs a new certificate or VIP. That configuration is
 * installed before certificates are uploaded, and before the Neutron ports allow a new VIP. A new VIP is accepted if
 * the load balancer addresses also change, because the ports are then updated first.
 */
export function checkTwoStepRolloutPrerequisites(
  plan: Plan,
  { configs, rollout }: Deployed,
  { kept, unfinished, transitions }: Change,
): Problem[] {
  const due = kept.filter(({ planned: { id, role } }) => role === "load-balancer" && transitions[id]?.isDue === true);
  const interrupted = unfinished
    .map(({ planned }) => planned.id)
    .filter((id) => !rollout.isComplete && rollout.possibleBundles[id]);
  if (due.length > 0 && interrupted.length > 0)
    return [
      {
        path: configKeyForTwoStepChange(plan, transitions[due[0]!.planned.id]!.transition!),
        cause: `cannot be changed while the setup of ${formatNameList(interrupted)} is unfinished: ${interrupted.length === 1 ? "it" : "they"} may already be running and would not be updated in time`,
        hint: "first run `pulumi up` with the previous stack file to finish the setup, then make this change",
      },
    ];
  const additions = [
    ...new Set(
      due.flatMap(({ planned: { id } }) =>
        listUndeployedIpsAndCertificates(plan, id, configs[id]!, changesLoadBalancerAddresses(transitions[id])),
      ),
    ),
  ].sort();
  if (additions.length === 0) return [];
  return [
    {
      path: configKeyForTwoStepChange(plan, transitions[due[0]!.planned.id]!.transition!),
      cause: `cannot be changed in the same run that adds ${formatNameList(additions)}: the load balancers would need ${additions.length === 1 ? "it" : "them"} too early`,
      hint: "use two runs, one for each change",
    },
  ];
}

/**
 * Refuses to use the database's old read-write port as its read-only port. Writes would be spread over all nodes, but
 * only one node may take them.
 */
export function checkReadPortReuse(plan: Plan, { transitions }: Change): Problem[] {
  const readers = plannedReadEndpoint(plan);
  const writers = Object.values(transitions).flatMap(({ transition }) => transition?.endpoints ?? []);
  if (!readers || !writers.map(formatEndpoint).includes(formatEndpoint(readers))) return [];
  return [
    {
      path: "database.readPort",
      cause: `${readers.port} is the port that applications write to until they get the new \`database.port\``,
      hint: "use two runs: first change `database.port`, then `database.readPort`",
    },
  ];
}

/**
 * Names the planned VIPs, IPv6 address and certificates that a load balancer does not have yet. The internal VIP is
 * exempt, because the cloud allows any address on the internal network.
 *
 * @param allowed whether the ports already allow the new external addresses
 */
function listUndeployedIpsAndCertificates(plan: Plan, id: string, config: ServerConfig, allowed: boolean): string[] {
  const node = plan.loadBalancers.find((each) => each.id === id)!;
  const served = config.tlsListeners.flatMap(({ certificates }) => certificates);
  const { ipv6 } = node.external;
  const used = node.haproxy.frontends.flatMap(({ binds }) =>
    binds.flatMap(({ certificate, otherCertificates = [] }) => [certificate, ...otherCertificates]),
  );
  return [
    ...listVips(node)
      .filter((vip) => !config.vips.some((each) => isDeepStrictEqual(each, vip)))
      .map(({ address }) => address)
      .filter((address) => address !== plan.internal.vip && !allowed),
    ...(ipv6 !== undefined && !config.addresses.some(({ address }) => address.includes(":")) && !allowed
      ? ["external.ipv6"]
      : []),
    ...plan.certificates
      .filter(({ name }) => used.includes(certificatePath(name)) && !served.includes(certificatePath(name)))
      .map(({ name }) => formatKeyPath(["certificates", name])),
    // The first ACME certificate needs the account key, which is uploaded with the secrets.
    ...(config.has(ACME_CERTIFICATES_FILE) ? [] : (plan.acmeCertificates ?? [])).map(({ name }) =>
      formatKeyPath(["certificates", name, "acme"]),
    ),
  ];
}

function configKeyForTwoStepChange(
  plan: Plan,
  { endpoints, readers, gateways, previousAddresses, adverts }: RolloutOverrides,
): string {
  if (gateways.length > 0 || endpoints.some(({ address }) => address !== plan.internal.vip)) return "internal.vip";
  if (endpoints.length > 0) return "database.port";
  if (readers) return "database.readPort";
  const [former] = Object.values(previousAddresses).flat();
  if (former) return configKeyForAddressChange(former, plan);
  const changesTransport = plan.loadBalancers[0]!.syncGroup.instances.some(
    ({ name, transport }) => (adverts[name]?.transport ?? transport) !== transport,
  );
  return changesTransport ? "vrrp.transport" : "vrrp.routerIds";
}
