import { FIRST_VERSIONS, type SecretVersions } from "../config/spec";
import type { Version, WantedVersions } from "../plan/versions";
import type { Deployed, PasswordStep, Rollout, Versions } from "./deployed";

const KINDS = Object.keys(FIRST_VERSIONS) as (keyof SecretVersions)[];

/** What the next run has to go by. Nothing where there is the first of each alone, as before there were others. */
export function noted(versions: Partial<Versions> | undefined, ended: boolean): { versions?: Versions } {
  if (versions === undefined) return {};
  const left = each((kind) => knownOf(versions, kind).slice(ended ? -1 : 0));
  return KINDS.every((kind) => left[kind].join() === "1") ? {} : { versions: left };
}

/**
 * While a run brings those of the stack file. Before anything was pushed there are no others.
 *
 * @param keys by which servers that stay let this program in: one that was to leave missed what the others were told
 */
export function activeSecretVersions(
  wanted: WantedVersions,
  { rollout, bundles }: Pick<Deployed, "bundles"> & { rollout: Pick<Rollout, "versions"> },
  keys: readonly Partial<WantedVersions>[] = [],
): Versions {
  const isNew = rollout.versions === undefined && Object.keys(bundles).length === 0;
  return each((kind) => [
    ...new Set(
      [...(isNew ? [] : knownOf(rollout.versions, kind)), ...keys.flatMap(({ [kind]: own }) => own ?? [])].filter(
        (version) => version !== wanted[kind],
      ),
    ),
    wanted[kind],
  ]);
}

/** Of a kind that was not there yet when it was noted, there is the first alone. */
function knownOf(versions: Partial<Versions> | undefined, kind: keyof Versions): Version[] {
  return versions?.[kind] ?? [FIRST_VERSIONS[kind]];
}

function each(of: (kind: keyof Versions) => Version[]): Versions {
  return Object.fromEntries(KINDS.map((kind) => [kind, of(kind)])) as Versions;
}

/** What databases are told before anybody else gets another password, and when everybody has it. */
export interface PasswordChange {
  /** Which they accept meanwhile, the new one last. */
  versions: Version[];
  /** Of the last time; other ones when it is to be done. */
  words: Record<PasswordStep, string>;
  due: boolean;
}

export function passwordChange(
  { databasePassword: versions }: Versions,
  { passwords }: Pick<Deployed, "passwords">,
): PasswordChange | undefined {
  const { "database-passwords": both, "database-password": one } = passwords;
  if (versions.length === 1) {
    // A run that was cut between the two is due again, so that whoever said the first has said the second.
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

/** Pulumi runs a Command anew when its text changes. */
export function another(words: string, last: string | undefined): string {
  return last === words ? `${words}, again` : words;
}
