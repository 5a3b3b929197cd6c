/** A write that a server has acknowledged, as workload.py prints it. Times are seconds on the client's clock. */
export interface AcknowledgedWrite {
  id: number;
  server: string;
  /** Each promotion begins a later timeline. */
  timeline: number;
  sentAt: number;
  acknowledgedAt: number;
}

/** Returns the acknowledged writes that the database no longer has. */
export function findLostWrites(history: AcknowledgedWrite[], stored: ReadonlySet<number>): AcknowledgedWrite[] {
  return history.filter(({ id }) => !stored.has(id));
}

/**
 * Returns the writes that a server acknowledged although another had already replaced it. A write that was sent before
 * the successor's first acknowledgment doesn't count, because its answer may merely have been delayed.
 */
export function findSplitBrainWrites(history: AcknowledgedWrite[]): AcknowledgedWrite[] {
  const byTime = history.toSorted((a, b) => a.acknowledgedAt - b.acknowledgedAt);
  const firsts = [...Map.groupBy(byTime, ({ server, timeline }) => `${server} ${timeline}`).values()].flatMap(
    (writes) => writes.slice(0, 1),
  );
  return history.filter((write) =>
    firsts.some(
      (first) =>
        first.server !== write.server && first.timeline >= write.timeline && first.acknowledgedAt < write.sentAt,
    ),
  );
}
