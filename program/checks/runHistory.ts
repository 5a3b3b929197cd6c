import { noteOf } from "../../core/diff/author";
import type { Author, Deployed } from "../../core/diff/deployed";
import { checkOverwrite } from "../../core/diff/checkOverwrite";
import type { Problem } from "../../core/config/problems";
import { authorOf, lackingOf } from "../../clients/git";
import type { CloudSession } from "../../clients/openstack/session";
import { Notes } from "../cloud/runNotes";
import { isOfDatacenter } from "../../core/plan/servers";

/** Who runs this, and what speaks against it as something newer was pushed. */
export interface RunHistory {
  by: Author;
  problems: Problem[];
  /** Has the cloud know of this run, before it begins. @returns what stands there from then on */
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
  open: () => Promise<CloudSession>,
): Promise<RunHistory> {
  const [folder, file] = [process.cwd(), `Pulumi.${stack}.yaml`];
  const ids = servers.filter(isOfDatacenter).map(({ machine }) => machine);
  const [by, notes] = await Promise.all([authorOf(folder, file), ids.length === 0 ? undefined : read(ids, open)]);
  const lacking =
    rollout.by === undefined ? { commit: false, file: false } : await lackingOf(folder, file, by, rollout.by);
  return {
    by,
    problems: checkOverwrite(rollout, by, lacking, notes?.texts ?? [], overwriteRun),
    note: async () => {
      const text = noteOf(rollout.number + 1, by);
      return (await notes?.write(text)) === true ? text : rollout.note;
    },
  };
}

/** A cloud that can't be asked, or not in this way, is no reason to change nothing. */
async function read(ids: readonly string[], open: () => Promise<CloudSession>): Promise<Notes | undefined> {
  try {
    return await Notes.read(await open(), ids);
  } catch {
    return undefined;
  }
}
