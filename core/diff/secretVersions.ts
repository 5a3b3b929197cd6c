import type { SecretVersion, PlannedSecretVersions } from "../plan/versions.ts";
import type { Deployed, PasswordRotationStep, LastRollout, ActiveSecretVersions } from "../state/deployed.ts";
import { withInitialVersions } from "../state/legacy/olderRecords.ts";
import { mapValues } from "../base/collections.ts";
import { planOneTimeStep } from "./oneTimeStep.ts";

/**
 * The secret versions that may be in use during this run, with the configured one last. A new cluster has only the
 * configured ones.
 *
 * @param keys the key versions on the kept servers. A server that was about to be removed may have missed a rotation.
 */
export function activeSecretVersions(
  wanted: PlannedSecretVersions,
  { rollout, configs }: Pick<Deployed, "configs"> & { rollout: Pick<LastRollout, "versions"> },
  keys: readonly Partial<PlannedSecretVersions>[] = [],
): ActiveSecretVersions {
  const isNew = rollout.versions === undefined && Object.keys(configs).length === 0;
  return mapValues(withInitialVersions(rollout.versions), (recorded, name) => {
    const kind = name as keyof ActiveSecretVersions;
    const known = [...(isNew ? [] : recorded), ...keys.flatMap(({ [kind]: own }) => own ?? [])];
    return [...new Set(known.filter((version) => version !== wanted[kind])), wanted[kind]];
  }) as ActiveSecretVersions;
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
  /** IDs of the servers that have the database's certificates. The upgrade from 0.3.0 gives others only the new ones. */
  serversWithCertificates: string[];
}

export function planPasswordRotation(
  { databasePassword: versions }: ActiveSecretVersions,
  { labels, configs }: Pick<Deployed, "labels" | "configs">,
): PasswordRotation | undefined {
  const isDue = versions.length > 1;
  const both = planOneTimeStep(isDue ? `versions ${versions.join(" and ")}` : "", labels["database-passwords"]);
  const one = planOneTimeStep(isDue ? `version ${versions.at(-1)!} alone` : "", labels["database-password"]);
  // With only one version in use, no rotation is half done: either both commands have run, or neither has.
  if (!both || !one) return undefined;
  return {
    versions,
    labels: { "database-passwords": both.label, "database-password": one.label },
    isDue,
    serversWithCertificates: Object.keys(configs).filter((id) => configs[id]!.findSetting("CERTIFICATES")),
  };
}
