import { setMaxListeners } from "node:events";
import { interruptSignal } from "../../clients/process/interruption.ts";

export interface LogEntry {
  microseconds: number;
  text: string;
}

/**
 * Prints the logs of several servers, sorted by time unless they are followed. Reports a server that fails, and
 * continues with the others.
 *
 * @param options `last` limits the merged entries to that many of the newest
 * @returns whether the logs of all servers were read
 */
export async function printMergedLogs<Server extends { name: string }>(
  servers: readonly Server[],
  { follow, last }: { follow: boolean; last?: number | undefined },
  readEntries: (server: Server, signal: AbortSignal) => AsyncIterable<LogEntry>,
): Promise<boolean> {
  const stop = new AbortController();
  setMaxListeners(0, stop.signal);
  interruptSignal.addEventListener("abort", () => stop.abort());
  let isComplete = true;

  const streams = servers.map(async function* (server) {
    try {
      yield* readEntries(server, stop.signal);
    } catch (error) {
      if (stop.signal.aborted) return;
      isComplete = false;
      console.error(`Cannot read the logs of ${server.name}: ${(error as Error).message}`);
    }
  });
  await Promise.all(
    (follow ? streams : [keepLast(mergeByTime(streams), last)]).map(async (entries) => {
      for await (const { text } of entries) {
        // The write fails when the reader of a pipe has exited, as in `ha-cluster logs --follow | head`.
        const error = await new Promise((resolve) => process.stdout.write(text, resolve));
        if (error) stop.abort();
      }
    }),
  );
  return isComplete;
}

async function* keepLast(entries: AsyncGenerator<LogEntry>, count: number | undefined): AsyncGenerator<LogEntry> {
  const held: LogEntry[] = [];
  for await (const entry of entries) {
    if (count === undefined) yield entry;
    else held.push(entry);
  }
  yield* held.slice(Math.max(0, held.length - (count ?? 0)));
}

/** Merges streams that are each sorted by time. */
async function* mergeByTime(streams: AsyncGenerator<LogEntry, void>[]): AsyncGenerator<LogEntry> {
  const heads = await Promise.all(streams.map((stream) => stream.next()));
  for (;;) {
    const times = heads.map((head) => (head.done ? Infinity : head.value.microseconds));
    const index = times.indexOf(Math.min(...times));
    const oldest = heads[index]!;
    if (oldest.done) return;
    yield oldest.value;
    heads[index] = await streams[index]!.next();
  }
}
