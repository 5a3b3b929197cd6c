import { formatUtc } from "../../core/base/format.ts";

/** A period that point-in-time recovery cannot reach, in RFC 3339 format. Its two ends are recoverable. */
export interface RecoveryGap {
  from: string;
  /** Null until a base backup has closed the gap. */
  until: string | null;
}

export function createRecoveryGap(fromSeconds: number, untilSeconds?: number): RecoveryGap {
  const format = (seconds: number): string => new Date(seconds * 1000).toISOString();
  return { from: format(fromSeconds), until: untilSeconds === undefined ? null : format(untilSeconds) };
}

/**
 * Reads the gaps from each server's output of `backup.sh look`. Only the server that lost its log reports an open gap.
 * After a change of backup node, the log that the previous one is about to upload is not a gap.
 */
export function parseRecoveryGaps(reports: readonly ReadonlyMap<string, string>[]): RecoveryGap[] {
  const closed = reports.find((report) => report.has("gaps"))?.get("gaps") ?? "";
  const openSince = reports.map((report) => Number(report.get("gap-since"))).filter((seconds) => seconds > 0);
  return [
    ...[...closed.matchAll(/\b(\d{1,11})-(\d{1,11})\b/g)]
      .filter(([, from]) => !reports.some((report) => report.get("chain-end") === from))
      .map(([, from, until]) => createRecoveryGap(Number(from), Number(until))),
    ...(openSince.length > 0 ? [createRecoveryGap(Math.max(...openSince))] : []),
  ];
}

export function describeRecoveryGap({ from, until }: RecoveryGap): string {
  return until === null ? `since ${formatUtc(from)}` : `from ${formatUtc(from)} to ${formatUtc(until)}`;
}
