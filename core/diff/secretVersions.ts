import { INITIAL_SECRET_VERSIONS, type SecretVersions } from "../config/spec";
import type { SecretVersion, PlannedSecretVersions } from "../plan/versions";
import type { Deployed, PasswordRotationStep, LastRollout, ActiveSecretVersions } from "./deployed";

const SECRET_KINDS = Object.keys(INITIAL_SECRET_VERSIONS) as (keyof SecretVersions)[];

/**
 * Selects the secret versions that servers may still use, to save in the Pulumi state. Empty if every secret is at
 * version 1, as in ha-cluster versions without rotation.
 */
export function selectSecretVersionsToRecord(
  versions: Partial<ActiveSecretVersions> | undefined,
  ended: boolean,
): { versions?: ActiveSecretVersions } {
  if (versions === undefined) return {};
  const remaining = mapSecretKinds((kind) => recordedVersions(versions, kind).slice(ended ? -1 : 0));
  return SECRET_KINDS.every((kind) => remaining[kind].join() === "1") ? {} : { versions: remaining };
}

/**
 * The secret versions that may be in use during this run, with the configured one last. A new cluster has only the
 * configured ones.
 *
 * @param keys the key versions on the kept servers. A server that was about to be removed may have missed a rotation.
 */
export function activeSecretVersions(
  wanted: PlannedSecretVersions,
  { rollout, bundles }: Pick<Deployed, "bundles"> & { rollout: Pick<LastRollout, "versions"> },
  keys: readonly Partial<PlannedSecretVersions>[] = [],
): ActiveSecretVersions {
  const isNew = rollout.versions === undefined && Object.keys(bundles).length === 0;
  return mapSecretKinds((kind) => [
    ...new Set(
      [
        ...(isNew ? [] : recordedVersions(rollout.versions, kind)),
        ...keys.flatMap(({ [kind]: own }) => own ?? []),
      ].filter((version) => version !== wanted[kind]),
    ),
    wanted[kind],
  ]);
}

/**
 * Returns the recorded versions of one kind of secret, or its initial version if the Pulumi state has none for that
 * kind.
 */
function recordedVersions(
  versions: Partial<ActiveSecretVersions> | undefined,
  kind: keyof ActiveSecretVersions,
): SecretVersion[] {
  return versions?.[kind] ?? [INITIAL_SECRET_VERSIONS[kind]];
}

function mapSecretKinds(versionsFor: (kind: keyof ActiveSecretVersions) => SecretVersion[]): ActiveSecretVersions {
  return Object.fromEntries(SECRET_KINDS.map((kind) => [kind, versionsFor(kind)])) as ActiveSecretVersions;
}

/**
 * A database password rotation. The databases accept both passwords before any client is updated, and only the new one
 * afterwards.
 */
export interface PasswordRotation {
  /** The password versions that the databases accept during the rotation, with the new one last. */
  versions: SecretVersion[];
  /** The shell comment appended to each rotation command. The texts change only when the commands must run again. */
  labels: Record<PasswordRotationStep, string>;
  isDue: boolean;
}

export function planPasswordRotation(
  { databasePassword: versions }: ActiveSecretVersions,
  { passwordRotationLabels: passwords }: Pick<Deployed, "passwordRotationLabels">,
): PasswordRotation | undefined {
  const { "database-passwords": both, "database-password": one } = passwords;
  if (versions.length === 1) {
    // Only one password version is in use, so no rotation is half done: either both rotation commands have run, or
    // neither has.
    if (both === undefined || one === undefined) return undefined;
    return { versions, labels: { "database-passwords": both, "database-password": one }, isDue: false };
  }
  const wanted = versions.at(-1)!;
  return {
    versions,
    labels: {
      "database-passwords": makeLabelDifferFromLast(`versions ${versions.join(" and ")}`, both),
      "database-password": makeLabelDifferFromLast(`version ${wanted} alone`, one),
    },
    isDue: true,
  };
}

/** Appends ", again" to an unchanged command label, because Pulumi only reruns a command whose text has changed. */
export function makeLabelDifferFromLast(label: string, last: string | undefined): string {
  return last === label ? `${label}, again` : label;
}
