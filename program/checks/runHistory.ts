import { readFileSync } from "node:fs";
import { join } from "node:path";
import { readDeploymentAuthor, findMissingHistory } from "../../clients/git.ts";
import type { CloudSession } from "../../clients/openstack/session.ts";
import { exec } from "../../clients/process/exec.ts";
import { PACKAGE_VERSION } from "../../clients/project.ts";
import type { Problem } from "../../core/config/problems.ts";
import { readProjectFile } from "../../core/config/readStackFile.ts";
import { getStackFilePath } from "../../core/config/stackFiles.ts";
import { formatRunNote } from "../../core/diff/author.ts";
import { checkDowngrade, checkOverwrite } from "../../core/diff/checkOverwrite.ts";
import { isTiedToDatacenter } from "../../core/plan/servers.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import type { RunAuthor } from "../../core/state/inventory.ts";
import { RunNotes } from "../cloud/runNotes.ts";
import { getProjectRoot } from "../projectFiles.ts";
import { logWarnings } from "../report.ts";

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
  const folder = getProjectRoot();
  const file = getStackFilePath(stack, readProjectFile(folder));
  const ids = servers.filter(isTiedToDatacenter).map(({ machine }) => machine);
  const [author, notes] = await Promise.all([
    readDeploymentAuthor(folder, file),
    ids.length === 0 ? undefined : tryReadDeploymentRecords(ids, openSession),
  ]);
  const missing =
    rollout.by === undefined
      ? { commit: false, file: false }
      : await findMissingHistory(folder, file, author, rollout.by);
  await warnIfGitHistoryIsUnavailable(folder, author, rollout.by?.commit);
  return {
    author,
    problems: [
      ...checkOverwrite(rollout, author, missing, notes?.deploymentRecords ?? [], overwriteRun),
      ...checkDowngrade(rollout, { version: PACKAGE_VERSION, isOutdated: isInstallOutdated(folder) }, overwriteRun),
    ],
    recordRunInCloud: async () => {
      const text = formatRunNote(rollout.number + 1, author);
      if (notes === undefined) return rollout.note;
      try {
        await notes.write(text);
        return text;
      } catch (error) {
        warnAboutProtection(
          `cannot record this deployment in the Nova server descriptions, so a run from another Pulumi state could overwrite it: ${(error as Error).message}`,
          "check that your cloud user may update servers, and remove custom descriptions with `openstack server unset --description NAME`",
        );
        return rollout.note;
      }
    },
  };
}

/**
 * Reads the deployment records from the Nova server descriptions. A failure is only a warning, because it must not
 * block an urgent deployment.
 */
async function tryReadDeploymentRecords(
  ids: readonly string[],
  openSession: () => Promise<CloudSession>,
): Promise<RunNotes | undefined> {
  const hint =
    "confirm that nobody has deployed from another Pulumi state. `openstack server list` tests your access to the cloud";
  try {
    const notes = await RunNotes.read(await openSession(), ids);
    const { readErrors } = notes;
    if (readErrors.length > 0)
      warnAboutProtection(
        `may miss a newer deployment, because the deployment records of ${readErrors.length} of ${ids.length} servers cannot be read: ${readErrors[0]!}`,
        hint,
      );
    return notes;
  } catch (error) {
    warnAboutProtection(
      `cannot check the cloud for a newer deployment or record this one, because the login failed: ${(error as Error).message}`,
      hint,
    );
    return undefined;
  }
}

async function warnIfGitHistoryIsUnavailable(folder: string, { commit }: RunAuthor, deployed?: string): Promise<void> {
  if (deployed === undefined || deployed === commit) return;
  const prefix = `cannot check that this checkout includes the deployed commit ${deployed.slice(0, 8)}`;
  if (commit === undefined)
    warnAboutProtection(
      `${prefix}, because \`git log\` fails here`,
      "install git, and deploy from a clone of the project",
    );
  else if ((await exec("git", ["-C", folder, "rev-parse", "--is-shallow-repository"])).stdout.trim() === "true")
    warnAboutProtection(`${prefix}, because it is a shallow clone`, "run `git fetch --unshallow`");
}

function warnAboutProtection(cause: string, hint: string): void {
  logWarnings([{ path: "(overwrite protection)", cause, hint }]);
}

/**
 * Whether the project's package-lock.json names another build of ha-cluster than the installed one, as after a
 * `git pull` without `npm ci`. Builds from different commits can have the same version.
 */
export function isInstallOutdated(folder: string): boolean {
  const [wanted, installed] = ["package-lock.json", "node_modules/.package-lock.json"].map((name) =>
    readBuildId(join(folder, name)),
  );
  return wanted !== undefined && installed !== undefined && wanted !== installed;
}

/** Returns ha-cluster's commit or checksum. Undefined if the project doesn't install it with npm. */
function readBuildId(lockFile: string): string | undefined {
  try {
    const { packages } = JSON.parse(readFileSync(lockFile, "utf8")) as {
      packages: Partial<Record<string, { resolved?: string; integrity?: string }>>;
    };
    const entry = packages["node_modules/ha-cluster"];
    return entry?.resolved?.split("#")[1] ?? entry?.integrity;
  } catch {
    return undefined;
  }
}
