import { parseArgs } from "node:util";
import { snapshotCalled, snapshotsOf, storeIn, utc } from "../backup/list";
import { backupAt, readMoment } from "../backup/moments";
import { about, must, type Nodes, the } from "../backup/nodes";
import { isShut, reopen as open, restore } from "../backup/restore";
import { interruption, unlessInterrupted } from "../operate/interruption";
import { agreed } from "./agreed";
import { type Databases, withDatabases } from "./databases";
import { say, verb } from "./verb";
import { WHICH, WHICH_USAGE } from "./which";
import { OWN } from "../tiers/database/users/users";

const USAGE = `npm run restore -- [OPTION…] --from ID | --at TIME   puts a backup in the place of its database or store; see docs/backups.md
  --from ID            one of \`npm run backup -- list\`, also of another cluster
  --at TIME            what it was just before that second, as '2026-12-27 14:05:00 UTC'; needs \`backup.logDays\`.
                       Beside it, --from says of which cluster, and of which database
  --database NAME      for --at and --reopen: another than ${OWN}
  --beside             as another database instead, NAME_ID, or as keys or indices restored-ID…; applications go on with theirs
  --untried            it is not loaded into a scratch instance first: half the time, and no room beside the data
  --discard            what the database has now is not backed up first
  --reopen             in the place of --from: lets applications in again after a restore that has not come to its end
  --yes                does not ask
${WHICH_USAGE}
Exit code: 0 done; 1 not done, and it says how the database stands; 2 wrong usage.`;

const flag = { type: "boolean", default: false } as const;
const OPTIONS = {
  ...WHICH,
  from: { type: "string" },
  at: { type: "string" },
  database: { type: "string" },
  beside: flag,
  untried: flag,
  discard: flag,
  reopen: flag,
  yes: flag,
  help: { ...flag, short: "h" },
} as const;

function read() {
  const { values } = parseArgs({ options: OPTIONS });
  const { from, at, database, beside, discard, reopen, help } = values;
  if ((from ?? at) === undefined && !reopen && !help)
    throw new Error("--from which backup? npm run backup -- list shows them");
  if (reopen && ((from ?? at) !== undefined || beside || discard))
    throw new Error("--reopen restores nothing: give it alone");
  if (beside && discard) throw new Error("--beside discards nothing: give one of them");
  if (database !== undefined && from !== undefined)
    throw new Error("a backup is of one database: give --from without --database");
  if (database !== undefined && !/^\w+$/.test(database))
    throw new Error(`--database ${database}: that is no name of one`);
  return { ...values, second: at === undefined ? undefined : readMoment(at) };
}

async function chosen({ from, second, database = OWN }: ReturnType<typeof read>, nodes: Nodes, engine: string) {
  const called = async (id: string) => snapshotCalled(id, await snapshotsOf(nodes), engine);
  const named = from === undefined ? undefined : await called(from);
  if (second === undefined) return named!;
  if (named && storeIn(named)) throw new Error(`${named.engine} has backups and no log: give --from without --at`);
  return called(await backupAt(about(named?.database ?? database, nodes), second, named?.data, console.log));
}

/** That database; else the first one that is shut, or the first such store. */
async function shutOut({ nodes: databases, stores, of }: Databases, named: string | undefined) {
  const parts = databases.answered.flatMap(({ is }) => (is.includes("writer") ? is : []));
  const [shut] = parts.filter((each) => each.startsWith("shut")).map((each) => each.split(" ")[1] ?? OWN);
  for (const store of (named ?? shut) === undefined ? stores : []) {
    const nodes = await of(store);
    if (isShut(nodes)) return { name: store, nodes };
  }
  const database = named ?? shut ?? OWN;
  return { name: `database ${database}`, nodes: about(database, databases) };
}

async function main(): Promise<number> {
  let values: ReturnType<typeof read>;
  try {
    values = read();
  } catch (error) {
    return say(`${(error as Error).message}\n\n${USAGE}`, 2);
  }
  const { reopen, beside, untried, discard, yes, help } = values;
  if (help) return say(USAGE, 0);
  const goesOn = async (what: string): Promise<boolean> => {
    console.log(what);
    return yes || agreed("Go on? [y/N] ");
  };
  return withDatabases(values, async (found) => {
    const { stack, engine, of } = found;
    if (reopen) {
      const { name, nodes } = await shutOut(found, values.database);
      if (!isShut(nodes)) return say("applications are not shut out", 0);
      if (
        !(await goesOn(`Applications of stack ${stack} get ${name} as it is, which may have a part of a backup alone.`))
      )
        return say("nothing was done; --yes does not ask", 1);
      await open(nodes);
      return say("applications are let in", 0);
    }
    const snapshot = await unlessInterrupted(chosen(values, found.nodes, engine));
    const [store, { database }] = [storeIn(snapshot), snapshot];
    const nodes = about(database, await of(store));
    const writer = the("writer", nodes);
    if (beside) return say(await unlessInterrupted(must(writer, `beside ${snapshot.id}`)), 0);
    const what = [
      ...nodes.silent.map(
        (line) => `${line}\n  If it runs, applications that are connected there go on writing: power it off first.`,
      ),
      `${store ? `Store ${store}` : `Database ${database}`} of stack ${stack} becomes what that of cluster ${snapshot.cluster} was at ${utc(snapshot.time)}.`,
      `What it has now ${discard ? "is LOST" : "is backed up first"}. Applications are shut out of it until the backup is loaded and compared.`,
    ];
    if (!(await goesOn(what.join("\n")))) return say("nothing was done; --yes does not ask", 1);
    await restore(nodes, snapshot.id, { untried, discard, say: (text) => console.log(text), signal: interruption });
    return 0;
  });
}

void verb(main, 1);
