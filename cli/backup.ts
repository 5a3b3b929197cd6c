import { parseArgs } from "node:util";
import { type Snapshot, snapshotCalled, snapshotsOf, table, timeOf } from "../backup/list";
import { must, the } from "../backup/nodes";
import { unlessInterrupted } from "../operate/interruption";
import { withDatabases } from "./databases";
import { say, verb } from "./verb";
import { WHICH, WHICH_USAGE } from "./which";

const USAGE = `npm run backup -- [OPTION…] now|list|check [ID]   backups of the database; see docs/backups.md
  now                  takes one, whatever the schedule says, on a database that does not write
  list                 all that the repository has, also of other clusters
  check [ID]           restores it, or the newest, into a scratch instance on that database, and compares a checksum of every table
${WHICH_USAGE}
Exit code: 0 done; 1 not done, and it says why; 2 wrong usage.`;

const OPTIONS = { ...WHICH, help: { type: "boolean", short: "h", default: false } } as const;

function read() {
  const { values, positionals } = parseArgs({ options: OPTIONS, allowPositionals: true });
  const [does = "", id, ...more] = positionals;
  if (values.help) return { values };
  if (!["now", "list", "check"].includes(does))
    throw new Error(`first comes now, list or check${does && `, not ${does}`}`);
  if (more.length > 0 || (id !== undefined && does !== "check")) throw new Error(`too many words for ${does}`);
  return { values, does, id };
}

async function main(): Promise<number> {
  let given: ReturnType<typeof read>;
  try {
    given = read();
  } catch (error) {
    return say(`${(error as Error).message}\n\n${USAGE}`, 2);
  }
  const { values, does, id } = given;
  if (values.help) return say(USAGE, 0);
  return withDatabases(values, async ({ nodes, engine }) => {
    if (does === "now") return say(await unlessInterrupted(must(the("taker", nodes), "now")), 0);
    const snapshots = await unlessInterrupted(snapshotsOf(nodes));
    if (does === "list") return say(table(snapshots), 0);
    const newest: Snapshot | undefined = snapshots.findLast(({ why }) => why !== "restore");
    if (id === undefined && !newest) return say(table(snapshots), 1);
    const snapshot = snapshotCalled(id ?? newest!.id, snapshots, engine);
    console.log(`checking backup ${snapshot.id} of cluster ${snapshot.cluster}, ${timeOf(snapshot)}`);
    return say(await unlessInterrupted(must(the("taker", nodes), `check ${snapshot.id}`)), 0);
  });
}

void verb(main, 1);
