import * as pulumi from "@pulumi/pulumi";
import { NAMESPACE, structured } from "../core/config/engineValues";
import type { Problem } from "../core/config/problems";

/**
 * All configuration of the stack's `ha-cluster:*` keys, without the namespace, secrets decrypted, as `validate` takes it.
 * `pulumi.Config` could only ask for keys it knows, so that a misspelt one would go unseen.
 */
export function readPulumiConfig(): Record<string, unknown> {
  const ours = Object.entries(pulumi.runtime.allConfig() as Record<string, string>).filter(([key]) =>
    key.startsWith(NAMESPACE),
  );
  return Object.fromEntries(ours.map(([key, text]) => [key.slice(NAMESPACE.length), structured(text)]));
}

interface Group {
  secrets?: object;
}

/** Secrets that the stack file holds in the clear: a structured key is secret as a whole as soon as a part of it is. */
export function checkUnencryptedSecrets(raw: Record<string, unknown>): Problem[] {
  const certificates = Object.keys(mapAt(raw, "certificates")).map((name) => ({
    path: `certificates.${name}.privateKey`,
    cause: "the private key stands in the clear in the stack file",
    mend: `replace it by \`pulumi config set --secret --path 'ha-cluster:certificates.${name}.privateKey' <KEY.pem\`, and the certificate by one with a new key`,
  }));
  const single = (key: string, part: string, what: string, afterwards: string): Problem[] =>
    Object.hasOwn(mapAt(raw, key), part) ? [inTheClear(`${key}.${part}`, what, afterwards)] : [];
  const settings = Object.entries(mapAt(raw, "appServers")).flatMap(([group, { secrets = {} }]: [string, Group]) =>
    Object.keys(secrets).map((name) => ({
      path: `appServers.${group}.secrets.${name}`,
      cause: "the secret stands in the clear in the stack file",
      mend: `replace it by \`pulumi config set --secret --path 'ha-cluster:appServers.${group}.secrets.${name}' <FILE\`, with a new one; what is no secret belongs into \`environment\``,
    })),
  );
  const { users }: { users?: unknown } = mapAt(raw, "database");
  return [
    ...Object.keys(users instanceof Object ? users : {}).map((name) =>
      inTheClear(`database.users.${name}.password`, "password", "with a new one"),
    ),
    ...certificates,
    ...settings,
    ...single("machines", "privateKey", "private key", "with a new key that the hosts accept in the old one's place"),
    ...(Object.hasOwn(raw, "formerRootSecret") && !isConfigSecret("formerRootSecret")
      ? [
          {
            path: "formerRootSecret",
            cause: "the former root secret stands in the clear in the stack file",
            mend: "`pulumi config set --secret ha-cluster:formerRootSecret` replaces it",
          },
        ]
      : []),
    ...single("backup", "privateKey", "private key", "with a new key that its host accepts in the old one's place"),
    ...single("backup", "password", "password", "with a new one"),
    ...single("vrrp", "password", "password", "which every host on the network sees anyway"),
  ];
}

function inTheClear(path: string, what: string, afterwards: string): Problem {
  return {
    path,
    cause: `the ${what} stands in the clear in the stack file`,
    mend: `replace it by \`pulumi config set --secret --path ha-cluster:${path} <FILE\`, ${afterwards}`,
  };
}

/** The map under a key that the stack file has in the clear. */
function mapAt(raw: Record<string, unknown>, key: string): object {
  const value = raw[key];
  return typeof value !== "object" || value === null || isConfigSecret(key) ? {} : value;
}

/** @pulumi/pulumi exports this without declaring it; without it nothing tells a secret value from a plain one. */
const runtime: unknown = pulumi.runtime;

function isConfigSecret(key: string): boolean {
  return (runtime as { isConfigSecret: (key: string) => boolean }).isConfigSecret(NAMESPACE + key);
}
