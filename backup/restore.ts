import { shellConstant } from "../base/shell";
import { SSH_FAILED } from "../operate/fleet";
import { must, type Nodes, the, whyOf } from "./nodes";

/** Exit code of `backup.sh replace`. */
const UNTOUCHED = 3;

/** Marks a scratch instance that does not fit on the disk. Older scripts and one store print "no room" instead of the code. */
const DISK_FULL_MARKERS = [shellConstant("tiers/backup/node/backup-restore.sh", "SCRATCH_FULL_CODE"), "no room"];

/**
 * Puts a backup in the place of the database that these nodes speak of. Whatever can be known before is, and only then are applications shut out.
 *
 * @param untried whether the backup is only read before, and not loaded into a scratch instance
 * @param discard whether what the database has now goes without a backup
 * @param signal heeded until applications are shut out; what is begun then comes to its end
 * @throws saying how the database stands, and what to do
 */
export async function restore(
  nodes: Nodes,
  id: string,
  {
    untried,
    discard,
    say,
    signal,
  }: { untried: boolean; discard: boolean; say: (text: string) => void; signal: AbortSignal },
): Promise<void> {
  const writer = the("writer", nodes);
  const it = nodes.store === undefined ? "database" : "store";
  const again = `npm run restore -- --from ${id}`;
  /** A restore before this one, or beside it, may have left half a database, to which nobody is let in unasked. */
  const untouched = async (why: string): Promise<Error> => {
    const resumed = isShut(nodes) ? undefined : await writer.ask("resume");
    if (resumed?.code === 0) {
      const said = `${why}\nThe ${it} is as it was.`;
      return new Error(`${said} ${(await admit(nodes)) ?? "Applications are let in again."}`);
    }
    const stands = resumed
      ? `This restore has touched nothing, but: ${whyOf(writer, resumed)}\n`
      : `The ${it} is as it was. `;
    return new Error(`${why}\n${stands}Applications stay shut out until ${again}, or --reopen.`);
  };

  const trier = untried ? writer : (nodes.answered.find(({ is }) => is.includes("taker")) ?? writer);
  say(`${untried ? "reading" : "trying"} backup ${id} on ${trier.name}`);
  await must(trier, `${untried ? "read" : "try"} ${id}`).catch((error: unknown) => {
    const { message } = error as Error;
    const isDiskFull = DISK_FULL_MARKERS.some((marker) => message.includes(marker));
    const without = isDiskFull ? ` Without a scratch instance: ${again} --skip-test-restore` : "";
    throw new Error(`${message}\nNothing was touched.${without}`);
  });
  signal.throwIfAborted();
  say("shutting applications out");
  try {
    await must(writer, "shut");
    const asked = nodes.answered.map((node) => must(node, "disconnect"));
    // None is still shutting when all are opened again.
    await Promise.allSettled(asked);
    await Promise.all(asked);
  } catch (error) {
    throw await untouched((error as Error).message);
  }
  say(discard ? "restoring" : `backing up what the ${it} has now, then restoring`);
  const result = await writer.ask(`replace ${id}${discard ? " discard" : ""}`);
  if (result.code === 0) {
    say(result.stdout.trimEnd());
    const closed = await admit(nodes);
    if (closed !== undefined) throw new Error(closed);
    return;
  }
  const why = whyOf(writer, result);
  if (result.code === UNTOUCHED)
    throw await untouched(
      discard ? why : `${why}\nWhere what it has now can't be backed up, and may go: ${again} --discard`,
    );
  const when = nodes.store === undefined ? "" : "Ten minutes after its end, ";
  if (result.code === SSH_FAILED)
    throw new Error(
      `${why}\n${when}npm run verify says whether applications are still shut out; if they stay so: ${again}`,
    );
  throw new Error(
    `${why}\nApplications stay shut out of a ${it} that is not whole. Mend that, then ${again}; or go back, by another of npm run backup -- list`,
  );
}

/** As it was when the nodes were found. */
export function isShut(nodes: Nodes): boolean {
  return (nodes.store === undefined ? [the("writer", nodes)] : nodes.answered).some(({ is }) => is.includes("shut"));
}

/** Lets applications in, whatever the data are. @throws while a restore is under way */
export async function reopen(nodes: Nodes): Promise<void> {
  await must(the("writer", nodes), "open");
  const closed = await admit(nodes);
  if (closed !== undefined) throw new Error(closed);
}

/** Has a store's other servers follow its writer, which has opened. @returns which don't, and what to do */
async function admit({ store, answered }: Nodes): Promise<string | undefined> {
  const others = store === undefined ? [] : answered.filter(({ is }) => !is.includes("writer"));
  const closed = await Promise.all(others.map(async ({ name, ask }) => ((await ask("follow")).code === 0 ? [] : name)));
  if (closed.flat().length === 0) return undefined;
  return `Applications are still kept out of ${closed.flat().join(" and ")}: that ends within ten minutes of its return, or by npm run restore -- --reopen`;
}
