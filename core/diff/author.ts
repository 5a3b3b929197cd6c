import type { RunAuthor, Deployed } from "./deployed";

export function formatAuthor({ who, name, at, commit, changed }: RunAuthor): string {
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
  { bundles, bundleAuthors }: Pick<Deployed, "bundles" | "bundleAuthors">,
  by: RunAuthor,
): Record<string, string> {
  return Object.fromEntries(
    Object.entries(texts).flatMap(([id, text]): [string, string][] => {
      const signature = bundles[id] === text ? bundleAuthors[id] : formatSignature(by);
      return signature === undefined ? [] : [[id, signature]];
    }),
  );
}

function formatSignature({ who, commit, changed }: RunAuthor): string {
  return toShellWord(commit === undefined ? who : `${who}:${commit.slice(0, 10)}${changed === true ? "+" : ""}`);
}

/** Replaces every character that is not safe in an unquoted shell argument. */
export function toShellWord(text: string): string {
  return text.replaceAll(/[^A-Za-z0-9@.:+_-]/g, "_");
}

/** Begins a run note. Notes stay in the cloud and are read by other releases, so this value must never change. */
const NOTE_PREFIX = "pulumi up";

/** The run number and the operator of a note from {@link formatRunNote}. Undefined for any other text. */
export function parseRunNote(text: string): { number: number; who: string } | undefined {
  const [, number, who] = new RegExp(`^${NOTE_PREFIX} (\\d+), (\\S+)`).exec(text) ?? [];
  return who === undefined ? undefined : { number: Number(number), who };
}

/**
 * The note that a run stores in the cloud. It omits the author's full name, which may contain characters that the cloud
 * rejects.
 */
export function formatRunNote(number: number, by: RunAuthor): string {
  const unnamed = { ...by };
  delete unnamed.name;
  return `${NOTE_PREFIX} ${number}, ${formatAuthor(unnamed)}`;
}
