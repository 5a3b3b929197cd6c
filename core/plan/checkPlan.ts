import { NOTHING_DEPLOYED, type DeployedLayout } from "../config/slots.ts";
import { checkAcmeRequirements } from "../tiers/balancer/plan/checks/acme.ts";
import type { Problem } from "../config/problems.ts";
import type { Spec } from "../config/spec.ts";
import type { Plan } from "./plan.ts";
import { checkAddresses } from "./checks/addresses.ts";
import { checkNewCluster } from "./checks/newCluster.ts";
import { checkCertificates, listCertificateWarnings } from "../tiers/balancer/plan/checks/certificates.ts";
import { warnTooManyDatabaseConnections } from "../tiers/database/plan/warnTooManyDatabaseConnections.ts";
import { warnGroupsWithoutRedundancy } from "../tiers/app/plan/warnGroupsWithoutRedundancy.ts";
import { checkVariableReferences } from "../tiers/app/plan/variableReferences.ts";
import { checkTcpBypasses } from "../tiers/balancer/plan/checks/tcpBypass.ts";
import { warnSlowFailover } from "../tiers/balancer/plan/checks/slowFailover.ts";
import { checkBackendOptions } from "../tiers/balancer/plan/checks/backendOptions.ts";
import { checkGuestRelease } from "../tiers/compact/plan/checkGuestRelease.ts";

/**
 * Finds the errors in a stack file that are only visible once the cluster has been planned, such as conflicts with the
 * servers' addresses.
 *
 * @param now the time at which certificates must be valid
 * @param deployed the deployed state; defects of certificates that are already deployed do not block a run
 */
export function checkPlan(spec: Spec, planned: Plan, now: Date, deployed = NOTHING_DEPLOYED): Problem[] {
  return [
    ...checkAddresses(spec, planned),
    ...checkGuestRelease(planned),
    ...checkBackendOptions(spec, planned),
    ...checkTcpBypasses(spec, planned),
    ...checkCertificates(spec, planned, now, deployed),
    ...checkAcmeRequirements(spec, planned),
    ...checkVariableReferences(spec).problems,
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
    ...checkVariableReferences(spec).warnings,
    ...(deployed.isDeployed === false ? [] : checkNewCluster(spec, planned, now)),
  ];
}
