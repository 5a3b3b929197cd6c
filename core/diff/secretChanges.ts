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
  const mark = (text: string): string => derived.marks(text)[0]!;
  const { vrrpPassword, backup, userPasswords, environments = {} } = secrets;
  const marked = (group: string): [string, string][] =>
    Object.entries(environments[group] ?? {}).map(([name, value]) => [name, mark(variable(group, name, value))]);
  return {
    root: mark(ROOT),
    ...(vrrpPassword !== undefined && { vrrpPassword: mark(vrrpPassword) }),
    ...(backup && { backup: { password: mark(backup.password), privateKey: mark(backup.privateKey) } }),
    ...(userPasswords && {
      users: Object.fromEntries(
        Object.entries(userPasswords).map(([name, password]) => [name, mark(variable(USERS, name, password))]),
      ),
    }),
    environments: Object.fromEntries(appServers.map(({ group }) => [group, Object.fromEntries(marked(group))])),
  };
}

const ROOT = "root secret";
const USERS = "database.users";

/** So that nobody sees which of them are the same. */
function variable(group: string, name: string, value: string): string {
  return `${group} ${name} ${value}`;
}

/** In an operator's words, which secrets of the stack file are others than servers have, and what that does; never the secrets themselves. */
export function describeSecretChanges(
  secrets: Secrets,
  derived: Marker,
  { rollout }: Pick<Deployed, "rollout">,
): string[] {
  const before = rollout.secrets;
  if (!before) return [];
  const isAsBefore = (text: string, mark: string | undefined): boolean =>
    mark !== undefined && derived.marks(text).includes(mark);
  if (!isAsBefore(ROOT, before.root))
    return [
      "rootSecret: another one; so is the VRRP password, unless `vrrp.password` gives it. Whether other secrets changed can't be told",
    ];
  const { vrrpPassword, backup, userPasswords, environments = {} } = secrets;
  const samePassword =
    vrrpPassword === undefined ? before.vrrpPassword === undefined : isAsBefore(vrrpPassword, before.vrrpPassword);
  return [
    ...(samePassword ? [] : [`vrrp.password: another one; ${HAND_OVER}`]),
    ...(["password", "privateKey"] as const)
      .filter((key) => backup && before.backup && !isAsBefore(backup[key], before.backup[key]))
      .map((key) => `backup.${key}: another one; each database tries it before it takes it, and nothing stops`),
    ...Object.entries(userPasswords ?? {})
      .filter(
        ([name, password]) =>
          before.users &&
          Object.hasOwn(before.users, name) &&
          !isAsBefore(variable(USERS, name, password), before.users[name]),
      )
      .map(
        ([name]) =>
          `${USERS}.${name}.password: another one; whoever connects with the one before is REFUSED from then on (docs/databases-and-users.md has a way without that)`,
      ),
    ...Object.entries(before.environments).flatMap(([group, marks]) => {
      const values = environments[group] ?? {};
      const names = [...new Set([...Object.keys(marks), ...Object.keys(values)])].sort();
      const others = names.flatMap((name) => {
        const value = values[name];
        if (value === undefined) return [`${name} is gone`];
        if (marks[name] === undefined) return [`${name} is new`];
        return isAsBefore(variable(group, name, value), marks[name]) ? [] : [`${name} is another one`];
      });
      return others.length === 0
        ? []
        : [
            `appServers.${group}.secrets: ${others.join(", ")}; its applications restart, one after the other, each when its requests are answered`,
          ];
    }),
  ];
}

/** The same of certificates, which are no secrets: load balancers get them together with their keys. */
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
        `certificates.${name}: another one, valid until ${day(endOf(certificatesOf(certificate)))}; ${HAND_OVER}`,
    );
}

const HAND_OVER =
  "load balancers get it one after the other, and whoever is active hands the VIPs over first: nothing stops";
