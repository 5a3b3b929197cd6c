import type { Secrets } from "../config/spec";
import { certificatesOf, day, digestOf, endOf } from "../plan/lint/chain";
import type { Plan } from "../plan/plan";
import type { DerivedSecrets } from "../secrets/derive";
import type { Deployed, SecretMarks } from "./deployed";

type Marker = Pick<DerivedSecrets, "marks">;

export function fingerprintSecrets(
  { appServers }: Pick<Plan, "appServers">,
  secrets: Secrets,
  derived: Marker,
): SecretMarks {
  const fingerprint = (text: string): string => derived.marks(text)[0]!;
  const { vrrpPassword, backup, userPasswords, environments = {} } = secrets;
  const fingerprintGroup = (group: string): [string, string][] =>
    Object.entries(environments[group] ?? {}).map(([name, value]) => [name, fingerprint(variable(group, name, value))]);
  return {
    root: fingerprint(ROOT),
    ...(vrrpPassword !== undefined && { vrrpPassword: fingerprint(vrrpPassword) }),
    ...(backup && { backup: { password: fingerprint(backup.password), privateKey: fingerprint(backup.privateKey) } }),
    ...(userPasswords && {
      users: Object.fromEntries(
        Object.entries(userPasswords).map(([name, password]) => [name, fingerprint(variable(USERS, name, password))]),
      ),
    }),
    environments: Object.fromEntries(
      appServers.map(({ group }) => [group, Object.fromEntries(fingerprintGroup(group))]),
    ),
  };
}

const ROOT = "root secret";
const USERS = "database.users";

/** Prefixes a value with its location, so that equal secrets get different fingerprints. */
function variable(group: string, name: string, value: string): string {
  return `${group} ${name} ${value}`;
}

/** Summary lines for the changed secrets in the stack file and their effects. They never contain a secret. */
export function describeSecretChanges(
  secrets: Secrets,
  derived: Marker,
  { rollout }: Pick<Deployed, "rollout">,
): string[] {
  const before = rollout.secrets;
  if (!before) return [];
  const isUnchanged = (text: string, fingerprint: string | undefined): boolean =>
    fingerprint !== undefined && derived.marks(text).includes(fingerprint);
  if (!isUnchanged(ROOT, before.root))
    return [
      "rootSecret: changed; this also changes the VRRP password unless `vrrp.password` is set. Changes to other secrets cannot be detected in this run",
    ];
  const { vrrpPassword, backup, userPasswords, environments = {} } = secrets;
  const samePassword =
    vrrpPassword === undefined ? before.vrrpPassword === undefined : isUnchanged(vrrpPassword, before.vrrpPassword);
  return [
    ...(samePassword ? [] : [`vrrp.password: changed; ${HAND_OVER}`]),
    ...(["password", "privateKey"] as const)
      .filter((key) => backup && before.backup && !isUnchanged(backup[key], before.backup[key]))
      .map((key) => `backup.${key}: changed; each database tests the new value before using it; nothing stops`),
    ...Object.entries(userPasswords ?? {})
      .filter(
        ([name, password]) =>
          before.users &&
          Object.hasOwn(before.users, name) &&
          !isUnchanged(variable(USERS, name, password), before.users[name]),
      )
      .map(
        ([name]) =>
          `${USERS}.${name}.password: changed; connections with the old password will be REFUSED (see docs/databases-and-users.md to avoid this)`,
      ),
    ...Object.entries(before.environments).flatMap(([group, marks]) => {
      const values = environments[group] ?? {};
      const names = [...new Set([...Object.keys(marks), ...Object.keys(values)])].sort();
      const changes = names.flatMap((name) => {
        const value = values[name];
        if (value === undefined) return [`${name} is removed`];
        if (marks[name] === undefined) return [`${name} is new`];
        return isUnchanged(variable(group, name, value), marks[name]) ? [] : [`${name} is changed`];
      });
      return changes.length === 0
        ? []
        : [
            `appServers.${group}.secrets: ${changes.join(", ")}; its applications restart one at a time, each after draining`,
          ];
    }),
  ];
}

/** Summary lines for changed certificates. Certificates are public, but are pushed together with their private keys. */
export function describeCertificateChanges(
  { certificates }: Pick<Plan, "certificates">,
  { rollout }: Pick<Deployed, "rollout">,
): string[] {
  const served = rollout.certificates;
  if (!served) return [];
  return certificates
    .filter(({ certificate }) => !served.includes(digestOf(certificate)))
    .map(
      ({ name, certificate }) =>
        `certificates.${name}: changed, valid until ${day(endOf(certificatesOf(certificate)))}; ${HAND_OVER}`,
    );
}

const HAND_OVER =
  "the load balancers are updated one at a time, and the active one hands over the VIPs first; nothing stops";
