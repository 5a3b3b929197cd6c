import { SWITCHES } from "../base/switches";
import type { Problem } from "../config/problems";
import { parseRunNote, saidOf } from "./author";
import type { Author, Rollout } from "./deployed";

/** What of the last run this checkout's history does not have, as far as git can tell. */
export interface Lacking {
  commit: boolean;
  file: boolean;
}

/** What a preview warns of before the reason; who runs `up` next may stop there. */
export const REFUSED = "`pulumi up` will be refused:";

interface Note {
  text: string;
  number: number;
  who: string;
}

/**
 * Why this run would take back what was pushed since. One's own older stack file is no reason: that is how a change is undone.
 *
 * @param notes what runs have written into the cloud, of which the state should know; see {@link noteOf}
 * @param allowed the value of {@link SWITCHES.overwriteRun}
 */
export function checkOverwrite(
  rollout: Pick<Rollout, "number" | "by" | "note">,
  me: Pick<Author, "who" | "committed">,
  lacking: Lacking,
  notes: readonly string[],
  allowed: string | undefined,
): Problem[] {
  const { number, by } = rollout;
  // An earlier release, which notes nothing, may have pushed since.
  if (by === undefined) return [];
  const unless = (which: number, command = "pulumi up"): string =>
    `if what that brought may go: \`${SWITCHES.overwriteRun}=${which} ${command}\``;
  const other = unknownOf(rollout, notes);
  // One's own next run may have been cut when the cloud had its note, and the state not yet.
  if (other && (other.who !== me.who || other.number > number + 1)) {
    if (allowed === String(other.number)) return [];
    return [
      {
        path: "(state)",
        cause: `knows nothing of what was pushed last: ${other.text}`,
        mend: `use the state of that run (\`pulumi login\`); of one that was put back from a backup: docs/recover.md, "The state is older than the cloud"; after that, or ${unless(other.number, "pulumi up --refresh")}`,
      },
    ];
  }
  if (allowed === String(number)) return [];
  const own = by.who === me.who;
  // Who amends or rebases what they pushed lacks that commit, and has a newer one.
  const rewritten = own && (me.committed ?? 0) > (by.committed ?? 0);
  const parts: [path: string, lacks: boolean, mend: string][] = [
    ["(checkout)", lacking.commit && !rewritten, "`git pull`, or merge that commit"],
    ["(stack file)", lacking.file && !own, "have them commit theirs, and `git pull`"],
  ];
  return parts.flatMap(([path, lacks, mend]) =>
    lacks
      ? [
          {
            path,
            cause: `lacks what was pushed last: pulumi up ${number}, ${saidOf(by)}`,
            mend: `${mend}; or, ${unless(number)}`,
          },
        ]
      : [],
  );
}

/** Of another state, or a later one: the last that this state knows is not among them. */
function unknownOf({ number, note }: Pick<Rollout, "number" | "note">, notes: readonly string[]): Note | undefined {
  if (note !== undefined && notes.includes(note)) return undefined;
  return notes
    .flatMap((text): Note[] => {
      const run = parseRunNote(text);
      return run ? [{ text, ...run }] : [];
    })
    .sort((a, b) => b.number - a.number)
    .find((each) => note !== undefined || each.number > number);
}
