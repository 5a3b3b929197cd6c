import { NOTHING_STANDS, type Standing } from "../../config/slots";
import type { Problem } from "../../config/problems";
import type { Spec } from "../../config/spec";
import type { Plan } from "../plan";
import { checkAddresses } from "./addresses";
import { checkBeforeBuilding } from "./newCluster";
import { checkCertificates, warnCertificates } from "./certificates";
import { warnConnections } from "./connections";
import { checkFirewall } from "./firewall";
import { checkListeners } from "./listeners";
import { checkTimers, warnTimers } from "./timers";
import { checkVips } from "./vips";
import { checkVrrp } from "./vrrp";

/**
 * What only shows once there is a plan: clashes with the servers' addresses, and layers that do not agree. Each layer is
 * compared with what the stack file says, and nothing that the plan decided is derived again. core/render/lint goes on from here to the files.
 *
 * @param now moment that certificates must be valid at
 * @param standing whose certificates are no reason to change nothing
 */
export function checkPlan(spec: Spec, planned: Plan, now: Date, standing = NOTHING_STANDS): Problem[] {
  return [
    ...checkAddresses(spec, planned),
    ...checkVips(spec, planned),
    ...checkVrrp(spec, planned),
    ...checkListeners(spec, planned),
    ...checkFirewall(spec, planned),
    ...checkCertificates(spec, planned, now, standing),
    ...checkTimers(planned),
    ...(standing.built === false ? checkBeforeBuilding(spec, planned, now) : []),
  ];
}

/** What works today, but should not be left as it is. */
export function warnPlan(spec: Spec, planned: Plan, now: Date, standing: Standing): Problem[] {
  return [
    ...warnCertificates(spec, planned, now, standing),
    ...warnTimers(planned),
    ...warnConnections(planned),
    ...(standing.built === false ? [] : checkBeforeBuilding(spec, planned, now)),
  ];
}
