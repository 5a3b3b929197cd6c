import { basePriority } from "../../core/tiers/balancer/plan/vrrp.ts";
import { type DrillMetrics, measureRecoveryMs } from "./figures.ts";
import type { DrillResult } from "./runTrial.ts";
import { getWriteIntervalMs } from "./writes.ts";

export interface FailoverGuaranteeResult {
  text: string;
  isMet: boolean;
  /** Set if the guarantee is a time limit, which heavily loaded servers can miss. */
  speed?: true;
}

export const NO_FAILED_REQUESTS_TEXT = "No request fails";

/** How long the IPv4 and IPv6 VIPs may appear on different load balancers. Allows for a few sampling intervals. */
const IP_FAMILY_SPLIT_TOLERANCE_MS = 500;
/** How long recovery may take after a fault is reverted. Allows for a powered-off server to boot. */
const RECOVERY_LIMIT_MS = 60_000;
/** The VRRP interval in seconds that the faults' recovery targets assume. */
const TARGET_ADVERT_INTERVAL = 0.3;

/**
 * Returns the takeover time of the lowest-priority VRRP backup in milliseconds: 3 × advertisement interval + skew (RFC
 * 5798 section 6.1).
 */
export function computeVrrpFailoverLimitMs(advertInterval: number): number {
  const lowestPriority = Math.min(...[1, 2, 3].map(basePriority));
  return 1000 * (3 * advertInterval + ((256 - lowestPriority) / 256) * advertInterval);
}

/**
 * Lists the guarantees that apply to the kind of fault, and whether each was met.
 *
 * @param advertInterval seconds between VRRP advertisements
 * @param interval milliseconds between two requests to one address, which is the resolution of the measured gaps
 */
export function checkFailoverGuarantees(
  { record, finalHealth }: DrillResult,
  figures: DrillMetrics,
  advertInterval: number,
  interval: number,
): FailoverGuaranteeResult[] {
  const families = [figures.ipv4, figures.ipv6].filter((each) => each !== undefined);
  const guarantees: FailoverGuaranteeResult[] = [
    {
      text: "After the drill, one load balancer holds all VIPs and the others are ready",
      isMet: finalHealth.problems.length === 0,
    },
    {
      text: "The IPv4 and IPv6 VIPs stay on the same load balancer",
      isMet: figures.familiesSplitMs <= IP_FAMILY_SPLIT_TOLERANCE_MS,
    },
    {
      text: `The cluster recovers within ${RECOVERY_LIMIT_MS / 1000} s of reverting the fault`,
      isMet: figures.heal <= RECOVERY_LIMIT_MS,
      speed: true,
    },
  ];
  if (record.fault.kind === "planned")
    guarantees.unshift({ text: NO_FAILED_REQUESTS_TEXT, isMet: families.every(({ failed }) => failed === 0) });
  if (record.fault.kind === "crash") {
    const limit = computeVrrpFailoverLimitMs(advertInterval);
    const longest = Math.max(...families.map((each) => each.longest));
    guarantees.unshift({
      text: `No gap exceeds the VRRP takeover time plus 10% (${((limit * 1.1) / 1000).toFixed(2)} s)`,
      isMet: longest <= limit * 1.1 + 2 * interval + record.maxSendDelayMs,
      speed: true,
    });
  }
  const { recovery } = record.fault;
  if (recovery) {
    // A standby waits for its VRRP timer after the checker has lowered the master's priority.
    const slowerVrrp = computeVrrpFailoverLimitMs(advertInterval) - computeVrrpFailoverLimitMs(TARGET_ADVERT_INTERVAL);
    const limit = recovery.seconds * 1000 + Math.max(0, slowerVrrp);
    guarantees.unshift({
      text: `One load balancer serves every request again within ${(limit / 1000).toFixed(1)} s`,
      isMet: measureRecoveryMs(record) <= limit + record.maxSendDelayMs,
      speed: true,
    });
    if (recovery.movesOnce) guarantees.unshift({ text: "The VIPs move exactly once", isMet: figures.vipMoves === 1 });
  }
  if (record.writes && figures.writes) {
    const { seconds, keepsAcknowledgedWrites } = record.writes.guarantee;
    const { longest, lost } = figures.writes;
    guarantees.unshift({
      text: `Writes resume within ${seconds} s`,
      isMet: longest <= seconds * 1000 + 2 * getWriteIntervalMs(record.writes.guarantee),
      speed: true,
    });
    if (keepsAcknowledgedWrites)
      guarantees.unshift({ text: "Every acknowledged write is preserved", isMet: lost === 0 });
  }
  return guarantees;
}
