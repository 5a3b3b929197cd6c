import { parseArgs } from "node:util";
import { entriesOf, newestOfEach, readSnapshots, snapshotCalled, table, utc } from "../backup/list";
import { readChains, replayOf, stretches } from "../backup/moments";
import { about, must, the } from "../backup/nodes";
import { unlessInterrupted } from "../operate/interruption";
import { withDatabases } from "./databases";
import { say, verb } from "./verb";
import { WHICH, WHICH_USAGE } from "./which";

const USAGE = `npm run backup -- [OPTION…] now|list|check [ID]   backups of the databases; see docs/backups.md
  now                  takes one of each, whatever the schedule says, on a server that does not write
  list                 all that the repository has, also of other clusters
  check [ID]           restores it into a scratch instance on that server, and compares a checksum of every table;
                       without ID the newest of each database, and the newest log is replayed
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
    const entries = await unlessInterrupted(entriesOf(nodes));
    const [snapshots, chains] = [readSnapshots(entries), readChains(entries)];
    if (does === "list") return say([table(snapshots), ...stretches(chains)].join("\n"), 0);
    const ids = id === undefined ? newestOfEach(snapshots).map((each) => each.id) : [id];
    if (ids.length === 0) return say(table(snapshots), 1);
    const checked = ids.map((each) => snapshotCalled(each, snapshots, engine));
    for (const { id: each, database, cluster, time } of checked) {
      console.log(`checking backup ${each} of ${database} of cluster ${cluster}, ${utc(time)}`);
      console.log(await unlessInterrupted(must(the("taker", about(database, nodes)), `check ${each}`)));
    }
    const chain = chains.findLast(({ data }) => data === checked[0]!.data);
    if (id !== undefined || !chain) return 0;
    return say(await unlessInterrupted(must(the("taker", nodes), `replay ${replayOf(chain, chain.until)}`)), 0);
  });
}

void verb(main, 1);
