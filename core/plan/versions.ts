import type { SecretVersions } from "../config/spec.ts";

/**
 * The version of a generated key or password: its rotation counter from the stack file. If it is derived from a
 * `rootSecret` other than the stack's first, a dot and the fingerprint of that `rootSecret` follow.
 */
export type SecretVersion = number | `${number}.${string}`;

export type PlannedSecretVersions = Record<keyof SecretVersions, SecretVersion>;

export function formatSecretVersion(number: number, rootFingerprint: string | undefined): SecretVersion {
  return rootFingerprint === undefined ? number : `${number}.${rootFingerprint}`;
}

export function secretVersionNumber(version: SecretVersion): number {
  return typeof version === "number" ? version : Number.parseInt(version);
}

export function rootSecretFingerprintOf(version: SecretVersion): string | undefined {
  return typeof version === "number" ? undefined : version.slice(version.indexOf(".") + 1);
}

/** Parses a secret's version from the text `NUMBER` or `NUMBER.FINGERPRINT`. */
export function parseSecretVersion(text: string): SecretVersion {
  return /^\d+$/.test(text) ? Number(text) : (text as SecretVersion);
}
