import type { Author, Deployed } from "./deployed";

export function saidOf({ who, name, at, commit, changed }: Author): string {
  return [
    `${who}${name === undefined ? "" : ` (${name})`} at ${at.replace("T", " ").replace("Z", " UTC")}`,
    ...(commit === undefined ? [] : [`commit ${commit.slice(0, 10)}${changed === true ? " with changes" : ""}`]),
  ].join(", ");
}

/**
 * Of what each server gets, by id, who has made it so; for the notes of that server. Pulumi runs a Command anew when its text
 * changes: what is as it was stays whose it was.
 *
 * @param texts what each configuration push will carry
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

/** For a shell, whatever somebody is called. */
export function oneWord(words: string): string {
  return words.replaceAll(/[^A-Za-z0-9@.:+_-]/g, "_");
}

/** Begins a run note. Notes stay in the cloud and are read by other releases, so this value must never change. */
const NOTE_PREFIX = "pulumi up";

/** The run number and the operator of a note from {@link noteOf}. Undefined for any other text. */
export function parseRunNote(text: string): { number: number; who: string } | undefined {
  const [, number, who] = new RegExp(`^${NOTE_PREFIX} (\\d+), (\\S+)`).exec(text) ?? [];
  return who === undefined ? undefined : { number: Number(number), who };
}

/** What a run writes into the cloud, which need not take every letter of a name. */
export function noteOf(number: number, by: Author): string {
  const unnamed = { ...by };
  delete unnamed.name;
  return `${NOTE_PREFIX} ${number}, ${saidOf(unnamed)}`;
}
