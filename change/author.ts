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
export function signatures(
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

/** What a run writes into the cloud, which need not take every letter of a name. */
export function noteOf(number: number, by: Author): string {
  const unnamed = { ...by };
  delete unnamed.name;
  return `pulumi up ${number}, ${saidOf(unnamed)}`;
}
