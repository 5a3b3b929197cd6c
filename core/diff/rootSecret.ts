import { hash } from "node:crypto";
import { ENCRYPTED_PLACEHOLDER } from "../base/encrypted.ts";
import type { Problem } from "../config/problems.ts";
import { INITIAL_SECRET_VERSIONS, type Secrets } from "../config/spec.ts";
import type { Plan } from "../plan/plan.ts";
import {
  rootSecretFingerprintOf,
  type SecretVersion,
  formatSecretVersion,
  type PlannedSecretVersions,
} from "../plan/versions.ts";
import { DerivedSecrets } from "../secrets/derive.ts";
import type { Change } from "./change.ts";
import { checkRootSecretStrength } from "./checks/secrets.ts";
import type { Deployed } from "../state/deployed.ts";
import { parseSshUserAndKeyVersions } from "../state/login.ts";

/*
 * A new root secret changes every derived secret. The rotation code sees this as a new version of each secret, so it
 * needs no special case for the root secret.
 */

type ClusterIdentity = Pick<Deployed, "publicKey" | "clusterName">;

/** Returns the plan with each secret version tagged with the fingerprint of the stack's `rootSecret`. */
export function withSecretVersions(plan: Plan, { root }: Pick<Secrets, "root">, deployed: ClusterIdentity): Plan {
  const fingerprint = fingerprintRootSecret(root, plan, deployed);
  if (fingerprint === undefined) return plan;
  const tagged = Object.entries(plan.secretVersions).map(([kind, number]) => [
    kind,
    formatSecretVersion(number as number, fingerprint),
  ]);
  return { ...plan, secretVersions: Object.fromEntries(tagged) as PlannedSecretVersions };
}

/**
 * Fingerprints a root secret by hashing the first public key derived from it. Undefined for the cluster's original root
 * secret.
 */
function fingerprintRootSecret(
  root: string,
  plan: Plan,
  { publicKey, clusterName = plan.clusterName }: ClusterIdentity,
): string | undefined {
  if (publicKey === undefined || root === ENCRYPTED_PLACEHOLDER) return undefined;
  const derivedKey = DerivedSecrets.of(
    { root },
    { ...plan, clusterName, secretVersions: INITIAL_SECRET_VERSIONS },
  ).clientKey().publicKey;
  return derivedKey === publicKey ? undefined : hash("sha256", derivedKey).slice(0, 8);
}

/** Lists the fingerprints of earlier `rootSecret` values whose derived keys and passwords may still be on servers. */
function listOldRootSecretFingerprints(
  { secretVersions }: Pick<Plan, "secretVersions">,
  { servers }: Pick<Deployed, "servers">,
  { versions }: Pick<Change, "versions">,
): (string | undefined)[] {
  const known: SecretVersion[] = [
    ...Object.values(versions).flat(),
    ...servers.flatMap(({ user }) =>
      user === undefined ? [] : [parseSshUserAndKeyVersions(user).sshKey, parseSshUserAndKeyVersions(user).hostKeys],
    ),
  ];
  const wanted = rootSecretFingerprintOf(secretVersions.sshKey);
  return [...new Set(known.map(rootSecretFingerprintOf))].filter((fingerprint) => fingerprint !== wanted);
}

/** Refuses a run if the servers' SSH keys and host keys derive from a root secret that is not in the stack file. */
export function checkRootSecret(
  plan: Plan,
  secrets: Secrets,
  deployed: Deployed,
  change: Pick<Change, "versions">,
): Problem[] {
  const { root, formerRoot } = secrets;
  const oldFingerprints = listOldRootSecretFingerprints(plan, deployed, change);
  if (oldFingerprints.length === 0 || root === ENCRYPTED_PLACEHOLDER) return [];
  if (formerRoot === undefined)
    return [
      {
        path: "rootSecret",
        cause:
          "is not the root secret of this cluster. The servers' keys were derived from a different one, so no server would be reachable",
        hint: "restore the previous value (find it with `git log -p` on the stack file, after `git pull` if needed). To rotate the root secret, set `formerRootSecret` to the previous value; see docs/security.md",
      },
    ];
  if (oldFingerprints.length > 1)
    return [
      {
        path: "rootSecret",
        cause: "is a third root secret: after an interrupted rotation, the servers may still use two others",
        hint: "run `pulumi up` with one of the two earlier secrets as `rootSecret` and the other as `formerRootSecret`, then rotate to the new secret",
      },
    ];
  if (fingerprintRootSecret(formerRoot, plan, deployed) !== oldFingerprints[0])
    return [
      {
        path: "formerRootSecret",
        cause: "is not the root secret that the servers use, so no server would be reachable",
        hint: "set it to the value that `rootSecret` had at the last `pulumi up` (find it with `git log -p` on the stack file)",
      },
    ];
  // A root secret that servers may already use is not checked for strength: this run finishes or reverts an interrupted
  // rotation.
  const inUse = [undefined, ...(deployed.rollout.versions?.sshKey ?? []).map(rootSecretFingerprintOf)];
  return inUse.includes(rootSecretFingerprintOf(plan.secretVersions.sshKey))
    ? []
    : checkRootSecretStrength(plan, secrets);
}

/** Summary line on the progress of a root secret rotation, and on when to remove `formerRootSecret`. */
export function describeRootSecretRotation(
  plan: Plan,
  { formerRoot }: Secrets,
  deployed: Deployed,
  change: Change,
): string[] {
  if (formerRoot === undefined) return [];
  const removeCommand = "`pulumi config rm ha-cluster:formerRootSecret`";
  return listOldRootSecretFingerprints(plan, deployed, change).length === 0
    ? [`root secret: no server uses the former root secret any more; remove it with ${removeCommand}`]
    : [
        `root secret: all derived secrets are rotated to the new root secret; after this run, remove the former one with ${removeCommand}`,
      ];
}
