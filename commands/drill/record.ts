import type { FailoverGuarantee } from "../../core/tiers/failover.ts";
import type { RequestAttempt } from "./traffic/gap.ts";
import type { Fault, FaultTimes } from "./faults/fault.ts";

/** All observations of one drill as plain data, sufficient to evaluate it. Times are milliseconds since the epoch. */
export interface DrillRecord extends FaultTimes {
  fault: Pick<Fault, "name" | "description" | "kind" | "recovery">;
  /** The load balancer that was active before the fault. */
  active: string;
  /** The servers affected by the fault. */
  affectedServers: string[];
  vips: DrillVip[];
  /** The HTTP and HTTPS test requests sent to the external VIPs. */
  attempts: RequestAttempt[];
  /** The pings sent by an internal server. In each entry, `url` holds the pinged IP address. */
  pings: RequestAttempt[];
  /** The results of the test writes. Set only if the fault targets the primary of the database or a data store. */
  writes?: TestWriteResults;
  /** The VRRP and HAProxy states that each load balancer recorded during the drill, sorted by host name. */
  balancerSamples: BalancerStateHistory[];
  /** When the drill stopped measuring, in milliseconds since the epoch. */
  endedAt: number;
  /** The longest delay of the traffic generator behind its schedule. Measured outages may be off by this much. */
  maxSendDelayMs: number;
}

/** The results of test writes to the database or a store through the internal VIP. */
export interface TestWriteResults {
  tier: string;
  guarantee: FailoverGuarantee;
  /** One entry per test write. The `url` field holds the written value. */
  attempts: RequestAttempt[];
  /** The written test values that were still stored after the drill. Absent if they could not be read back. */
  kept?: string[];
}

export interface DrillVip {
  address: string;
  kind: "ipv4" | "ipv6" | "internal";
}

export interface BalancerStateHistory {
  machine: string;
  samples: BalancerStateSample[];
}

/** A load balancer's state at one moment. Valid until the next sample, for at most {@link MAX_STATE_SAMPLE_GAP_MS}. */
export interface BalancerStateSample {
  at: number;
  /** The keepalived state: MASTER, BACKUP, FAULT or STOP. "-" if keepalived has no state yet or is not running. */
  state: string;
  /** Whether HAProxy responded. */
  haproxy: boolean;
  /** The VIPs assigned to the load balancer's network interfaces. */
  heldVips: string[];
}

/** A load balancer that records no state for this long is off, paused or booting. The usual interval is 200 ms. */
export const MAX_STATE_SAMPLE_GAP_MS = 1500;

/** Returns the IP family of a URL whose host is an IP address. */
export function ipFamilyOfUrl(url: string): "ipv4" | "ipv6" {
  return new URL(url).hostname.startsWith("[") ? "ipv6" : "ipv4";
}

/**
 * Parses the load balancer states recorded by probes/holders.pl. `offset` is how many milliseconds the server's clock
 * is ahead of the local one.
 */
export function parseBalancerSamples(text: string, offset: number): BalancerStateSample[] {
  return splitCompleteLines(text).flatMap(([at, state, haproxy, ...holds]) =>
    state === undefined ? [] : [{ at: Number(at) - offset, state, haproxy: haproxy === "1", heldVips: holds }],
  );
}

/** Parses the ping results that probes/pings.pl recorded during a drill. */
export function parsePings(text: string, offset: number): RequestAttempt[] {
  return parsePingOrWriteAttempts(splitCompleteLines(text), offset);
}

/** Parses the test write results that probes/writes.sh recorded during a drill. */
export function parseTestWriteResults(text: string, offset: number): Pick<TestWriteResults, "attempts" | "kept"> {
  const all = splitCompleteLines(text);
  const kept = all.at(-1)?.[0] === "kept" ? all.pop()!.slice(1) : undefined;
  return { attempts: parsePingOrWriteAttempts(all, offset), ...(kept && { kept }) };
}

function parsePingOrWriteAttempts(rows: readonly string[][], offset: number): RequestAttempt[] {
  return rows.flatMap(([at, url, elapsed]) =>
    elapsed === undefined
      ? []
      : [
          {
            url: url!,
            at: Number(at) - offset,
            sendDelayMs: 0,
            milliseconds: elapsed === "-" ? 0 : Number(elapsed),
            ok: elapsed !== "-",
          },
        ],
  );
}

function splitCompleteLines(text: string): string[][] {
  // A power loss may have truncated the last line.
  const complete = text.slice(0, text.lastIndexOf("\n") + 1);
  return complete
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => line.split(" "));
}
