import { docs, patternStringSchema } from "../../base/fields.ts";
import { file } from "../../base/file.ts";
import type { DatabaseCluster } from "./cluster.ts";
import type { EngineSettingDefinition } from "./engine.ts";

/**
 * The values of `database.tls`, which concerns clients: the nodes always use mutual TLS among themselves. Each
 * `pulumi up` can move a running cluster by one level, so that applications stay connected.
 *
 * - `offered`: clients can verify the nodes' certificate
 * - `used`: applications receive the CA certificate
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
    description: "[TLS](database-settings.md#tls) for client connections",
    default: "`none`",
    limits: "`none`, `offered`, `used` or `required`",
    effect: "restart: One step per run",
  }),
};

/** The PEM file on each node with the trusted CAs, the node's key and its certificate chain. */
export const DATABASE_CERTIFICATES_FILE = "/etc/ha-cluster/secrets/database-tls";

/**
 * Releases up to 0.3.0 lack this file. The push that adds it to a deployed database restarts nothing, and leaves that to
 * `ha-cluster patch`; see server/database-peer-tls.sh.
 */
export const PEER_TLS_FILE = file("/etc/ha-cluster/peer-tls", "# The database's members use mutual TLS.\n");

export function getDatabaseTlsLevel({ settings }: Pick<DatabaseCluster, "settings">): DatabaseTlsLevel {
  return (settings.tls as DatabaseTlsLevel | undefined) ?? "none";
}

/** Whether the cluster's `database.tls` value is `step` or a stricter one. */
export function isTlsLevelAtLeast(cluster: Pick<DatabaseCluster, "settings">, step: DatabaseTlsLevel): boolean {
  return DATABASE_TLS_LEVELS.indexOf(getDatabaseTlsLevel(cluster)) >= DATABASE_TLS_LEVELS.indexOf(step);
}

/** Renders the lines of a node's settings file that server/database-tls.sh reads. */
export function renderTlsSettings(cluster: DatabaseCluster): string {
  const level = isTlsLevelAtLeast(cluster, "offered") ? `TLS=${getDatabaseTlsLevel(cluster)}\n` : "";
  return `${level}CERTIFICATES=${DATABASE_CERTIFICATES_FILE}\n`;
}
