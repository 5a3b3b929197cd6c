import { EncryptedSecret } from "../base/encrypted.ts";
import type { Problem } from "./problems.ts";
import { formatKeyPath } from "./schema/messages.ts";

/** The keys that hold secrets, where `*` is any name. Pulumi itself requires `rootSecret` to be encrypted. */
const SECRET_KEYS: [pattern: string, noun: string, advice: string][] = [
  ["database.users.*.password", "password", "using a new password"],
  ["certificates.*.privateKey", "private key", "using a certificate with a new key"],
  ["appServers.*.secrets.*", "secret", "using a new value, or move it to `environment` if it is not a secret"],
  ["services.*.basicAuth.*", "password", "using a new password"],
  ["services.*.stats.users.*", "password", "using a new password"],
  ["ownConfig.secrets.*", "secret", "using a new value"],
  ["machines.privateKey", "private key", "using a new key that replaces the old one on the hosts"],
  ["formerRootSecret", "previous root secret", "keeping the same value"],
  ["backup.privateKey", "private key", "using a new key that replaces the old one on the backup host"],
  ["backup.password", "password", "using a new password unless backups already exist"],
  ["backup.s3.secretAccessKey", "secret access key", "using a new access key"],
  ["monitoring.alerts.email.password", "password", "using a new password"],
  ["monitoring.alerts.webhook", "URL", "using a new URL"],
  ["monitoring.alerts.slack", "URL", "using a new URL"],
  ["monitoring.alerts.discord", "URL", "using a new URL"],
  ["monitoring.alerts.teams", "URL", "using a new URL"],
  ["monitoring.alerts.telegram.token", "token", "using a new token"],
  ["monitoring.alerts.pagerduty", "integration key", "using a new key"],
  ["monitoring.alerts.pushover.token", "token", "using a new token"],
  ["monitoring.alerts.pushover.userKey", "user key", "keeping the same key"],
  ["monitoring.alerts.heartbeat", "URL", "using a new URL"],
  ["vrrp.password", "password", "keeping the same password, which VRRP sends unencrypted anyway"],
];

/**
 * Reports each secret in `stored` that is not an {@link EncryptedSecret}.
 *
 * @param inUse the configuration from Pulumi. It may come from another file (`--config-file`), so a value is reported
 * only if it matches.
 */
export function findUnencryptedSecrets(stored: object, inUse = stored): Problem[] {
  return SECRET_KEYS.flatMap(([pattern, noun, advice]) => {
    const used = new Map(listValues(inUse, pattern.split(".")));
    return listValues(stored, pattern.split("."))
      .filter(([path, value]) => !(value instanceof EncryptedSecret) && used.get(path) === value)
      .map(([path]) => ({
        path,
        cause: `the ${noun} is stored unencrypted in the stack file`,
        hint: `set it again with \`pulumi config set --secret --path 'ha-cluster:${path}' <FILE\`, ${advice}`,
      }));
  });
}

function listValues(value: unknown, [key, ...rest]: string[], path: string[] = []): [path: string, value: unknown][] {
  if (key === undefined) return [[formatKeyPath(path), value]];
  return Object.entries(value instanceof Object ? value : {}).flatMap(([name, child]) =>
    key === "*" || key === name ? listValues(child, rest, [...path, name]) : [],
  );
}
