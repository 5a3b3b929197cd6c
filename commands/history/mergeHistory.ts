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
  /** The servers on which a step failed. */
  failedServers: string[];
}

/** An entry of `pulumi stack history --json`, whose times come from the operator's clock. */
export interface PulumiUpdate {
  startTime: string;
  /** Absent while the update runs. */
  endTime?: string;
  result: string;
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
  update?: PulumiUpdate | undefined;
}

/** Records without an ID that are further apart than this belong to different runs. */
const MAX_STEP_MS = 20 * 60_000;
const CLOCK_TOLERANCE_MS = 2000;
/** How far the operator's clock may be behind the servers', for a push to count as part of an update. */
const OPERATOR_CLOCK_TOLERANCE_MS = 60_000;
const PULUMI_RESULTS: Record<string, string> = { succeeded: "ok", failed: "failed", "in-progress": "running" };
const PUSHING_COMMANDS = ["up", "replace", "verify"];

/**
 * Combines the records of all servers into one entry per operation, oldest first.
 *
 * @param outputs the output of {@link READ_HISTORY_COMMAND}, by server
 * @param updates newest first. The servers don't learn how a first deployment ended, or that a deletion failed.
 */
export function mergeHistory(
  outputs: ReadonlyMap<string, string>,
  updates: readonly PulumiUpdate[] = [],
): HistoryEntry[] {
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
    if (event === "failed")
      addServers(entry.failedServers, /(?<=\bon=)\S+$/.exec(record.details)?.[0].split(",") ?? []);
    locked.set(id, { entry, lastTime: time });
  }
  for (const { entry, lastTime } of locked.values()) {
    const update = findUpdate(updates, entry.startedAt, Date.parse(lastTime) - CLOCK_TOLERANCE_MS);
    if (entry.command === "up" && entry.result === "ok" && update?.result === "failed") entry.result = "failed";
  }

  const pushers = [...locked.values()].filter(({ entry }) => PUSHING_COMMANDS.includes(entry.command));
  const others: MergedOperation[] = [];
  for (const record of records.filter(({ id }) => id === undefined)) {
    const { command, event, server, time } = record;
    // A first deployment has no servers to lock, and older versions took no lock, so only their pushes are recorded.
    let operation = command === "up" ? findPusher(pushers, time) : undefined;
    const update =
      command === "up" ? findUpdate(updates, time, Date.parse(time) - OPERATOR_CLOCK_TOLERANCE_MS) : undefined;
    if (!operation && update) operation = others.find((each) => each.update === update);
    else if (!operation && command !== "exec") {
      const last = others.findLast(({ entry }) => entry.command !== "exec" && entry.details === record.details);
      if (last && isNextStep(last, record)) operation = last;
    }
    // Pushes of secrets have no author.
    if (!operation && record.who === "" && event !== "failed") continue;
    const result = command === "exec" ? null : (PULUMI_RESULTS[update?.result ?? ""] ?? "ok");
    if (!operation) others.push((operation = { ...createOperation(record, result), update }));
    const { entry } = operation;
    if (time > operation.lastTime) operation.lastTime = time;
    if (event === "failed" && entry.result !== "running") entry.result = "failed";
    if (entry.who === "") Object.assign(entry, { who: record.who, details: record.details });
    addServers(event === "failed" ? entry.failedServers : entry.servers, [server]);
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
  return { entry: { startedAt: time, who, command, details, result, servers: [], failedServers: [] }, lastTime: time };
}

function addServers(list: string[], servers: readonly string[]): void {
  list.push(...servers.filter((server) => !list.includes(server)));
  list.sort();
}

/** Finds the last update that had started at `time`, unless it had ended before `earliestEndMs`. */
function findUpdate(updates: readonly PulumiUpdate[], time: string, earliestEndMs: number): PulumiUpdate | undefined {
  const update = updates.find(({ startTime }) => Date.parse(startTime) <= Date.parse(time));
  return update?.endTime !== undefined && Date.parse(update.endTime) < earliestEndMs ? undefined : update;
}

/** Finds the operation that a push belongs to. Unless the operation succeeded, its last push may have outlived it. */
function findPusher(pushers: readonly MergedOperation[], time: string): MergedOperation | undefined {
  const pusher = pushers.findLast(({ entry }) => entry.startedAt < time);
  const tolerance = pusher?.entry.result === "ok" ? CLOCK_TOLERANCE_MS : MAX_STEP_MS;
  return pusher && Date.parse(time) - Date.parse(pusher.lastTime) <= tolerance ? pusher : undefined;
}

/** A deployment switches each server once, and stops at a failure. In `pulumi up`, other servers go on meanwhile. */
function isNextStep({ entry, lastTime }: MergedOperation, record: HistoryRecord): boolean {
  return (
    entry.command === record.command &&
    entry.who === record.who &&
    Date.parse(record.time) - Date.parse(lastTime) <= MAX_STEP_MS &&
    !entry.failedServers.includes(record.server) &&
    (entry.command === "up" ||
      ((entry.result === "ok" || record.event === "failed") && !entry.servers.includes(record.server)))
  );
}
