import type { DatabaseCredentials } from "../database/engines.ts";
import { getStoreDefinition } from "../store/stores.ts";

/**
 * Placeholders that connection-urls.sh replaces on the server. The URLs are pushed with the secrets, but a new internal
 * VIP or database port is pushed earlier and must take effect in the URLs immediately.
 */
const [INTERNAL_VIP, DATABASE_PORT] = ["{vip}", "{port}"];

interface DatabaseUrlSettings extends Required<DatabaseCredentials> {
  engine: string;
  database: string;
  /** The path of the CA certificate, if applications are to use TLS. */
  caFile: string | undefined;
}

/** Debian 13's client library ignores `sslverify`, and Debian 12's mysql2 ignores `ssl_mode`. */
const MYSQL2_TLS_QUERY = "?ssl_mode=verify_identity&sslverify=true&sslca=";

const LIBPQ_TLS_OPTIONS = "sslmode=verify-full&sslrootcert=";

/** The templates of `DATABASE_URL` and `JDBC_DATABASE_URL`, in the form that the runtime's usual libraries accept. */
export function databaseUrlTemplates(runtime: string, settings: DatabaseUrlSettings): Record<string, string> {
  const { engine, caFile } = settings;
  const [user, password] = [encodeURIComponent(settings.user), encodeURIComponent(settings.password)];
  const location = `${INTERNAL_VIP}:${DATABASE_PORT}/${encodeURIComponent(settings.database)}`;
  const [mysqlScheme, mysqlTlsQuery] =
    runtime === "rails" ? ["mysql2", MYSQL2_TLS_QUERY] : ["mysql", "?ssl_verify_cert=true&ssl_ca="];
  const [scheme, tlsQuery, jdbcScheme, jdbcTlsQuery] =
    engine === "postgresql"
      ? [engine, `?${LIBPQ_TLS_OPTIONS}`, engine, `&${LIBPQ_TLS_OPTIONS}`]
      : [mysqlScheme, mysqlTlsQuery, "mariadb", "&useSsl=true&serverSslCert="];
  const withCaFile = (query: string): string => (caFile === undefined ? "" : query + caFile);
  return {
    DATABASE_URL: `${scheme}://${user}:${password}@${location}${withCaFile(tlsQuery)}`,
    ...(runtime === "java" && {
      JDBC_DATABASE_URL: `jdbc:${jdbcScheme}://${location}?user=${user}&password=${password}${withCaFile(jdbcTlsQuery)}`,
    }),
  };
}

/** The template of `REDIS_URL`, if the application uses Redis. */
export function storeUrlTemplates(
  uses: readonly string[],
  passwordOf: (store: string) => string,
): Record<string, string> {
  if (!uses.includes("redis")) return {};
  const { port } = getStoreDefinition("redis");
  return { REDIS_URL: `redis://:${encodeURIComponent(passwordOf("redis"))}@${INTERNAL_VIP}:${port}/0` };
}
