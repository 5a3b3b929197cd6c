import type { Lane, Record, Sample } from "./record";
import { SILENT } from "./record";

/** A period during which no state changed. */
export interface Span {
  from: number;
  to: number;
}

/** The state of a load balancer during a span. `sample` is undefined if it reported nothing. */
export interface LaneSpan extends Span {
  sample: Sample | undefined;
}

/** Converts the samples of a load balancer into contiguous spans that cover `from` to `to`. */
export function spansOf({ samples }: Lane, from: number, to: number): LaneSpan[] {
  const spans: LaneSpan[] = [];
  const addSpan = (begin: number, end: number, sample: Sample | undefined): void => {
    const span = { from: Math.max(begin, from), to: Math.min(end, to), sample };
    if (span.to <= span.from) return;
    const last = spans.at(-1);
    if (last && equal(last.sample, sample)) last.to = span.to;
    else spans.push(span);
  };
  addSpan(from, samples[0]?.at ?? to, undefined);
  for (const [index, sample] of samples.entries()) {
    const next = samples[index + 1]?.at ?? to;
    // Samples arrive five times a second. If the next one is overdue, assume that the server stopped at this one.
    const end = next - sample.at > SILENT ? sample.at : next;
    addSpan(sample.at, end, sample);
    addSpan(end, next, undefined);
  }
  return spans;
}

/** Combines the samples of all load balancers into spans during which none of them changed state. */
export function sideBySide(
  record: Pick<Record, "lanes">,
  from: number,
  to: number,
): (Span & { samples: (Sample | undefined)[] })[] {
  const lanes = record.lanes.map((lane) => spansOf(lane, from, to));
  const boundaries = [...new Set(lanes.flatMap((spans) => spans.flatMap((span) => [span.from, span.to])))].sort(
    (a, b) => a - b,
  );
  const next = lanes.map(() => 0);
  return boundaries.slice(0, -1).map((boundary, index) => ({
    from: boundary,
    to: boundaries[index + 1]!,
    samples: lanes.map((spans, lane) => {
      while ((spans[next[lane]!]?.to ?? Infinity) <= boundary) next[lane]!++;
      return spans[next[lane]!]?.sample;
    }),
  }));
}

function equal(one: Sample | undefined, other: Sample | undefined): boolean {
  if (!one || !other) return one === other;
  return one.state === other.state && one.haproxy === other.haproxy && one.holds.join() === other.holds.join();
}
