import { type ConfigFile, file, secretFile } from "../../../base/file.ts";
import type { Plan } from "../../../plan/plan.ts";
import type { Role } from "../../../plan/servers.ts";
import type { DerivedSecrets } from "../../../secrets/derive.ts";
import type { SecretVersion } from "../../../plan/versions.ts";
import type { DatabaseCluster } from "../cluster.ts";
import { getDatabaseEngine } from "../engines.ts";
import { DATABASE_CERTIFICATES_FILE, isTlsLevelAtLeast } from "../tls.ts";
import { DATABASE_CA_FILE } from "../../app/render/environment.ts";

type DatabaseCertificates = Pick<DerivedSecrets, "databaseCaCertificate" | "databaseCertificates">;

/**
 * The database's certificates among a server's secrets. The CA certificate is public, but is derived from the
 * stack's `rootSecret`, which the plan does not contain.
 */
export function renderDatabaseTlsFiles({ database }: Plan, role: Role, secrets: DatabaseCertificates): ConfigFile[] {
  if (!database) return [];
  if (role === "database" || role === "witness")
    return [secretFile(DATABASE_CERTIFICATES_FILE, renderDatabaseCertificates(database, secrets))];
  const { keyKind } = getDatabaseEngine(database).tls;
  return role === "app-server" && isTlsLevelAtLeast(database, "offered")
    ? [file(DATABASE_CA_FILE, secrets.databaseCaCertificate(undefined, keyKind))]
    : [];
}

/** The certificates of the nodes and the witness. Clients verify the internal VIP, and etcd the members' addresses. */
export function renderDatabaseCertificates(
  cluster: DatabaseCluster,
  secrets: DatabaseCertificates,
  versions?: readonly SecretVersion[],
): string {
  const { keyKind } = getDatabaseEngine(cluster).tls;
  return secrets.databaseCertificates(cluster.address, versions, keyKind, cluster.possiblePeers);
}
