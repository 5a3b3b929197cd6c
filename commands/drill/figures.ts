import { sortUnique } from "../../core/base/collections.ts";
import { type OutageStatistics, measureOutage } from "./traffic/gap.ts";
import { ipFamilyOfUrl, type DrillRecord, type DrillVip, type TestWriteResults } from "./record.ts";
import { mergeBalancerStatePeriods, type TimeSpan } from "./spans.ts";

/** The measured impact of a fault. Times are in milliseconds. */
export interface DrillMetrics {
  /** Request counts and the longest outage for external IPv4 clients, HTTP and HTTPS combined. */
  ipv4?: IpFamilyMetrics;
  ipv6?: IpFamilyMetrics;
  /** The longest outage of an internal server's pings to an external address, in milliseconds. */
  gateway?: number;
  /** The longest outage of an internal server's pings to the internal VIP, in milliseconds. */
  internalVip?: number;
  writes?: WriteMetrics;
  /** The total time during which a VIP was on more than one load balancer. */
  splitBrainMs: number;
  /** The total time during which the IPv4 and IPv6 VIPs were both assigned, but to different load balancers. */
  familiesSplitMs: number;
  /** The number of times that the VIPs moved to another load balancer. */
  vipMoves: number;
  /**
   * The time from reverting the fault until one load balancer held all VIPs, the others were ready, and no request
   * failed.
   */
  heal: number;
}

export interface IpFamilyMetrics extends OutageStatistics {
  /** Request counts and the longest outage for each URL scheme (http, https). */
  byScheme: { [scheme: string]: OutageStatistics };
}

export interface WriteMetrics {
  acknowledged: number;
  /** The number of acknowledged writes that were missing afterwards. Absent if the writes could not be read back. */
  lost?: number;
  /** The longest time without an acknowledged test write, in milliseconds. */
  longest: number;
}

export function computeDrillMetrics(record: DrillRecord): DrillMetrics {
  const { startedAt, endedAt } = record;
  const spans = mergeBalancerStatePeriods(record, startedAt - 2000, endedAt);
  const holdersOf = (vip: DrillVip, samples: (typeof spans)[number]["samples"]): string =>
    record.balancerSamples
      .filter((_, lane) => samples[lane]?.heldVips.includes(vip.address))
      .map(({ machine }) => machine)
      .join();
  const vipsOfKind = (kind: DrillVip["kind"]): DrillVip[] => record.vips.filter((vip) => vip.kind === kind);
  const splitBrainMs = spans.filter(({ samples }) => record.vips.some((vip) => holdersOf(vip, samples).includes(",")));
  const [ipv4Vip, ipv6Vip] = [vipsOfKind("ipv4")[0], vipsOfKind("ipv6")[0]];
  const splitSpans = spans.filter(({ samples }) => {
    if (!ipv4Vip || !ipv6Vip) return false;
    const [holders4, holders6] = [holdersOf(ipv4Vip, samples), holdersOf(ipv6Vip, samples)];
    return holders4 !== "" && holders6 !== "" && holders4 !== holders6;
  });
  const masters = spans
    .map(({ samples }) => record.vips.map((vip) => holdersOf(vip, samples)))
    .filter((holders) => holders.every((each) => each !== "" && !each.includes(",") && each === holders[0]))
    .map((holders) => holders[0]);
  const [internal] = vipsOfKind("internal");
  const outboundPings = record.pings.filter(({ url }) => url !== internal?.address);
  const internalVipPings = record.pings.filter(({ url }) => url === internal?.address);
  return {
    ...computeIpFamilyMetrics(record, "ipv4"),
    ...computeIpFamilyMetrics(record, "ipv6"),
    ...(outboundPings.length === 0 ? {} : { gateway: measureOutage(outboundPings).longest }),
    ...(internalVipPings.length === 0 ? {} : { internalVip: measureOutage(internalVipPings).longest }),
    ...(record.writes && { writes: computeWriteMetrics(record.writes, record.healed) }),
    splitBrainMs: sumDurations(splitBrainMs),
    familiesSplitMs: sumDurations(splitSpans),
    vipMoves: masters.filter((master, index) => index > 0 && master !== masters[index - 1]).length,
    heal: Math.round(Math.max(0, findLastFailureTime(record) - record.healed)),
  };
}

/**
 * Counts acknowledged and lost test writes, and measures the longest write outage. The outage is measured between
 * acknowledgements, because a write may block during a failover and then succeed. If writes never resume, the outage
 * lasts until the end of the drill.
 */
export function computeWriteMetrics(
  { attempts, kept }: Pick<TestWriteResults, "attempts" | "kept">,
  revertedAt: number,
): WriteMetrics {
  const acknowledged = attempts.filter(({ ok }) => ok);
  const end = attempts.reduce((latest, { at }) => Math.max(latest, at), revertedAt);
  const times = acknowledged.map(({ at, milliseconds }) => at + milliseconds).sort((a, b) => a - b);
  const longest = times.reduce((most, at, index) => Math.max(most, (times[index + 1] ?? end) - at), 0);
  const persisted = new Set(kept);
  return {
    acknowledged: acknowledged.length,
    ...(kept && { lost: acknowledged.filter(({ url }) => !persisted.has(url)).length }),
    longest: Math.round(longest),
  };
}

function computeIpFamilyMetrics(record: DrillRecord, ipFamily: "ipv4" | "ipv6"): Partial<DrillMetrics> {
  const attempts = record.attempts.filter(({ url }) => ipFamilyOfUrl(url) === ipFamily);
  if (attempts.length === 0) return {};
  const schemes = sortUnique(attempts.map(({ url }) => new URL(url).protocol.replace(":", "")));
  const byScheme = Object.fromEntries(
    schemes.map((scheme) => [scheme, measureOutage(attempts.filter(({ url }) => url.startsWith(`${scheme}:`)))]),
  );
  const all = Object.values(byScheme);
  return {
    [ipFamily]: {
      sent: attempts.length,
      failed: all.reduce((sum, { failed }) => sum + failed, 0),
      longest: Math.max(...all.map(({ longest }) => longest)),
      byScheme,
    },
  };
}

/**
 * Returns the time from the start of the fault until no more requests failed, and the VIPs had one holder other than
 * the faulty load balancer. Only the duration of the fault is considered.
 */
export function measureRecoveryMs(record: DrillRecord): number {
  const { startedAt, healed, attempts, active, balancerSamples } = record;
  // Reverting a partition takes a moment, in which the sides meet again.
  const end = healed - 1000;
  const failures = attempts.filter(({ ok, at }) => !ok && at < end).map(({ at }) => at);
  const unmoved = mergeBalancerStatePeriods(record, startedAt, end).filter(({ samples }) => {
    const holders = balancerSamples.filter((_, lane) => samples[lane]?.heldVips.length);
    return holders.length !== 1 || (holders[0]!.machine === active && !record.fault.recovery?.keepsVips);
  });
  const last = [...failures, ...unmoved.map(({ to }) => to)].reduce((latest, at) => Math.max(latest, at), startedAt);
  return Math.round(last - startedAt);
}

/** Returns the last time that a request failed or VRRP was unhealthy, or -Infinity if neither happened. */
function findLastFailureTime(record: DrillRecord): number {
  const failures = [...record.attempts, ...record.pings, ...(record.writes?.attempts ?? [])]
    .filter(({ ok }) => !ok)
    .map(({ at, milliseconds }) => at + milliseconds);
  const unhealthySpanEnds = mergeBalancerStatePeriods(record, record.startedAt, record.endedAt)
    .filter(({ samples }) => !isVrrpHealthy(record, samples))
    .map(({ to }) => to);
  return [...failures, ...unhealthySpanEnds].reduce((latest, each) => Math.max(latest, each), -Infinity);
}

/** Whether one load balancer holds every VIP and all others are ready to take over. */
function isVrrpHealthy(
  record: DrillRecord,
  samples: ReturnType<typeof mergeBalancerStatePeriods>[number]["samples"],
): boolean {
  const masters = samples.filter((each) => each?.state === "MASTER");
  return (
    samples.every((each) => each !== undefined && each.haproxy && ["MASTER", "BACKUP"].includes(each.state)) &&
    masters.length === 1 &&
    record.vips.every((vip) =>
      samples.every((each) => each!.heldVips.includes(vip.address) === (each!.state === "MASTER")),
    )
  );
}

function sumDurations(spans: readonly TimeSpan[]): number {
  return Math.round(spans.reduce((sum, { from, to }) => sum + to - from, 0));
}
