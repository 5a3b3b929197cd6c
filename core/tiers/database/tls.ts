import { docs, patternStringSchema } from "../../base/fields";
import type { DatabaseCluster } from "./cluster";
import type { EngineSettingDefinition } from "./engine";

/**
 * The values of `database.tls`. Only servers at adjacent levels are compatible, so each `pulumi up` can move a running
 * cluster by one level.
 *
 * - `offered`: nodes have certificates, but still accept unencrypted connections
 * - `used`: nodes use only TLS among themselves, and applications receive the CA certificate
 * - `required`: clients must use TLS
 */
export const DATABASE_TLS_LEVELS = ["none", "offered", "used", "required"] as const;
export type DatabaseTlsLevel = (typeof DATABASE_TLS_LEVELS)[number];

/**
 * Defines the stack file key `database.tls`. Each database engine records the value in a `TLS=` line of
 * its settings file. The engine also has a script `NAME-certificates.sh`, which receives the certificates that override
 * {@link DATABASE_CERTIFICATES_FILE} during a password rotation.
 */
export const DATABASE_TLS_SETTING: EngineSettingDefinition = {
  schema: patternStringSchema(
    new RegExp(`^(${DATABASE_TLS_LEVELS.join("|")})$`),
    `one of ${DATABASE_TLS_LEVELS.join(", ")}`,
    "offered",
  ).register(docs, {
    description: "[TLS](database-tls.md) for replication and client connections",
    default: "`none`",
    limits: "`none`, `offered`, `used` or `required`",
  }),
  effect: "restart",
  details:
    "Each `pulumi up` can move `database.tls` [one step](database-tls.md) along `none`, `offered`, `used`, `required`. Servers restart one at a time, except Galera's between `used` and `required`",
};

/** The PEM file on each node with the trusted CAs, the node's key and its certificate chain. */
export const DATABASE_CERTIFICATES_FILE = "/etc/ha-cluster/secrets/database-tls";

export function getDatabaseTlsLevel({ settings }: Pick<DatabaseCluster, "settings">): DatabaseTlsLevel {
  return (settings.tls as DatabaseTlsLevel | undefined) ?? "none";
}

/** Whether the cluster's `database.tls` value is `step` or a stricter one. */
export function isTlsLevelAtLeast(cluster: Pick<DatabaseCluster, "settings">, step: DatabaseTlsLevel): boolean {
  return DATABASE_TLS_LEVELS.indexOf(getDatabaseTlsLevel(cluster)) >= DATABASE_TLS_LEVELS.indexOf(step);
}

/** Renders the lines of a node's settings file that node/database-tls.sh reads. */
export function renderTlsSettings(cluster: DatabaseCluster): string {
  return isTlsLevelAtLeast(cluster, "offered")
    ? `TLS=${getDatabaseTlsLevel(cluster)}\nCERTIFICATES=${DATABASE_CERTIFICATES_FILE}\n`
    : "";
}
