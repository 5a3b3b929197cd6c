import { formatRunNote } from "../../core/diff/author";
import type { RunAuthor, Deployed } from "../../core/diff/deployed";
import { checkOverwrite } from "../../core/diff/checkOverwrite";
import type { Problem } from "../../core/config/problems";
import { readDeploymentAuthor, findMissingHistory } from "../../clients/git";
import type { CloudSession } from "../../clients/openstack/session";
import { RunNotes } from "../cloud/runNotes";
import { isTiedToDatacenter } from "../../core/plan/servers";

/** Who started this `pulumi up`, and the problems to report if it would overwrite a newer deployment. */
export interface DeploymentHistoryCheck {
  author: RunAuthor;
  problems: Problem[];
  /**
   * Records this deployment's number and author in the Nova server descriptions, before it starts.
   *
   * @returns the record that the cloud holds afterwards
   */
  recordRunInCloud: () => Promise<string | undefined>;
}

/**
 * Checks that this `pulumi up` does not overwrite a newer deployment.
 *
 * @param overwriteRun the number of a newer run that the operator allows this one to overwrite
 * @param openSession logs in to the cloud; only called if the cluster has servers there
 */
export async function checkRunHistory(
  { rollout, servers }: Pick<Deployed, "rollout" | "servers">,
  stack: string,
  overwriteRun: string | undefined,
  openSession: () => Promise<CloudSession>,
): Promise<DeploymentHistoryCheck> {
  const [folder, file] = [process.cwd(), `Pulumi.${stack}.yaml`];
  const ids = servers.filter(isTiedToDatacenter).map(({ machine }) => machine);
  const [author, notes] = await Promise.all([
    readDeploymentAuthor(folder, file),
    ids.length === 0 ? undefined : tryReadDeploymentRecords(ids, openSession),
  ]);
  const missing =
    rollout.by === undefined
      ? { commit: false, file: false }
      : await findMissingHistory(folder, file, author, rollout.by);
  return {
    author,
    problems: checkOverwrite(rollout, author, missing, notes?.deploymentRecords ?? [], overwriteRun),
    recordRunInCloud: async () => {
      const text = formatRunNote(rollout.number + 1, author);
      return (await notes?.write(text)) === true ? text : rollout.note;
    },
  };
}

/**
 * Reads the deployment records from the Nova server descriptions. Returns undefined on failure, which must not block a
 * deployment.
 */
async function tryReadDeploymentRecords(
  ids: readonly string[],
  openSession: () => Promise<CloudSession>,
): Promise<RunNotes | undefined> {
  try {
    return await RunNotes.read(await openSession(), ids);
  } catch {
    return undefined;
  }
}
