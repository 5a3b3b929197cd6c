import type { BalancerStateHistory, DrillRecord, BalancerStateSample } from "./record.ts";
import { MAX_STATE_SAMPLE_GAP_MS } from "./record.ts";

/** A period of a drill during which a load balancer's state did not change. */
export interface TimeSpan {
  from: number;
  to: number;
}

/** A load balancer's state during one period of a drill. `sample` is undefined if the server recorded nothing. */
export interface BalancerStatePeriod extends TimeSpan {
  sample: BalancerStateSample | undefined;
}

/** Converts a load balancer's recorded states into consecutive periods of unchanged state, from `from` to `to`. */
export function convertSamplesToTimeSpans(
  { samples }: BalancerStateHistory,
  from: number,
  to: number,
): BalancerStatePeriod[] {
  const spans: BalancerStatePeriod[] = [];
  const addSpan = (begin: number, end: number, sample: BalancerStateSample | undefined): void => {
    const span = { from: Math.max(begin, from), to: Math.min(end, to), sample };
    if (span.to <= span.from) return;
    const last = spans.at(-1);
    if (last && isSameBalancerState(last.sample, sample)) last.to = span.to;
    else spans.push(span);
  };
  addSpan(from, samples[0]?.at ?? to, undefined);
  for (const [index, sample] of samples.entries()) {
    const next = samples[index + 1]?.at ?? to;
    // A load balancer records its state five times a second. Treat a long pause between records as server downtime.
    const end = next - sample.at > MAX_STATE_SAMPLE_GAP_MS ? sample.at : next;
    addSpan(sample.at, end, sample);
    addSpan(end, next, undefined);
  }
  return spans;
}

/** Combines the recorded states of all load balancers into periods during which none of them changed state. */
export function mergeBalancerStatePeriods(
  record: Pick<DrillRecord, "balancerSamples">,
  from: number,
  to: number,
): (TimeSpan & { samples: (BalancerStateSample | undefined)[] })[] {
  const balancerSamples = record.balancerSamples.map((lane) => convertSamplesToTimeSpans(lane, from, to));
  const boundaries = [
    ...new Set(balancerSamples.flatMap((spans) => spans.flatMap((span) => [span.from, span.to]))),
  ].sort((a, b) => a - b);
  const next = balancerSamples.map(() => 0);
  return boundaries.slice(0, -1).map((boundary, index) => ({
    from: boundary,
    to: boundaries[index + 1]!,
    samples: balancerSamples.map((spans, lane) => {
      while ((spans[next[lane]!]?.to ?? Infinity) <= boundary) next[lane]!++;
      return spans[next[lane]!]?.sample;
    }),
  }));
}

function isSameBalancerState(one: BalancerStateSample | undefined, other: BalancerStateSample | undefined): boolean {
  if (!one || !other) return one === other;
  return one.state === other.state && one.haproxy === other.haproxy && one.heldVips.join() === other.heldVips.join();
}
