import { isDeepStrictEqual } from "node:util";
import type { Problem } from "../../config/problems.ts";
import { ACME_CERTIFICATES_FILE } from "../../tiers/balancer/render/acme.ts";
import { formatNameList, formatKeyPath } from "../../config/schema/messages.ts";
import { certificatePath } from "../../tiers/balancer/plan/haproxy.ts";
import type { Plan } from "../../plan/plan.ts";
import type { RolloutOverrides } from "../../tiers/balancer/plan/transition.ts";
import { listVips } from "../../tiers/balancer/render/balancerFiles.ts";
import type { Change } from "../change.ts";
import type { Deployed } from "../../state/deployed.ts";
import { changesLoadBalancerAddresses } from "../transitions.ts";
import { configKeyForAddressChange } from "../../tiers/balancer/diff/checkAddressConflicts.ts";
import { ServerConfig } from "../../state/ServerFiles.ts";
import { formatEndpoint, plannedReadEndpoint } from "../../tiers/database/diff/endpoints.ts";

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
