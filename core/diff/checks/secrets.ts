import { createHash } from "node:crypto";
import { NEW_ROOT } from "../../config/checks/secrets";
import { UNREADABLE } from "../../base/encrypted";
import { containsNetwork, parseNetwork } from "../../config/ip";
import type { Problem } from "../../config/problems";
import type { Secrets } from "../../config/spec";
import type { Plan } from "../../plan/plan";
import { markOf, numberOf } from "../../plan/versions";
import { kindOf, SECOND } from "../../secrets/derive";
import type { Change } from "../change";
import { isNewCluster } from "./access";
import { advertOf, advertsIn, advertsOf, type Heard } from "../adverts";
import type { Deployed } from "../deployed";
import { textsOf } from "../pushedBundles";
import { toldOfPasswords } from "../sshRoutes";

/** Who logs in to a database may try one more password after the first: client libraries switch once. */
const MOST_ACCEPTED = 2;

/** Of a run that brings everything: with a few targets alone nobody is told of a password, and these may be the ports that are missing. */
export function checkPasswordRotation(change: Pick<Change, "password" | "kept" | "away">): Problem[] {
  if (change.password?.due !== true || toldOfPasswords(change)) return [];
  return [
    {
      path: "secretVersions.databasePassword",
      cause: `is ${change.password.versions.at(-1)!}, and no database can be told, as all load balancers or all databases are off, gone or without their ports: applications would come with a password that nobody accepts`,
      mend: "first have one of each back (`npm run verify` says what is wrong with them; docs/recover.md)",
    },
  ];
}

/** More than two only after a run that was cut, which wanted yet another version. */
export function databasePassword({ password }: Pick<Change, "password">): Problem[] {
  if (password?.due !== true || password.versions.length <= MOST_ACCEPTED) return [];
  const [wanted, left] = [password.versions.at(-1)!, password.versions.slice(0, -1)];
  return [
    {
      path: "secretVersions.databasePassword",
      cause: `is ${wanted}, but since a run that was cut applications may have the passwords of ${left.join(" and ")}: databases accept two at a time`,
      mend: `first \`pulumi up\` with ${left.join(" or ")}; then write ${wanted}`,
    },
  ];
}

/** A server shows one host key of each kind: the new one has to stand beside all that it may have until everybody shows it. */
export function hostKeys(
  { hiding }: Pick<Change, "hiding">,
  { secretVersions: { hostKeys: wanted } }: Pick<Plan, "secretVersions">,
): Problem[] {
  const left = [...new Set(Object.values(hiding).flatMap((each) => (each.due ? each.versions : [])))];
  const inItsPlace = left.find((version) => kindOf(version) === kindOf(wanted));
  if (inItsPlace === undefined) return [];
  const other = left.find((version) => version !== inItsPlace);
  const [number, has] = [wanted, inItsPlace].map(numberOf) as [number, number];
  const why =
    markOf(wanted) === markOf(inItsPlace)
      ? `servers may have that of ${has}`
      : `servers have a host key of the former root secret, number ${has}`;
  const mend =
    other === undefined
      ? `write ${has + 1}`
      : markOf(other) === markOf(wanted)
        ? `first \`pulumi up\` with ${numberOf(other)}; then write ${number}`
        : "first `pulumi up` with the root secret that is `formerRootSecret` now; then come back to this one";
  return [
    {
      path: "secretVersions.hostKeys",
      cause: `is ${number}, and ${why}: of keys with ${number % 2 === 0 ? "even" : "odd"} numbers sshd shows one at a time, so that the new one can't come beside the old one`,
      mend,
    },
  ];
}

/**
 * Whether load balancers that stand hear each other also while only some of them have another password: by an instance that has none
 * and stays as it is.
 */
export function hearEachOther({ loadBalancers }: Pick<Plan, "loadBalancers">, deployed: Deployed): boolean {
  const said = loadBalancers
    .filter(({ id }) => deployed.bundles[id] !== undefined)
    .flatMap((node) => [advertsOf(node.syncGroup), ...textsOf({ id: node.id }, deployed).map(advertsIn)]);
  const [first] = said;
  return (
    first === undefined ||
    Object.keys(first).some((name) => {
      const one = said.map((each) => each[name]);
      return one.every((each) => each !== undefined && !each.password && isSame(each, one[0]!));
    })
  );
}

/** One after the other gets the new one. */
export function vrrpPassword(
  { loadBalancers }: Plan,
  { vrrpPassword: given }: Pick<Secrets, "vrrpPassword">,
  deployed: Deployed,
  { versions }: Pick<Change, "versions">,
): Problem[] {
  if (given !== undefined || versions.vrrpPassword.length === 1 || hearEachOther({ loadBalancers }, deployed))
    return [];
  const another = new Set(versions.vrrpPassword.map(markOf)).size > 1;
  return [
    {
      path: another ? "rootSecret" : "secretVersions.vrrpPassword",
      cause:
        "can't be changed in this run, as the VRRP password changes with it: half-way through load balancers would not hear each other, as no instance without a password stays as it is, and two would have the VIPs",
      mend: `${another ? "put the former one back" : `write ${versions.vrrpPassword[0]!} again`}; then change it in a run of its own. With IPv4 alone on hosts that somebody else built all instances have it: docs/turn-over-secrets.md, "Rotate the VRRP password"`,
    },
  ];
}

function isSame(one: Heard, other: Heard): boolean {
  return (
    one.speech === other.speech &&
    one.near === other.near &&
    JSON.stringify(advertOf(one)) === JSON.stringify(advertOf(other))
  );
}

/** SHA-256 of the root secret in Pulumi.dev.yaml, whose passphrase everybody knows. */
const PUBLIC_ROOT = "f5149dccc4fce3c2932f7cb4342a015005af9cf6078b7890d1b871006109c95c";

/** RFC 5737: the embedded cloud has these, and no customer. */
const DOCUMENTATION = ["192.0.2.0/24", "198.51.100.0/24", "203.0.113.0/24"].map((each) => parseNetwork(each)!);

/** Of a stack that was never built: one that stands may keep the root secret that it has. */
export function newRoot(plan: Plan, secrets: Pick<Secrets, "root">, deployed: Deployed): Problem[] {
  return isNewCluster(deployed) ? weakRoot(plan, secrets) : [];
}

/** Every machine shows a public key that follows from it, by which anybody can try guesses without being noticed. */
export function weakRoot({ external, source }: Plan, { root }: Pick<Secrets, "root">): Problem[] {
  // Of hosts that somebody else built nothing follows from it but maybe the VRRP password, which they may have since long.
  if (source === "existing" || root === UNREADABLE) return [];
  const path = "rootSecret";
  const isLab = DOCUMENTATION.some((range) => containsNetwork(range, parseNetwork(external.ipv4.cidr)!));
  if (!isLab && createHash("sha256").update(root.trim()).digest("hex") === PUBLIC_ROOT)
    return [{ path, cause: "is that of stack dev, which everybody can read", mend: NEW_ROOT }];
  if (isPhrase(root))
    return [
      {
        path,
        cause: "is made of words: whoever tries phrases finds it, and with it every key of the cluster",
        mend: NEW_ROOT,
      },
    ];
  if (isLab || root.startsWith(SECOND)) return [];
  const cause = `does not begin with \`${SECOND}\`: guesses at it would cost nothing, and it would make the same keys in every stack`;
  return [{ path, cause, mend: `${NEW_ROOT}; where the cluster stands and its state is lost, see docs/recover.md` }];
}

/** Three words or more with something between them, numbers among them; random letters and digits have no such parts. */
function isPhrase(text: string): boolean {
  const parts = text
    .replace(/^v\d\./, "")
    .split(/[^\p{L}\p{N}]+/u)
    .filter((part) => part !== "");
  return parts.length > 2 && parts.every((part) => /^(?:\p{Lu}?\p{Ll}+|\p{Lu}+|\d{1,4})$/u.test(part));
}
