import type { Record, Sample } from "../measure/record";
import { spansOf } from "../measure/spans";
import { duration } from "./markup";

export interface Event {
  /** Milliseconds since the epoch. */
  at: number;
  /** Relative to the fault, e.g. `+3.08 s`. */
  when: string;
  what: string;
}

/** Lists the start and end of the fault and every state change of a load balancer, in chronological order. */
export function events(record: Record): Event[] {
  const entries: Omit<Event, "when">[] = [
    { at: record.began, what: `fault: ${record.fault.does}` },
    { at: record.healed, what: "fault reverted" },
  ];
  for (const lane of record.lanes) {
    const spans = spansOf(lane, record.began - 2500, record.ended);
    for (const [index, { from, sample }] of spans.entries()) {
      if (index === 0) continue;
      const descriptions = sample ? changes(sample, spans[index - 1]!.sample) : ["stops reporting"];
      entries.push(...descriptions.map((what) => ({ at: from, what: `${lane.machine} ${what}` })));
    }
  }
  return entries.sort((a, b) => a.at - b.at).map((event) => ({ ...event, when: relative(event.at - record.began) }));
}

function changes(current: Sample, previous: Sample | undefined): string[] {
  const descriptions: string[] = [];
  if (!previous) descriptions.push(`resumes reporting, in state ${stateName(current.state)}`);
  else if (previous.state !== current.state) descriptions.push(`becomes ${stateName(current.state)}`);
  const [previousVips, currentVips] = [previous?.holds ?? [], current.holds];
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
export function summary(record: Record): string {
  const failed = record.attempts.filter(({ ok }) => !ok).length;
  return `${record.attempts.length} requests, ${failed} of them failed; the fault lasted ${duration(record.healed - record.began)}`;
}

function relative(milliseconds: number): string {
  return `${milliseconds < 0 ? "−" : "+"}${(Math.abs(milliseconds) / 1000).toFixed(2)} s`;
}

function stateName(state: string): string {
  return state === "-" ? "undecided" : state;
}
