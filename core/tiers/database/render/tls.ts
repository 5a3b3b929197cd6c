import { type ConfigFile, file, secretFile } from "../../../base/file";
import type { Plan } from "../../../plan/plan";
import type { Role } from "../../../plan/servers";
import type { DerivedSecrets } from "../../../secrets/derive";
import { getDatabaseEngine } from "../engines";
import { DATABASE_CERTIFICATES_FILE, isTlsLevelAtLeast } from "../tls";
import { DATABASE_CA_FILE } from "../../app/render/environment";

type DatabaseCertificates = Pick<DerivedSecrets, "databaseCaCertificate" | "databaseCertificates">;

/**
 * The files that `database.tls` adds to a server's secrets. The CA certificate is public, but is derived from the
 * stack's `rootSecret`, which the plan does not contain.
 */
export function renderDatabaseTlsFiles({ database }: Plan, role: Role, secrets: DatabaseCertificates): ConfigFile[] {
  if (!database || !isTlsLevelAtLeast(database, "offered")) return [];
  const { keyKind, roles } = getDatabaseEngine(database).tls;
  if (roles.includes(role))
    return [secretFile(DATABASE_CERTIFICATES_FILE, secrets.databaseCertificates(database.address, undefined, keyKind))];
  return role === "app-server" ? [file(DATABASE_CA_FILE, secrets.databaseCaCertificate(undefined, keyKind))] : [];
}
