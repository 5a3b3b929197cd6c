import { stripControlCharacters } from "../base/format.ts";
import type { Deployed } from "../state/deployed.ts";
import type { RunAuthor } from "../state/inventory.ts";
import { mapValues } from "../base/collections.ts";

export function formatAuthor({ who, name, at, commit, changed }: RunAuthor): string {
  const parts = [
    `${who}${name === undefined ? "" : ` (${name})`} at ${at.replace("T", " ").replace("Z", " UTC")}`,
    ...(commit === undefined ? [] : [`commit ${commit.slice(0, 10)}${changed === true ? " with changes" : ""}`]),
  ];
  return stripControlCharacters(parts.join(", "));
}

/**
 * The author of each server's configuration, by server ID, for the server's log of configuration changes. An unchanged
 * configuration keeps its previous author, because Pulumi would otherwise rerun the Command.
 *
 * @param texts the configuration files that each server will receive, by server ID
 */
export function assignConfigAuthors(
  texts: Readonly<Record<string, string>>,
  { configs, steps }: Pick<Deployed, "configs" | "steps">,
  by: RunAuthor,
): Record<string, string> {
  return mapValues(texts, (text, id) =>
    configs[id]?.bundle === text ? steps.config[id]?.author : formatAuthorAndCommit(by),
  );
}

function formatAuthorAndCommit(by: RunAuthor): string {
  return toShellWord([by.who, formatShortCommit(by)].filter(Boolean).join(":"));
}

/** Abbreviates a run's commit, with `+` for uncommitted changes. */
export function formatShortCommit({ commit, changed }: RunAuthor): string | undefined {
  return commit && `${commit.slice(0, 10)}${changed === true ? "+" : ""}`;
}

/** Replaces every character that is not safe in an unquoted shell argument. */
export function toShellWord(text: string): string {
  return text.replaceAll(/[^A-Za-z0-9@.:+_-]/g, "_");
}

/**
 * The prefix of the note that each `pulumi up` stores in OpenStack. Other ha-cluster releases read these notes, so the
 * value must never change.
 */
const RUN_NOTE_PREFIX = "pulumi up";

/**
 * Parses the number and the operator of a `pulumi up` from the note that it stored in OpenStack. Undefined for any
 * other text.
 */
export function parseRunNote(text: string): { number: number; who: string } | undefined {
  const [, number, who] = new RegExp(`^${RUN_NOTE_PREFIX} (\\d+), (\\S+)`).exec(text) ?? [];
  return who === undefined ? undefined : { number: Number(number), who };
}

/**
 * Formats the note in OpenStack that records who ran `pulumi up`, and when. The note omits the author's full name,
 * which may contain characters that OpenStack rejects.
 */
export function formatRunNote(number: number, by: RunAuthor): string {
  const unnamed = { ...by };
  delete unnamed.name;
  return `${RUN_NOTE_PREFIX} ${number}, ${formatAuthor(unnamed)}`;
}
