import { noteOf } from "../../core/diff/author";
import type { Author, Deployed } from "../../core/diff/deployed";
import { checkOverwrite } from "../../core/diff/checkOverwrite";
import type { Problem } from "../../core/config/problems";
import { authorOf, lackingOf } from "../../clients/git";
import type { CloudSession } from "../../clients/openstack/session";
import { Notes } from "../cloud/runNotes";
import { isOfDatacenter } from "../../core/plan/servers";

/** The author of this run, and the problems that arise if it would overwrite a newer run. */
export interface RunHistory {
  by: Author;
  problems: Problem[];
  /** Records this run in the cloud before it starts. @returns the run note that the cloud holds afterwards */
  note: () => Promise<string | undefined>;
}

/**
 * @param overwriteRun the number of a newer run that the operator allows this one to overwrite
 * @param open logs in to the cloud; only called if the cluster has servers there
 */
export async function checkRunHistory(
  { rollout, servers }: Pick<Deployed, "rollout" | "servers">,
  stack: string,
  overwriteRun: string | undefined,
  openSession: () => Promise<CloudSession>,
): Promise<RunHistory> {
  const [folder, file] = [process.cwd(), `Pulumi.${stack}.yaml`];
  const ids = servers.filter(isOfDatacenter).map(({ machine }) => machine);
  const [author, notes] = await Promise.all([
    authorOf(folder, file),
    ids.length === 0 ? undefined : read(ids, openSession),
  ]);
  const missing =
    rollout.by === undefined ? { commit: false, file: false } : await lackingOf(folder, file, author, rollout.by);
  return {
    by: author,
    problems: checkOverwrite(rollout, author, missing, notes?.texts ?? [], overwriteRun),
    note: async () => {
      const text = noteOf(rollout.number + 1, author);
      return (await notes?.write(text)) === true ? text : rollout.note;
    },
  };
}

/** Returns undefined if the notes cannot be read, which must not block a change. */
async function read(ids: readonly string[], openSession: () => Promise<CloudSession>): Promise<Notes | undefined> {
  try {
    return await Notes.read(await openSession(), ids);
  } catch {
    return undefined;
  }
}
