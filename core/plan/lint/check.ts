import { NOTHING_DEPLOYED, type DeployedLayout } from "../../config/slots.ts";
import { checkAcmeRequirements } from "../../tiers/balancer/plan/lint/acme.ts";
import type { Problem } from "../../config/problems.ts";
import type { Spec } from "../../config/spec.ts";
import type { Plan } from "../plan.ts";
import { checkAddresses } from "./addresses.ts";
import { checkNewCluster } from "./newCluster.ts";
import { checkCertificates, listCertificateWarnings } from "../../tiers/balancer/plan/lint/certificates.ts";
import { warnTooManyDatabaseConnections } from "../../tiers/balancer/plan/lint/connections.ts";
import { checkFirewall } from "./firewall.ts";
import { checkListeners } from "./listeners.ts";
import { warnGroupsWithoutRedundancy } from "./redundancy.ts";
import { checkTcpBypasses } from "../../tiers/balancer/plan/lint/tcpBypass.ts";
import { checkTimers, warnSlowFailover } from "./timers.ts";
import { checkVips } from "./vips.ts";
import { checkVrrp } from "./vrrp.ts";
import { checkBackendOptions } from "../../tiers/balancer/plan/lint/backendOptions.ts";

/**
 * Finds the errors that are only visible once the cluster has been planned: conflicts with the servers' addresses, and
 * parts of the plan that disagree. Each part is compared with the stack file; the plan's own decisions are not computed
 * a second time. `checkRenderedFiles` then compares the rendered files with the plan.
 *
 * @param now the time at which certificates must be valid
 * @param deployed the deployed state; defects of certificates that are already deployed do not block a run
 */
export function checkPlan(spec: Spec, planned: Plan, now: Date, deployed = NOTHING_DEPLOYED): Problem[] {
  return [
    ...checkAddresses(spec, planned),
    ...checkVips(spec, planned),
    ...checkVrrp(spec, planned),
    ...checkListeners(spec, planned),
    ...checkBackendOptions(spec, planned),
    ...checkTcpBypasses(spec, planned),
    ...checkFirewall(spec, planned),
    ...checkCertificates(spec, planned, now, deployed),
    ...checkAcmeRequirements(spec, planned),
    ...checkTimers(planned),
    ...(deployed.isDeployed === false ? checkNewCluster(spec, planned, now) : []),
  ];
}

/** Finds problems in the plan that do not block `pulumi up`, but should be fixed. */
export function listPlanWarnings(spec: Spec, planned: Plan, now: Date, deployed: DeployedLayout): Problem[] {
  return [
    ...listCertificateWarnings(spec, planned, now, deployed),
    ...warnSlowFailover(planned),
    ...warnTooManyDatabaseConnections(planned),
    ...warnGroupsWithoutRedundancy(planned),
    ...(deployed.isDeployed === false ? [] : checkNewCluster(spec, planned, now)),
  ];
}
