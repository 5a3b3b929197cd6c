import { columns } from "../operate/columns";
import type { Nodes } from "./nodes";

/** One backup. */
export interface Snapshot {
  /** Eight hexadecimal digits. */
  id: string;
  time: Date;
  /** Name of the cluster that took it. */
  cluster: string;
  engine: string;
  /** What tells the data of that cluster from those of one that was built anew under its name. */
  data: string;
  why: string;
}

const WHY: Record<string, string> = { schedule: "by the schedule", operator: "by hand", restore: "before a restore" };

/** All of the repository, the oldest first. Any database can say, also one whose data are gone. @throws what each says instead */
export async function snapshotsOf({ answered, silent }: Nodes): Promise<Snapshot[]> {
  const troubles = [...silent];
  for (const { name, ask } of answered) {
    const { code, stdout, stderr } = await ask("list");
    if (code === 0) return readSnapshots(stdout);
    troubles.push(`${name}: ${stderr.trim().replaceAll(/\s*\n/g, " ")}`);
  }
  throw new Error(["the repository can't be read (docs/backups.md):", ...troubles].join("\n"));
}

/** @param json of `restic snapshots`, which has `null` for none */
export function readSnapshots(json: string): Snapshot[] {
  const all = JSON.parse(json) as { id: string; time: string; hostname: string; tags: string[] }[] | null;
  return (all ?? [])
    .map(({ id, time, hostname, tags }) => {
      const tag = (name: string): string => tags.find((each) => each.startsWith(`${name}=`))?.split("=")[1] ?? "";
      const [engine, data, why] = [tag("engine"), tag("data"), tag("why")];
      return { id: id.slice(0, 8), time: new Date(time), cluster: hostname, engine, data, why };
    })
    .sort((a, b) => a.time.getTime() - b.time.getTime());
}

export function timeOf({ time }: Snapshot): string {
  return `${time.toISOString().slice(0, 19).replace("T", " ")} UTC`;
}

/** Each cluster's under a line of their own, that with the newest one last. */
export function table(snapshots: readonly Snapshot[]): string {
  const clusters = [...new Set(snapshots.map(({ data }) => data).reverse())].reverse();
  const parts = clusters.map((data) => {
    const its = snapshots.filter((each) => each.data === data);
    const rows = columns(its.map((each) => [each.id, timeOf(each), WHY[each.why] ?? each.why]));
    return [`cluster ${its[0]!.cluster} (${its[0]!.engine}, data ${data})`, ...rows.map((row) => `  ${row}`)].join(
      "\n",
    );
  });
  return parts.join("\n\n") || "no backups yet: npm run backup -- now";
}

/** @param engine of the cluster that is to load it @throws where there is no such backup, or of another engine */
export function snapshotCalled(id: string, snapshots: readonly Snapshot[], engine: string): Snapshot {
  const found = snapshots.find((each) => each.id === id);
  if (!found) throw new Error(`there is no backup ${id}; there are:\n${table(snapshots)}`);
  if (found.engine !== engine)
    throw new Error(
      `backup ${id} is of ${found.engine}, and this cluster has ${engine}: build one with \`database.engine: ${found.engine}\``,
    );
  return found;
}
