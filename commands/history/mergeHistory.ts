import { parseLockHolder } from "../../clients/ssh/lock/lockSession.ts";

/** Prints a server's records, each after its file's name and a colon. */
export const READ_HISTORY_COMMAND = `sh -c 'cd /var/lib/ha-cluster && grep -asH . operations.1 operations pushes; cd /run/ha-cluster && grep -sH . operation; :'`;

/** An entry in the output of `ha-cluster history --json`. */
export interface HistoryEntry {
  startedAt: string;
  who: string;
  command: string;
  details: string;
  /** `ok`, `failed`, `interrupted` or `running`. Null for `exec`, whose result is not recorded. */
  result: string | null;
  /** The servers whose files or release were changed, or on which `exec` ran. */
  servers: string[];
}

interface HistoryRecord extends Pick<HistoryEntry, "who" | "command" | "details"> {
  time: string;
  server: string;
  event: string;
  /** Only for operations that held the lock. */
  id?: string;
}

interface MergedOperation {
  entry: HistoryEntry;
  lastTime: string;
}

/** Records without an ID that are further apart than this belong to different runs. */
const MAX_STEP_MS = 20 * 60_000;
const CLOCK_TOLERANCE_MS = 2000;
const PUSHING_COMMANDS = ["up", "replace", "verify"];

/**
 * Combines the records of all servers into one entry per operation, oldest first.
 *
 * @param outputs the output of {@link READ_HISTORY_COMMAND}, by server
 */
export function mergeHistory(outputs: ReadonlyMap<string, string>): HistoryEntry[] {
  const records = [...outputs]
    .flatMap(([server, text]) => text.split("\n").flatMap((line) => parseRecord(server, line) ?? []))
    .sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
  const runningIds = [...outputs.values()].map((text) => parseLockHolder(/^operation:.*/m.exec(text)?.[0])?.id);
  const locked = new Map<string, MergedOperation>();
  for (const record of records) {
    const { id, event, time } = record;
    if (id === undefined) continue;
    const { entry } = locked.get(id) ?? createOperation(record, runningIds.includes(id) ? "running" : "interrupted");
    if (event !== "started") entry.result = event;
    locked.set(id, { entry, lastTime: time });
  }

  const pushers = [...locked.values()].filter(({ entry }) => PUSHING_COMMANDS.includes(entry.command));
  const others: MergedOperation[] = [];
  for (const record of records.filter(({ id }) => id === undefined)) {
    const { command, event, server, time } = record;
    // A first deployment has no servers to lock, and older versions took no lock, so only their pushes are recorded.
    let operation = command === "up" ? findPusher(pushers, time) : undefined;
    if (!operation && command !== "exec") {
      const last = others.findLast(({ entry }) => entry.command !== "exec" && entry.details === record.details);
      if (last && isNextStep(last, record)) operation = last;
    }
    // Pushes of secrets have no author.
    if (!operation && record.who === "") continue;
    if (!operation) others.push((operation = createOperation(record, command === "exec" ? null : "ok")));
    const { entry } = operation;
    if (time > operation.lastTime) operation.lastTime = time;
    if (event === "failed" && entry.result !== "running") entry.result = "failed";
    if (event !== "failed") entry.servers = [...new Set([...entry.servers, server])].sort();
  }
  return [...locked.values(), ...others]
    .map(({ entry }) => entry)
    .sort((a, b) => Date.parse(a.startedAt) - Date.parse(b.startedAt));
}

function parseRecord(server: string, rawLine: string): HistoryRecord | undefined {
  const line = rawLine.replaceAll(/\p{Cc}/gu, "?");
  const {
    time,
    id,
    event,
    who = "",
    command = "up",
    details = "",
  } = /^operations(?:\.1)?:(?<time>\S+) (?:-|(?<id>\w+)) (?<event>\w+) (?<who>\S+) (?<command>\S+) ?(?<details>.*)/.exec(
    line,
  )?.groups ??
  /^pushes:(?<time>\S+) \w+ (?<event>\w+)(?: by (?<who>[^\s:]+)(?::(?<details>\S+))?)?:/.exec(line)?.groups ??
  {};
  return time && event && Date.parse(time) ? { server, time, id, event, who, command, details } : undefined;
}

function createOperation({ time, who, command, details }: HistoryRecord, result: string | null): MergedOperation {
  return { entry: { startedAt: time, who, command, details, result, servers: [] }, lastTime: time };
}

/** Finds the operation that a push belongs to. Unless the operation succeeded, its last push may have outlived it. */
function findPusher(pushers: readonly MergedOperation[], time: string): MergedOperation | undefined {
  const pusher = pushers.findLast(({ entry }) => entry.startedAt < time);
  const tolerance = pusher?.entry.result === "ok" ? CLOCK_TOLERANCE_MS : MAX_STEP_MS;
  return pusher && Date.parse(time) - Date.parse(pusher.lastTime) <= tolerance ? pusher : undefined;
}

/** A deployment switches each server once, and nothing succeeds after a failure. */
function isNextStep({ entry, lastTime }: MergedOperation, record: HistoryRecord): boolean {
  return (
    entry.command === record.command &&
    entry.who === record.who &&
    Date.parse(record.time) - Date.parse(lastTime) <= MAX_STEP_MS &&
    (entry.result === "ok" || record.event === "failed") &&
    (entry.command === "up" || !entry.servers.includes(record.server))
  );
}
