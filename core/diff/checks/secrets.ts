import { hash } from "node:crypto";
import { NEW_ROOT_SECRET_HINT } from "../../config/checks/secrets.ts";
import { ENCRYPTED_PLACEHOLDER } from "../../base/encrypted.ts";
import { containsNetwork, parseNetwork } from "../../config/ip.ts";
import type { Problem } from "../../config/problems.ts";
import type { Secrets } from "../../config/spec.ts";
import type { Plan } from "../../plan/plan.ts";
import { rootSecretFingerprintOf, secretVersionNumber } from "../../plan/versions.ts";
import { hostKeyKindForVersion, ROOT_SECRET_V2_PREFIX } from "../../secrets/derive.ts";
import type { Change } from "../change.ts";
import { isNewCluster } from "./access.ts";
import type { Deployed } from "../../state/deployed.ts";
import { findPasswordRotationTarget } from "../sshRoutes.ts";

/**
 * The databases accept at most two passwords, because client libraries retry with an alternative password only once.
 */
const MAX_ACCEPTED_PASSWORDS = 2;

/**
 * Refuses a password rotation if no database is reachable. Not used for `pulumi up --target`, which rotates no password
 * and may be restoring the missing Neutron ports.
 */
export function checkPasswordRotation(change: Pick<Change, "password" | "kept" | "unreachable">): Problem[] {
  if (change.password?.isDue !== true || findPasswordRotationTarget(change)) return [];
  return [
    {
      path: "secretVersions.databasePassword",
      cause: `is ${change.password.versions.at(-1)!}, but no database is reachable: all load balancers or all databases are stopped, deleted or missing their ports. Applications would get a password that no database accepts`,
      hint: "first get at least one load balancer and one database server running. Run `ha-cluster verify` for a diagnosis, and see docs/recover.md",
    },
  ];
}

/** Refuses a third database password while an interrupted rotation has left two passwords in use. */
export function checkPasswordVersionCount({ password }: Pick<Change, "password">): Problem[] {
  if (password?.isDue !== true || password.versions.length <= MAX_ACCEPTED_PASSWORDS) return [];
  const [wanted, oldVersions] = [password.versions.at(-1)!, password.versions.slice(0, -1)];
  return [
    {
      path: "secretVersions.databasePassword",
      cause: `is ${wanted}, but after an interrupted run applications may still use password versions ${oldVersions.join(" and ")}, and the databases accept only two at a time`,
      hint: `first run \`pulumi up\` with version ${oldVersions.join(" or ")}, then set it to ${wanted}`,
    },
  ];
}

/**
 * Refuses a new host key of the same type as a current one. sshd offers one key per type, and the new key must coexist
 * with the old ones until all servers have it.
 */
export function checkHostKeyRotation(
  { hostKeyRemovals }: Pick<Change, "hostKeyRemovals">,
  { secretVersions: { hostKeys: wanted } }: Pick<Plan, "secretVersions">,
): Problem[] {
  const oldVersions = [...new Set(Object.values(hostKeyRemovals).flatMap((each) => (each.isDue ? each.versions : [])))];
  const conflicting = oldVersions.find((version) => hostKeyKindForVersion(version) === hostKeyKindForVersion(wanted));
  if (conflicting === undefined) return [];
  const other = oldVersions.find((version) => version !== conflicting);
  const [number, conflictingNumber] = [wanted, conflicting].map(secretVersionNumber) as [number, number];
  const why =
    rootSecretFingerprintOf(wanted) === rootSecretFingerprintOf(conflicting)
      ? `servers may still have host key version ${conflictingNumber}`
      : `servers still have host key version ${conflictingNumber} from the former root secret`;
  const hint =
    other === undefined
      ? `set it to ${conflictingNumber + 1}`
      : rootSecretFingerprintOf(other) === rootSecretFingerprintOf(wanted)
        ? `first run \`pulumi up\` with version ${secretVersionNumber(other)}, then set it to ${number}`
        : "first run `pulumi up` with the current `formerRootSecret` as the root secret, then rotate to the new one";
  return [
    {
      path: "secretVersions.hostKeys",
      cause: `is ${number}, but ${why}. All ${number % 2 === 0 ? "even" : "odd"} versions use the same key type, and sshd offers one key per type, so the old and new keys cannot coexist`,
      hint,
    },
  ];
}

/** SHA-256 of the root secret in Pulumi.dev.yaml, whose passphrase is public. */
const DEV_ROOT_SECRET_HASH = "f5149dccc4fce3c2932f7cb4342a015005af9cf6078b7890d1b871006109c95c";

/** The documentation ranges of RFC 5737. The lab cloud uses them, and no production cluster does. */
const DOCUMENTATION_IP_RANGES = ["192.0.2.0/24", "198.51.100.0/24", "203.0.113.0/24"].map((each) =>
  parseNetwork(each)!,
);

/** Refuses a weak `rootSecret` for a new cluster. A deployed cluster may keep its current `rootSecret`. */
export function checkNewRootSecret(plan: Plan, secrets: Pick<Secrets, "root">, deployed: Deployed): Problem[] {
  return isNewCluster(deployed) ? checkRootSecretStrength(plan, secrets) : [];
}

/**
 * Refuses a guessable root secret. Every server exposes a public key derived from it, which allows offline guessing.
 */
export function checkRootSecretStrength({ external, source }: Plan, { root }: Pick<Secrets, "root">): Problem[] {
  // On existing hosts, only the VRRP password may be derived from `rootSecret`, and the hosts may already use that
  // password.
  if (source === "existing" || root === ENCRYPTED_PLACEHOLDER) return [];
  const path = "rootSecret";
  const isLab =
    !external.routed &&
    DOCUMENTATION_IP_RANGES.some((range) => containsNetwork(range, parseNetwork(external.ipv4.cidr)!));
  if (!isLab && hash("sha256", root.trim()) === DEV_ROOT_SECRET_HASH)
    return [{ path, cause: "is the root secret of the dev stack, which is public", hint: NEW_ROOT_SECRET_HINT }];
  if (consistsOfWords(root))
    return [
      {
        path,
        cause: "consists of words, so a dictionary attack could find it and derive every key of the cluster",
        hint: NEW_ROOT_SECRET_HINT,
      },
    ];
  if (isLab || root.startsWith(ROOT_SECRET_V2_PREFIX)) return [];
  const cause = `does not begin with \`${ROOT_SECRET_V2_PREFIX}\`, so it would be cheap to brute-force and would produce the same keys in every stack`;
  return [
    {
      path,
      cause,
      hint: `${NEW_ROOT_SECRET_HINT}. If the cluster already exists and its state is lost, see docs/recover.md`,
    },
  ];
}

/** Whether the text is three or more separated words or short numbers. Random strings do not have that structure. */
function consistsOfWords(text: string): boolean {
  const parts = text
    .replace(/^v\d\./, "")
    .split(/[^\p{L}\p{N}]+/u)
    .filter((part) => part !== "");
  return parts.length > 2 && parts.every((part) => /^(?:\p{Lu}?\p{Ll}+|\p{Lu}+|\d{1,4})$/u.test(part));
}
