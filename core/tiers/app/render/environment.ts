import type { PlannedAppServer } from "../../../plan/plan.ts";
import type { AppServer, VariableTemplate } from "../../../plan/servers.ts";
import { type ConfigFile, file } from "../../../base/file.ts";
import { TMPDIR_ON_DISK } from "../../../base/confinement.ts";
import { renderRuntimeFiles } from "../runtimes.ts";
import { renderWorkerUnits } from "./workers.ts";

export const ENVIRONMENT_FILE = "/etc/ha-cluster/environment";
/** The secrets that ha-cluster itself passes to the application, such as the database password. */
export const APP_DATABASE_CREDENTIALS_FILE = "/etc/ha-cluster/secrets/app.env";
export const SECRET_ENVIRONMENT_FILE = "/etc/ha-cluster/secrets/environment";
/** The database password file for the application. It is outside /etc/ha-cluster, which only root can read. */
export const DATABASE_PASSWORD_FILE = "/etc/app-database-password";
export const DATABASE_CA_FILE = "/etc/app-database-ca.pem";
/**
 * The file with templates for variables such as DATABASE_URL. On the server, connection-urls.sh replaces `{vip}` with
 * the internal VIP and `{port}` with the database port, and writes the result to {@link CONNECTION_URLS_FILE}.
 */
export const URL_TEMPLATES_FILE = "/etc/ha-cluster/secrets/url-templates";
const CONNECTION_URLS_FILE = "/etc/ha-cluster/secrets/connection-urls";
/** The variables of {@link ENVIRONMENT_FILE} that have references, as expand-variables.pl completes them on the server. */
const EXPANDED_ENVIRONMENT_FILE = "/etc/ha-cluster/secrets/expanded-environment";

/**
 * The customer's environment variables, and the drop-ins that load them into every unit of the application. Empty if
 * none are needed.
 */
export function renderEnvironmentFiles(node: PlannedAppServer): ConfigFile[] {
  // The customer's variables are listed first, and override a data store's variables of the same name.
  const environment = node.environment.filter((each, _, all) => each === all.find(([name]) => name === each[0]));
  const text = renderEnvironmentVariables([...environment, ...(node.variableTemplates ?? [])]);
  const files = [
    ...(text === "" ? [] : [ENVIRONMENT_FILE]),
    ...(node.hasSecrets ? [SECRET_ENVIRONMENT_FILE] : []),
    ...(node.variableTemplates ? [EXPANDED_ENVIRONMENT_FILE] : []),
  ];
  const lines = files.map((path) => `EnvironmentFile=${path}\n`);
  // Load the URLs first, so that `environment` and `secrets` override them. The "Generated from" line is required:
  // a push keeps an obsolete secret file only while an installed file contains its path (core/push/server/files.sh).
  if (node.connectionUrls)
    lines.unshift(`# Generated from ${URL_TEMPLATES_FILE}\nEnvironmentFile=${CONNECTION_URLS_FILE}\n`);
  // Unset DATABASE_PASSWORD. An application that still read it instead of the password file would work until the
  // password is rotated, and then fail on all servers at once.
  if (node.readsPasswordFile) lines.push("UnsetEnvironment=DATABASE_PASSWORD\n");
  if (lines.length === 0) return [];
  const dropIn = `[Service]\n${lines.join("")}`;
  return [
    ...listAppUnitPaths(node).map((unit) => file(`${unit}.d/environment.conf`, dropIn)),
    ...(text === "" ? [] : [file(ENVIRONMENT_FILE, text)]),
  ];
}

export const APP_RESOURCE_LIMITS = "MemoryMax=90%\nLimitNOFILE=65536:524288\n";

/**
 * The resource limits and TMPDIR of each unit of the application. Changing them restarts nothing. The percentage refers to
 * the server's cgroup limit or else its memory (systemd.resource-control(5)), so a leaking process is killed before
 * sshd or the journal run out of memory. The file name sorts first, so that an operator's own drop-ins override it.
 */
export function renderResourceLimitFiles(node: PlannedAppServer): ConfigFile[] {
  return listAppUnitPaths(node).map((unit) =>
    file(`${unit}.d/00-ha-cluster.conf`, `[Service]\n${APP_RESOURCE_LIMITS}${TMPDIR_ON_DISK}`),
  );
}

/** Lists the systemd services that run the application's code. */
export function listAppUnitPaths(node: AppServer): string[] {
  const paths = [...renderRuntimeFiles(node), ...renderWorkerUnits(node)].map(({ path }) => path);
  return ["/etc/systemd/system/app.service", ...paths.filter((path) => path.endsWith(".service"))];
}

/** Quotes the variables for `EnvironmentFile=`, see systemd.exec(5). Only a reference has an unescaped dollar sign. */
export function renderEnvironmentVariables(
  variables: readonly (readonly [name: string, value: string | VariableTemplate])[],
): string {
  const quote = (part: VariableTemplate[number]): string =>
    typeof part === "string" ? part.replaceAll(/["\\`$]/g, "\\$&") : `\${${part.variable}}`;
  return variables.map(([name, value]) => `${name}="${[value].flat().map(quote).join("")}"\n`).join("");
}
