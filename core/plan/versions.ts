import type { SecretVersions } from "../config/spec";

/**
 * Which one it is of a kind of secret: the number in the stack file, and behind a dot, unless it is made of the cluster's first root
 * secret, a mark of the one that it is made of.
 */
export type Version = number | `${number}.${string}`;

export type WantedVersions = Record<keyof SecretVersions, Version>;

export function versionOf(number: number, mark: string | undefined): Version {
  return mark === undefined ? number : `${number}.${mark}`;
}

export function numberOf(version: Version): number {
  return typeof version === "number" ? version : Number.parseInt(version);
}

export function markOf(version: Version): string | undefined {
  return typeof version === "number" ? undefined : version.slice(version.indexOf(".") + 1);
}

/** As it stands in a longer text. */
export function versionIn(text: string): Version {
  return /^\d+$/.test(text) ? Number(text) : (text as Version);
}
