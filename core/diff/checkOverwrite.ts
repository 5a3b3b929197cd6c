import { RUN_ENV_VARIABLES } from "../base/switches.ts";
import type { Problem } from "../config/problems.ts";
import { parseRunNote, formatAuthor } from "./author.ts";
import type { LastRollout } from "../state/deployed.ts";
import type { RunAuthor } from "../state/inventory.ts";

/** Whether this checkout's Git history lacks the commit or the stack file that the last `pulumi up` deployed. */
export interface MissingGitHistory {
  commit: boolean;
  file: boolean;
}

/**
 * The prefix of a preview warning about a problem that fails `up`. ha-cluster commands that start with a preview stop
 * if its output contains this prefix.
 */
export const REFUSAL_WARNING_PREFIX = "`pulumi up` will be refused:";

interface CloudDeploymentNote {
  text: string;
  number: number;
  who: string;
}

/**
 * Refuses a run that would overwrite changes deployed from another checkout or state. The operator's own older stack
 * file is allowed, because that is how a change is rolled back.
 *
 * @param notes the run notes found in the cloud, which the state should know about; see {@link formatRunNote}
 * @param allowed the value of {@link RUN_ENV_VARIABLES.overwriteRun}
 */
export function checkOverwrite(
  rollout: Pick<LastRollout, "number" | "by" | "note">,
  currentAuthor: Pick<RunAuthor, "who" | "committed">,
  missingHistory: MissingGitHistory,
  notes: readonly string[],
  allowed: string | undefined,
): Problem[] {
  const { number, by } = rollout;
  // The last `pulumi up` may have used an older ha-cluster version, which records no author.
  if (by === undefined) return [];
  const overrideHint = (runNumber: number, command = "pulumi up"): string =>
    `to overwrite that run's changes, use \`${RUN_ENV_VARIABLES.overwriteRun}=${runNumber} ${command}\``;
  const unknownRun = findRunMissingFromState(rollout, notes);
  // Allow the state to be one `pulumi up` behind if the same operator ran it: that run may have been interrupted after
  // recording itself in OpenStack, but before updating the state.
  if (unknownRun && (unknownRun.who !== currentAuthor.who || unknownRun.number > number + 1)) {
    if (allowed === String(unknownRun.number)) return [];
    return [
      {
        path: "(state)",
        cause: `has no record of the last deployment: ${unknownRun.text}`,
        hint: `switch to the state that this deployment used (\`pulumi login\`). If the state was restored from a backup, follow docs/recover.md. After that, or ${overrideHint(unknownRun.number, "pulumi up --refresh")}`,
      },
    ];
  }
  if (allowed === String(number)) return [];
  const isOwnRun = by.who === currentAuthor.who;
  // After amending or rebasing their own deployed commit, the operator lacks that commit but has a newer one.
  const rewritten = isOwnRun && (currentAuthor.committed ?? 0) > (by.committed ?? 0);
  const parts: [path: string, lacks: boolean, hint: string][] = [
    ["(checkout)", missingHistory.commit && !rewritten, "run `git pull`, or merge that commit"],
    [
      "(stack file)",
      missingHistory.file && !isOwnRun,
      "ask that operator to commit their stack file, then run `git pull`",
    ],
  ];
  return parts.flatMap(([path, lacks, hint]) =>
    lacks
      ? [
          {
            path,
            cause: `does not include the last deployment: pulumi up ${number}, ${formatAuthor(by)}`,
            hint: `${hint}; or, ${overrideHint(number)}`,
          },
        ]
      : [],
  );
}

/**
 * Refuses a run that would put the scripts and files of an older ha-cluster on the servers.
 *
 * @param installed the running version, and whether the project's package-lock.json names another build
 * @param allowed the value of {@link RUN_ENV_VARIABLES.overwriteRun}
 */
export function checkDowngrade(
  { number, by }: Pick<LastRollout, "number" | "by">,
  installed: { version: string; isOutdated: boolean },
  allowed: string | undefined,
): Problem[] {
  if (by?.version === undefined || allowed === String(number)) return [];
  const order = compareVersions(installed.version, by.version);
  if (order > 0 || (order === 0 && !installed.isOutdated)) return [];
  const lastRun = `pulumi up ${number}, ${formatAuthor(by)}`;
  return [
    {
      path: "(ha-cluster version)",
      cause:
        order < 0
          ? `${installed.version} is installed, but the servers have ${by.version}, from ${lastRun}`
          : `the installed build is not the one in package-lock.json, so it may be older than that of ${lastRun}`,
      hint: `run \`git pull\` and \`npm ci\`; or, to downgrade the servers, use \`${RUN_ENV_VARIABLES.overwriteRun}=${number} pulumi up\``,
    },
  ];
}

/** Orders semantic versions. A pre-release, such as 1.0.0-rc.1, comes before its release. */
function compareVersions(a: string, b: string): number {
  const [x, y] = [a, b].map((version) => /^([^-+]*)(?:-([^+]*))?/.exec(version)!);
  const compare = (one = "", other = ""): number => one.localeCompare(other, "en", { numeric: true });
  return compare(x![1], y![1]) || Number(!x![2]) - Number(!y![2]) || compare(x![2], y![2]);
}

/**
 * Finds the newest `pulumi up` that left a note in OpenStack but is unknown to this Pulumi state. Returns undefined if
 * OpenStack still has the note of this state's last run.
 */
function findRunMissingFromState(
  { number, note }: Pick<LastRollout, "number" | "note">,
  notes: readonly string[],
): CloudDeploymentNote | undefined {
  if (note !== undefined && notes.includes(note)) return undefined;
  return notes
    .flatMap((text): CloudDeploymentNote[] => {
      const run = parseRunNote(text);
      return run ? [{ text, ...run }] : [];
    })
    .sort((a, b) => b.number - a.number)
    .find((each) => note !== undefined || each.number > number);
}
