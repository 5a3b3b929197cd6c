import { formatUtc } from "../../core/base/format.ts";
import { PROTOCOL_TOKENS } from "../../core/push/scriptConstants.ts";
import { type ResticSnapshot, fetchSnapshotsJson, parseResticSnapshots } from "./list.ts";
import { runBackupCommand, type BackupNodes, chooseScratchNode, describeBackupFailure } from "./nodes.ts";
import { createRecoveryGap, describeRecoveryGap, type RecoveryGap } from "./recoveryGaps.ts";

/**
 * A base backup and the unbroken sequence of transaction log segments that follows it. Times are seconds since the
 * epoch. See core/tiers/backup/server/backup-logs.sh.
 */
export interface TransactionLogChain extends Pick<ResticSnapshot, "cluster" | "data" | "isPhysical"> {
  base: string;
  from: number;
  until: number;
  /** Each segment also contains its predecessors from the number `first` on. Numbers start at 1. */
  parts: { id: string; until: number; first: number }[];
}

export async function listLogChains(nodes: BackupNodes): Promise<TransactionLogChain[]> {
  return parseLogChains(await fetchSnapshotsJson(nodes));
}

/** Groups the JSON of `restic snapshots` into base backups with their transaction log segments, oldest first. */
export function parseLogChains(json: string): TransactionLogChain[] {
  const all = parseResticSnapshots(json);
  return all
    .filter(({ why, isPhysical }) => isPhysical ?? why === "base")
    .flatMap(({ id: base, cluster, data, isPhysical }) => {
      // A node that is interrupted before recording an upload sends that transaction log segment again. Use the latest
      // copy, because the next segment continues from there.
      const sent = new Map(all.filter(({ tags }) => tags.base === base).map((each) => [Number(each.tags.part), each]));
      const parts: TransactionLogChain["parts"] = [];
      for (let next = sent.get(1); next; next = sent.get(parts.length + 1))
        parts.push({ id: next.id, until: Number(next.tags.until), first: Number(next.tags.first ?? next.tags.part) });
      const [from, until] = [Number(sent.get(1)?.tags.from), Number(parts.at(-1)?.until)];
      return from <= until ? [{ base, cluster, data, from, until, parts, ...(isPhysical && { isPhysical }) }] : [];
    })
    .sort((a, b) => a.from - b.from);
}

/** A continuous period that is available for point-in-time recovery. */
type RecoveryWindow = Pick<TransactionLogChain, "cluster" | "data" | "from" | "until">;

export function listRecoveryWindows(chains: readonly TransactionLogChain[]): RecoveryWindow[] {
  const windows: RecoveryWindow[] = [];
  for (const chain of chains) {
    const last = windows.findLast(({ data }) => data === chain.data);
    if (last && chain.from <= last.until + 1) last.until = Math.max(last.until, chain.until);
    else windows.push({ ...chain });
  }
  return windows;
}

/** Formats one line for each period that point-in-time recovery can restore to. */
export function describeRecoveryWindows(chains: readonly TransactionLogChain[]): string[] {
  return listRecoveryWindows(chains).map(
    ({ cluster, data, from, until }) =>
      `any time from ${formatEpochSeconds(from)} to ${formatEpochSeconds(until)} of cluster ${cluster} (data ${data})`,
  );
}

/**
 * Lists the periods between the recovery windows of each data set, unless a node is about to upload their log, and
 * after the last if a node reports it as broken.
 */
export function listRecoveryGaps(
  chains: readonly TransactionLogChain[],
  nodes?: BackupNodes,
): (RecoveryGap & { cluster: string; dataId: string })[] {
  return listRecoveryWindows(chains).flatMap(({ cluster, data, until }, index, windows) => {
    const next = windows.slice(index + 1).find((window) => window.data === data);
    const hasFlag = (name: string) => nodes?.reachable.some(({ flags }) => flags.includes(`${name} ${until}`));
    const isGap = next ? !hasFlag("chain-end") : hasFlag("gap-since");
    return isGap ? [{ cluster, dataId: data, ...createRecoveryGap(until, next?.from) }] : [];
  });
}

export function describeRecoveryGaps(chains: readonly TransactionLogChain[], nodes: BackupNodes): string[] {
  return listRecoveryGaps(chains, nodes).map(
    (gap) => `GAP: no log ${describeRecoveryGap(gap)} of cluster ${gap.cluster} (data ${gap.dataId})`,
  );
}

const formatEpochSeconds = (targetTime: number): string => formatUtc(new Date(targetTime * 1000));

/** Finds the newest base backup whose transaction log covers `targetTime`, which minimizes the replay. */
export function findLogChainForTime(
  targetTime: number,
  chains: readonly TransactionLogChain[],
): TransactionLogChain | undefined {
  return chains.findLast(({ from, until }) => from <= targetTime && targetTime <= until);
}

/** A time in seconds since the epoch, or the end of the log. */
export type RecoveryTarget = number | "latest";

export const getRecoveryTime = (chain: TransactionLogChain, target: RecoveryTarget): number =>
  target === "latest" ? chain.until : target;

/**
 * Formats the TIME argument of backup.sh. The log extends a fraction of a second beyond `until`, and "+" replays that
 * too. The scripts of earlier releases ignore the "+".
 */
export const formatRecoveryTarget = (chain: TransactionLogChain, target: RecoveryTarget): string =>
  target === "latest" ? `${chain.until}+` : String(target);

/** Formats the log replay arguments for backup.sh: the target time, the base backup's ID and the log segment IDs. */
export function formatLogReplayArguments(chain: TransactionLogChain, target: RecoveryTarget): string {
  return [formatRecoveryTarget(chain, target), chain.base, ...listLogPartsUntil(chain, target)].join(" ");
}

/** Returns the IDs of the log segments that a replay up to `target` needs. */
export function listLogPartsUntil({ parts }: TransactionLogChain, target: RecoveryTarget): string[] {
  const ids: string[] = [];
  let number = target === "latest" ? parts.length : parts.findIndex(({ until }) => until >= target) + 1;
  while (number > 0) {
    const { id, first } = parts[number - 1]!;
    ids.unshift(id);
    number = Math.min(first, number) - 1;
  }
  return ids;
}

/**
 * Uploads the last few minutes of the transaction log. Runs on every node, because the node that has them may no longer
 * be the one that takes backups.
 */
export async function uploadLatestLogs(nodes: BackupNodes, log: (text: string) => void): Promise<void> {
  for (const node of nodes.reachable) {
    const sent = await node.run("send");
    if (sent.code !== 0)
      log(`${node.name} failed to upload its latest transaction log: ${describeBackupFailure(node, sent)}`);
  }
}

/**
 * Uploads the latest transaction log, and finds the log chain that covers the given time.
 *
 * @param sourceDataId the data set ID of the source cluster, if that is not this cluster
 * @throws if no log covers that time, listing the available periods
 */
export async function requireLogChainForTime(
  nodes: BackupNodes,
  targetTime: number,
  sourceDataId: string | undefined,
  log: (text: string) => void,
): Promise<TransactionLogChain> {
  await uploadLatestLogs(nodes, log);
  const chains = await listLogChains(nodes);
  const dataId = sourceDataId ?? (await runBackupCommand(chooseScratchNode(nodes), "data"));
  const chain = findLogChainForTime(
    targetTime,
    chains.filter(({ data }) => data === dataId),
  );
  if (!chain) {
    const available =
      describeRecoveryWindows(chains).join("\n") ||
      "none. Logs are kept according to `backup.logDays` (docs/backups.md).";
    throw new Error(
      `No log covers ${formatEpochSeconds(targetTime)} for data set ${dataId}. To use the transaction log of another cluster, add --from with the ID of any of its backups. Available periods:\n${available}`,
    );
  }
  return chain;
}

/**
 * Creates a dump of one database as of the given time by replaying the transaction log. The running databases are not
 * changed.
 *
 * @param source the log chain, or, for a time, the data set ID for {@link requireLogChainForTime}
 * @returns the ID of the new backup
 */
export async function createPointInTimeBackup(
  nodes: BackupNodes,
  target: RecoveryTarget,
  source: TransactionLogChain | string | undefined,
  log: (text: string) => void,
): Promise<string> {
  const chain = typeof source === "object" ? source : await requireLogChainForTime(nodes, Number(target), source, log);
  const backupNode = chooseScratchNode(nodes);
  log(`replaying the transaction log of cluster ${chain.cluster} on ${backupNode.name}`);
  const output = await runBackupCommand(
    backupNode,
    `moment ${chain.cluster} ${chain.data} ${formatLogReplayArguments(chain, target)}`,
  );
  log(output);
  return parseNewSnapshotId(output);
}

/** Extracts the ID of the newly created restic snapshot from the output of `backup.sh`. */
export function parseNewSnapshotId(output: string): string {
  const [, id] = new RegExp(`\\b(\\w{8})${PROTOCOL_TOKENS.BACKUP_SUCCESS_MARKER}`).exec(output) ?? [];
  if (id === undefined)
    throw new Error("The server did not report the id of the new backup. To find it, run: ha-cluster backup list");
  return id;
}
