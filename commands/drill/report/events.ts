import type { DrillRecord, BalancerStateSample } from "../record.ts";
import { convertSamplesToTimeSpans } from "../spans.ts";
import { formatMilliseconds } from "../../shared/html.ts";

export interface DrillEvent {
  /** When the event happened, in milliseconds since the epoch. */
  at: number;
  /** The event's time since the start of the fault, formatted for display, such as `+3.08 s`. */
  when: string;
  what: string;
}

/** Lists the start and end of the fault and every state change of a load balancer, in chronological order. */
export function listDrillEvents(record: DrillRecord): DrillEvent[] {
  const entries: Omit<DrillEvent, "when">[] = [
    { at: record.startedAt, what: `fault: ${record.fault.description}` },
    { at: record.healed, what: "fault reverted" },
  ];
  for (const lane of record.balancerSamples) {
    const spans = convertSamplesToTimeSpans(lane, record.startedAt - 2500, record.endedAt);
    for (const [index, { from, sample }] of spans.entries()) {
      if (index === 0) continue;
      const descriptions = sample
        ? describeBalancerStateChanges(sample, spans[index - 1]!.sample)
        : ["stops reporting"];
      entries.push(...descriptions.map((what) => ({ at: from, what: `${lane.machine} ${what}` })));
    }
  }
  return entries
    .sort((a, b) => a.at - b.at)
    .map((event) => ({ ...event, when: formatTimeOffset(event.at - record.startedAt) }));
}

function describeBalancerStateChanges(
  current: BalancerStateSample,
  previous: BalancerStateSample | undefined,
): string[] {
  const descriptions: string[] = [];
  if (!previous) descriptions.push(`resumes reporting, in state ${formatVrrpState(current.state)}`);
  else if (previous.state !== current.state) descriptions.push(`becomes ${formatVrrpState(current.state)}`);
  const [previousVips, currentVips] = [previous?.heldVips ?? [], current.heldVips];
  const [gained, lost] = [
    currentVips.filter((address) => !previousVips.includes(address)),
    previousVips.filter((address) => !currentVips.includes(address)),
  ];
  if (gained.length > 0) descriptions.push(`acquires ${gained.join(", ")}`);
  if (lost.length > 0) descriptions.push(`releases ${lost.join(", ")}`);
  if (previous && previous.haproxy !== current.haproxy)
    descriptions.push(current.haproxy ? "passes the HAProxy check again" : "fails the HAProxy check");
  return descriptions;
}

/** Summarizes the request counts and the duration of the fault in one sentence. */
export function summarizeDrill(record: DrillRecord): string {
  const failed = record.attempts.filter(({ ok }) => !ok).length;
  return `${record.attempts.length} requests, ${failed} of them failed; the fault lasted ${formatMilliseconds(record.healed - record.startedAt)}`;
}

function formatTimeOffset(milliseconds: number): string {
  return `${milliseconds < 0 ? "−" : "+"}${(Math.abs(milliseconds) / 1000).toFixed(2)} s`;
}

function formatVrrpState(state: string): string {
  return state === "-" ? "undecided" : state;
}
