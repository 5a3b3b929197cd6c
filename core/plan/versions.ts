import type { SecretVersions } from "../config/spec";

/**
 * The version of a secret: the number from the stack file. If the secret is not derived from the cluster's first root
 * secret, a dot and the fingerprint of its root secret follow.
 */
export type SecretVersion = number | `${number}.${string}`;

export type PlannedSecretVersions = Record<keyof SecretVersions, SecretVersion>;

export function formatSecretVersion(number: number, rootFingerprint: string | undefined): SecretVersion {
  return rootFingerprint === undefined ? number : `${number}.${rootFingerprint}`;
}

export function secretVersionNumber(version: SecretVersion): number {
  return typeof version === "number" ? version : Number.parseInt(version);
}

export function rootFingerprintOf(version: SecretVersion): string | undefined {
  return typeof version === "number" ? undefined : version.slice(version.indexOf(".") + 1);
}

/** Parses a version from its text form. */
export function parseSecretVersion(text: string): SecretVersion {
  return /^\d+$/.test(text) ? Number(text) : (text as SecretVersion);
}
