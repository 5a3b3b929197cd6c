import { sortUnique } from "../base/collections.ts";
import type { Secrets } from "../config/spec.ts";
import {
  parseCertificates,
  formatIsoDate,
  digestPem,
  earliestCertificateExpiry,
} from "../tiers/balancer/plan/certificateChain.ts";
import type { Plan } from "../plan/plan.ts";
import type { DerivedSecrets } from "../secrets/derive.ts";
import type { Deployed, SecretFingerprints } from "../state/deployed.ts";

type Fingerprinter = Pick<DerivedSecrets, "fingerprints">;

export function fingerprintSecrets(
  { appServers }: Pick<Plan, "appServers">,
  secrets: Secrets,
  derived: Fingerprinter,
): SecretFingerprints {
  const fingerprint = (text: string): string => derived.fingerprints(text)[0]!;
  const { vrrpPassword, backup, userPasswords, environments = {} } = secrets;
  const fingerprintGroup = (group: string): [string, string][] =>
    Object.entries(environments[group] ?? {}).map(([name, value]) => [
      name,
      fingerprint(fingerprintInput(group, name, value)),
    ]);
  return {
    root: fingerprint(ROOT_FINGERPRINT_INPUT),
    ...(vrrpPassword !== undefined && { vrrpPassword: fingerprint(vrrpPassword) }),
    ...(backup && {
      backup: Object.fromEntries(listBackupSecrets(backup).map(([key, value]) => [key, fingerprint(value)])),
    }),
    ...(userPasswords && {
      users: Object.fromEntries(
        Object.entries(userPasswords).map(([name, password]) => [
          name,
          fingerprint(fingerprintInput(DATABASE_USERS_STACK_KEY, name, password)),
        ]),
      ),
    }),
    ...(secrets.httpUsers && { httpUsers: fingerprint(JSON.stringify(secrets.httpUsers)) }),
    ...(secrets.httpUsers && { logins: fingerprintLogins(secrets, fingerprint) }),
    ...(secrets.alerts && { alerts: fingerprint(JSON.stringify(secrets.alerts)) }),
    environments: Object.fromEntries(
      appServers.map(({ group }) => [group, Object.fromEntries(fingerprintGroup(group))]),
    ),
  };
}

function fingerprintLogins(
  { httpUsers = {} }: Secrets,
  fingerprint: (text: string) => string,
): NonNullable<SecretFingerprints["logins"]> {
  return Object.fromEntries(
    Object.entries(httpUsers).flatMap(([key, users]) => {
      const [, service] = /^services\.(.+)\.basicAuth$/.exec(key) ?? [];
      const logins = Object.entries(users).map(
        ([user, password]) => [user, fingerprint(fingerprintInput(key, user, password))] as const,
      );
      return service === undefined ? [] : [[service, Object.fromEntries(logins)]];
    }),
  );
}

/** Describes the `basicAuth` logins that stop working on services that still need one. */
export function describeLostLogins(
  { httpUsers = {} }: Secrets,
  derived: Fingerprinter,
  deployed: Pick<Deployed, "configs" | "rollout">,
): string[] {
  const before = deployed.rollout.secrets;
  if (before?.httpUsers === undefined || derived.fingerprints(JSON.stringify(httpUsers)).includes(before.httpUsers))
    return [];
  const services = (deployed.rollout.served ?? []).flatMap((site) =>
    Object.keys(site.services).filter((name) => site.services[name]!.needsPassword),
  );
  return sortUnique(services).flatMap((service) => {
    const key = `services.${service}.basicAuth`;
    const passwords = httpUsers[key];
    if (!passwords) return [];
    const lost = Object.entries(before.logins?.[service] ?? {})
      .filter(([user, old]) => !derived.fingerprints(fingerprintInput(key, user, passwords[user] ?? "")).includes(old))
      .map(([user]) => user);
    return lost.length === 0 ? [] : [`service ${service}: the current password of ${lost.join(", ")} is REFUSED`];
  });
}

const ROOT_FINGERPRINT_INPUT = "root secret";
const DATABASE_USERS_STACK_KEY = "database.users";

/** Lists the backup secrets, each with its key under `backup`. */
function listBackupSecrets(backup: Secrets["backup"]): [key: string, value: string][] {
  if (!backup) return [];
  const { password, privateKey, s3 } = backup;
  return Object.entries({ password, privateKey, ...(s3 && { "s3.secretAccessKey": s3.secretAccessKey }) });
}

/** Prefixes a value with its location, so that equal secrets get different fingerprints. */
function fingerprintInput(group: string, name: string, value: string): string {
  return `${group} ${name} ${value}`;
}

/** Summary lines for the changed secrets in the stack file and their effects. They never contain a secret. */
export function describeSecretChanges(
  secrets: Secrets,
  derived: Fingerprinter,
  { rollout }: Pick<Deployed, "rollout">,
): string[] {
  const before = rollout.secrets;
  if (!before) return [];
  const isUnchanged = (text: string, fingerprint: string | undefined): boolean =>
    fingerprint !== undefined && derived.fingerprints(text).includes(fingerprint);
  if (!isUnchanged(ROOT_FINGERPRINT_INPUT, before.root))
    return [
      "rootSecret: changed; this also changes the VRRP password unless `vrrp.password` is set. Changes to other secrets cannot be detected in this run",
    ];
  const { vrrpPassword, backup, userPasswords, environments = {} } = secrets;
  const samePassword =
    vrrpPassword === undefined ? before.vrrpPassword === undefined : isUnchanged(vrrpPassword, before.vrrpPassword);
  return [
    ...(samePassword ? [] : [`vrrp.password: changed; ${LOAD_BALANCER_UPDATE_NOTICE}`]),
    ...(secrets.httpUsers && !isUnchanged(JSON.stringify(secrets.httpUsers), before.httpUsers)
      ? [`services: the users or passwords of basicAuth or stats changed; ${LOAD_BALANCER_UPDATE_NOTICE}`]
      : []),
    ...(secrets.alerts && !isUnchanged(JSON.stringify(secrets.alerts), before.alerts)
      ? ["monitoring.alerts: the receivers changed; test them afterwards with `ha-cluster alerts test`"]
      : []),
    ...listBackupSecrets(backup)
      .filter(([key, value]) => before.backup && !isUnchanged(value, before.backup[key]))
      .map(([key]) => `backup.${key}: changed; each database tests the new value before using it; nothing stops`),
    ...Object.entries(userPasswords ?? {})
      .filter(
        ([name, password]) =>
          before.users &&
          Object.hasOwn(before.users, name) &&
          !isUnchanged(fingerprintInput(DATABASE_USERS_STACK_KEY, name, password), before.users[name]),
      )
      .map(
        ([name]) =>
          `${DATABASE_USERS_STACK_KEY}.${name}.password: changed; connections with the old password will be REFUSED (see docs/database-settings.md to avoid this)`,
      ),
    ...Object.entries(before.environments).flatMap(([group, fingerprints]) => {
      const values = environments[group] ?? {};
      const names = sortUnique([...Object.keys(fingerprints), ...Object.keys(values)]);
      const changes = names.flatMap((name) => {
        const value = values[name];
        if (value === undefined) return [`${name} is removed`];
        if (fingerprints[name] === undefined) return [`${name} is new`];
        return isUnchanged(fingerprintInput(group, name, value), fingerprints[name]) ? [] : [`${name} is changed`];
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
    .filter(({ certificate }) => !served.includes(digestPem(certificate)))
    .map(
      ({ name, certificate }) =>
        `certificates.${name}: changed, valid until ${formatIsoDate(earliestCertificateExpiry(parseCertificates(certificate)))}; ${LOAD_BALANCER_UPDATE_NOTICE}`,
    );
}

const LOAD_BALANCER_UPDATE_NOTICE =
  "the load balancers are updated one at a time, and the active one hands over the VIPs first; nothing stops";
