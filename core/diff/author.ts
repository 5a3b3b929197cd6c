import type { Author, Deployed } from "./deployed";

export function saidOf({ who, name, at, commit, changed }: Author): string {
  return [
    `${who}${name === undefined ? "" : ` (${name})`} at ${at.replace("T", " ").replace("Z", " UTC")}`,
    ...(commit === undefined ? [] : [`commit ${commit.slice(0, 10)}${changed === true ? " with changes" : ""}`]),
  ].join(", ");
}

/**
 * The author of each server's configuration, by server ID, for the server's push history. An unchanged configuration
 * keeps its previous author, because Pulumi would otherwise rerun the Command.
 *
 * @param texts the bundle that each configuration push will carry
 */
export function configAuthors(
  texts: Readonly<Record<string, string>>,
  { bundles, signed }: Pick<Deployed, "bundles" | "signed">,
  by: Author,
): Record<string, string> {
  return Object.fromEntries(
    Object.entries(texts).flatMap(([id, text]): [string, string][] => {
      const signature = bundles[id] === text ? signed[id] : signatureOf(by);
      return signature === undefined ? [] : [[id, signature]];
    }),
  );
}

function signatureOf({ who, commit, changed }: Author): string {
  return oneWord(commit === undefined ? who : `${who}:${commit.slice(0, 10)}${changed === true ? "+" : ""}`);
}

/** Replaces every character that is not safe in an unquoted shell argument. */
export function oneWord(text: string): string {
  return text.replaceAll(/[^A-Za-z0-9@.:+_-]/g, "_");
}

/** Begins a run note. Notes stay in the cloud and are read by other releases, so this value must never change. */
const NOTE_PREFIX = "pulumi up";

/** The run number and the operator of a note from {@link noteOf}. Undefined for any other text. */
export function parseRunNote(text: string): { number: number; who: string } | undefined {
  const [, number, who] = new RegExp(`^${NOTE_PREFIX} (\\d+), (\\S+)`).exec(text) ?? [];
  return who === undefined ? undefined : { number: Number(number), who };
}

/**
 * The note that a run stores in the cloud. It omits the author's full name, which may contain characters that the cloud
 * rejects.
 */
export function noteOf(number: number, by: Author): string {
  const unnamed = { ...by };
  delete unnamed.name;
  return `${NOTE_PREFIX} ${number}, ${saidOf(unnamed)}`;
}
