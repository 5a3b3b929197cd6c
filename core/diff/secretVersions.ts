import { FIRST_VERSIONS, type SecretVersions } from "../config/spec";
import type { Version, WantedVersions } from "../plan/versions";
import type { Deployed, PasswordStep, Rollout, Versions } from "./deployed";

const KINDS = Object.keys(FIRST_VERSIONS) as (keyof SecretVersions)[];

/**
 * The secret versions to record for the next run. Empty if every secret is at version 1, as in releases without
 * rotation.
 */
export function noted(versions: Partial<Versions> | undefined, ended: boolean): { versions?: Versions } {
  if (versions === undefined) return {};
  const remaining = mapSecretKinds((kind) => knownOf(versions, kind).slice(ended ? -1 : 0));
  return KINDS.every((kind) => remaining[kind].join() === "1") ? {} : { versions: remaining };
}

/**
 * The secret versions that may be in use during this run, with the configured one last. A new cluster has only the
 * configured ones.
 *
 * @param keys the key versions on the kept servers. A server that was about to be removed may have missed a rotation.
 */
export function activeSecretVersions(
  wanted: WantedVersions,
  { rollout, bundles }: Pick<Deployed, "bundles"> & { rollout: Pick<Rollout, "versions"> },
  keys: readonly Partial<WantedVersions>[] = [],
): Versions {
  const isNew = rollout.versions === undefined && Object.keys(bundles).length === 0;
  return mapSecretKinds((kind) => [
    ...new Set(
      [...(isNew ? [] : knownOf(rollout.versions, kind)), ...keys.flatMap(({ [kind]: own }) => own ?? [])].filter(
        (version) => version !== wanted[kind],
      ),
    ),
    wanted[kind],
  ]);
}

/** A kind of secret that did not exist when the versions were recorded is at its first version. */
function knownOf(versions: Partial<Versions> | undefined, kind: keyof Versions): Version[] {
  return versions?.[kind] ?? [FIRST_VERSIONS[kind]];
}

function mapSecretKinds(versionsFor: (kind: keyof Versions) => Version[]): Versions {
  return Object.fromEntries(KINDS.map((kind) => [kind, versionsFor(kind)])) as Versions;
}

/**
 * A database password rotation. The databases accept both passwords before any client is updated, and only the new one
 * afterwards.
 */
export interface PasswordChange {
  /** The versions that the databases accept during the rotation, with the new one last. */
  versions: Version[];
  /** The Commands' labels. They differ from the previous labels only if the rotation is due. */
  words: Record<PasswordStep, string>;
  due: boolean;
}

export function passwordChange(
  { databasePassword: versions }: Versions,
  { passwords }: Pick<Deployed, "passwords">,
): PasswordChange | undefined {
  const { "database-passwords": both, "database-password": one } = passwords;
  if (versions.length === 1) {
    // A rotation that was interrupted between its two steps is still due, so here either both steps have run or neither
    // has.
    if (both === undefined || one === undefined) return undefined;
    return { versions, words: { "database-passwords": both, "database-password": one }, due: false };
  }
  const wanted = versions.at(-1)!;
  return {
    versions,
    words: {
      "database-passwords": another(`versions ${versions.join(" and ")}`, both),
      "database-password": another(`version ${wanted} alone`, one),
    },
    due: true,
  };
}

/** Makes the label differ from the last one, because Pulumi only reruns a Command whose text has changed. */
export function another(label: string, last: string | undefined): string {
  return last === label ? `${label}, again` : label;
}
