import { shellConstant } from "../base/shell";
import { type Entry, entriesOf, readEntries, utc } from "./list";
import { must, type Nodes, the, whyOf } from "./nodes";

/** A base and the parts of the log that follow it without a gap; see tiers/backup/node/backup-logs.sh. Times are seconds since 1970. */
export interface Chain extends Pick<Entry, "cluster" | "data"> {
  base: string;
  from: number;
  until: number;
  parts: { id: string; until: number }[];
}

export async function chainsOf(nodes: Nodes): Promise<Chain[]> {
  return readChains(await entriesOf(nodes));
}

/** @param json of `restic snapshots` @returns the oldest first */
export function readChains(json: string): Chain[] {
  const all = readEntries(json);
  return all
    .filter(({ why }) => why === "base")
    .flatMap(({ id: base, cluster, data }) => {
      // A part is sent again where its node was cut before it took note; the next one follows the last of them.
      const sent = new Map(all.filter(({ tags }) => tags.base === base).map((each) => [Number(each.tags.part), each]));
      const parts: Chain["parts"] = [];
      for (let next = sent.get(1); next; next = sent.get(parts.length + 1))
        parts.push({ id: next.id, until: Number(next.tags.until) });
      const [from, until] = [Number(sent.get(1)?.tags.from), Number(parts.at(-1)?.until)];
      return from <= until ? [{ base, cluster, data, from, until, parts }] : [];
    })
    .sort((a, b) => a.from - b.from);
}

/** A line for each stretch of time to any second of which a cluster's databases can be brought back. */
export function stretches(chains: readonly Chain[]): string[] {
  const joined: Chain[] = [];
  for (const chain of chains) {
    const last = joined.findLast(({ data }) => data === chain.data);
    if (last && chain.from <= last.until + 1) last.until = Math.max(last.until, chain.until);
    else joined.push({ ...chain });
  }
  return joined.map(
    ({ cluster, data, from, until }) =>
      `any moment from ${text(from)} to ${text(until)} of cluster ${cluster} (data ${data})`,
  );
}

const text = (second: number): string => utc(new Date(second * 1000));

/** @returns seconds since 1970 @throws for anything but a date, a time and a zone: the operator's may not be that of the logs they read */
export function readMoment(given: string): number {
  const [, date, time, zone] = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d) ?(Z|UTC|[+-]\d\d:\d\d)$/.exec(given) ?? [];
  const local = `${date ?? ""}T${time ?? ""}`;
  const moment = Date.parse(`${local}${zone?.replace("UTC", "Z") ?? ""}`);
  // February 30 would be taken for a day in March.
  if (Number.isNaN(moment) || !new Date(`${local}Z`).toISOString().startsWith(local))
    throw new Error(
      `--at ${given}: write a date, a time and its zone, as '2026-12-27 14:05:00 UTC' or 2026-12-27T15:05:00+01:00`,
    );
  return moment / 1000;
}

/** The one with the least to replay. */
export function chainWith(second: number, chains: readonly Chain[]): Chain | undefined {
  return chains.findLast(({ from, until }) => from <= second && second <= until);
}

/** For backup.sh: "SECOND BASE PART…". */
export function replayOf({ base, parts }: Chain, second: number): string {
  const needed = parts.slice(0, parts.findIndex(({ until }) => until >= second) + 1);
  return [second, base, ...needed.map(({ id }) => id)].join(" ");
}

/**
 * Has the backup made that a cluster would have taken at that second. Nothing that serves is touched.
 *
 * @param other the data of that cluster, where it is not this one
 * @returns its id
 * @throws with the moments that there are
 */
export async function backupAt(
  nodes: Nodes,
  second: number,
  other: string | undefined,
  say: (text: string) => void,
): Promise<string> {
  // The last minutes are on the servers alone, maybe on one that has the turn no more.
  for (const node of nodes.answered) {
    const sent = await node.ask("send");
    if (sent.code !== 0) say(`${node.name} does not send the end of its log: ${whyOf(node, sent)}`);
  }
  const taker = nodes.answered.find(({ is }) => is.includes("taker")) ?? the("writer", nodes);
  const [chains, meant] = [await chainsOf(nodes), other ?? (await must(taker, "data"))];
  const chain = chainWith(
    second,
    chains.filter(({ data }) => data === meant),
  );
  if (!chain) {
    const others = stretches(chains).join("\n") || "none, as `backup.logDays` keeps them (docs/backups.md)";
    throw new Error(
      `no log has ${text(second)} of data ${meant}. For another cluster's add --from, with any of its backups. There is\n${others}`,
    );
  }
  say(`replaying the log of cluster ${chain.cluster} on ${taker.name}`);
  const said = await must(taker, `moment ${chain.cluster} ${chain.data} ${replayOf(chain, second)}`);
  say(said);
  return newSnapshotId(said);
}

const TAKEN_TOKEN = shellConstant("tiers/backup/node/backup-take.sh", "BACKUP_TAKEN_TOKEN");

/** The id of the snapshot that `backup.sh` reports as taken. */
export function newSnapshotId(output: string): string {
  const [, id] = new RegExp(`\\b(\\w{8})${TAKEN_TOKEN}`).exec(output) ?? [];
  if (id === undefined)
    throw new Error("The server did not report the id of the new backup. To find it, run: npm run backup -- list");
  return id;
}
