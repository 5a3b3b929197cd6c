import type { SecretVersions } from "../config/spec";

/**
 * The version of a secret: the number from the stack file. If the secret is not derived from the cluster's first root
 * secret, a dot and the fingerprint of its root secret follow.
 */
export type Version = number | `${number}.${string}`;

export type WantedVersions = Record<keyof SecretVersions, Version>;

export function versionOf(number: number, rootFingerprint: string | undefined): Version {
  return rootFingerprint === undefined ? number : `${number}.${rootFingerprint}`;
}

export function numberOf(version: Version): number {
  return typeof version === "number" ? version : Number.parseInt(version);
}

export function markOf(version: Version): string | undefined {
  return typeof version === "number" ? undefined : version.slice(version.indexOf(".") + 1);
}

/** Parses a version from its text form. */
export function versionIn(text: string): Version {
  return /^\d+$/.test(text) ? Number(text) : (text as Version);
}
