import { createHash } from "node:crypto";
import { UNREADABLE } from "../base/encrypted";
import type { Problem } from "../config/problems";
import { FIRST_VERSIONS, type Secrets } from "../config/spec";
import type { Plan } from "../plan/plan";
import { markOf, type Version, versionOf, type WantedVersions } from "../plan/versions";
import { DerivedSecrets } from "../secrets/derive";
import type { Change } from "./change";
import { weakRoot } from "./checks/secrets";
import type { Deployed } from "./deployed";
import { userAndKeys } from "./logins";

/*
 * Another root secret makes other secrets of every kind. For all that turns them over these are other versions, so that nothing
 * else has to know of it.
 */

type Founded = Pick<Deployed, "publicKey" | "clusterName">;

/** The plan with the versions of secrets that its root secret makes. */
export function withSecretVersions(plan: Plan, { root }: Pick<Secrets, "root">, deployed: Founded): Plan {
  const mark = markOfRoot(root, plan, deployed);
  if (mark === undefined) return plan;
  const marked = Object.entries(plan.secretVersions).map(([kind, number]) => [kind, versionOf(number as number, mark)]);
  return { ...plan, secretVersions: Object.fromEntries(marked) as WantedVersions };
}

/** The beginning of a hash of the first public key that it makes; undefined of the cluster's first one. */
function markOfRoot(
  root: string,
  plan: Plan,
  { publicKey, clusterName = plan.clusterName }: Founded,
): string | undefined {
  if (publicKey === undefined || root === UNREADABLE) return undefined;
  const own = DerivedSecrets.of({ root }, { ...plan, clusterName, secretVersions: FIRST_VERSIONS }).clientKey()
    .publicKey;
  return own === publicKey ? undefined : createHash("sha256").update(own).digest("hex").slice(0, 8);
}

/** Marks of root secrets that servers may have secrets of, without the stack file's. */
function formerMarks(
  { secretVersions }: Pick<Plan, "secretVersions">,
  { servers }: Pick<Deployed, "servers">,
  { versions }: Pick<Change, "versions">,
): (string | undefined)[] {
  const known: Version[] = [
    ...Object.values(versions).flat(),
    ...servers.flatMap(({ user }) =>
      user === undefined ? [] : [userAndKeys(user).sshKey, userAndKeys(user).hostKeys],
    ),
  ];
  const wanted = markOf(secretVersions.sshKey);
  return [...new Set(known.map(markOf))].filter((mark) => mark !== wanted);
}

/** Nobody would let this program in, or be recognised by it, by keys of a root secret that the file doesn't have. */
export function rootSecret(
  plan: Plan,
  secrets: Secrets,
  deployed: Deployed,
  change: Pick<Change, "versions">,
): Problem[] {
  const { root, formerRoot } = secrets;
  const others = formerMarks(plan, deployed, change);
  if (others.length === 0 || root === UNREADABLE) return [];
  if (formerRoot === undefined)
    return [
      {
        path: "rootSecret",
        cause: "is not the one that this cluster has: its servers have keys of another one, and none could be reached",
        mend: 'put that one back (`git log -p` of the stack file has its line, maybe after `git pull`); or, if all secrets are to be made of this one, write that one beside it, as `formerRootSecret`: docs/turn-over-secrets.md, "Rotate the root secret"',
      },
    ];
  if (others.length > 1)
    return [
      {
        path: "rootSecret",
        cause: "is a third one: since a run that was cut servers may have secrets of two others",
        mend: "first `pulumi up` with one of these, and the other one as `formerRootSecret`; then come back to this one",
      },
    ];
  if (markOfRoot(formerRoot, plan, deployed) !== others[0])
    return [
      {
        path: "formerRootSecret",
        cause: "is not the one that servers have secrets of: none could be reached",
        mend: "write the one that `rootSecret` was at the last `pulumi up` (`git log -p` of the stack file has its line)",
      },
    ];
  // One that servers may have is no new one: a run that was cut is finished, or taken back.
  const had = [undefined, ...(deployed.rollout.versions?.sshKey ?? []).map(markOf)];
  return had.includes(markOf(plan.secretVersions.sshKey)) ? [] : weakRoot(plan, secrets);
}

/** In an operator's words, what becomes of the root secret that was in the file before. */
export function describeRootSecretRotation(
  plan: Plan,
  { formerRoot }: Secrets,
  deployed: Deployed,
  change: Change,
): string[] {
  if (formerRoot === undefined) return [];
  const done = "`pulumi config rm ha-cluster:formerRootSecret`";
  return formerMarks(plan, deployed, change).length === 0
    ? [`root secret: no server has anything of the former one any more: ${done}`]
    : [
        `root secret: every secret that was made of the former one is made of the new one; when this run has ended: ${done}`,
      ];
}
