import type { PlannedAppServer } from "../../plan/plan";
import { type ConfigFile, file } from "../../base/file";
import { runtimeFiles } from "../../tiers/app/runtimes";
import { workerFiles } from "./workers";

const ENVIRONMENT = "/etc/ha-cluster/environment";
/** What this program itself tells the application and nobody else. */
export const SECRET_SETTINGS = "/etc/ha-cluster/secrets/app.env";
export const SECRET_ENVIRONMENT = "/etc/ha-cluster/secrets/environment";
/** Not in /etc/ha-cluster, which is root's alone. */
export const DATABASE_PASSWORD_FILE = "/etc/app-database-password";
export const DATABASE_CA_FILE = "/etc/app-database-ca.pem";

/** The customer's own variables, and what has all services of the application read them; nothing where there are none. */
export function environmentFiles(node: PlannedAppServer): ConfigFile[] {
  const { environment, hasSecrets } = node;
  const files = [...(environment.length > 0 ? [ENVIRONMENT] : []), ...(hasSecrets ? [SECRET_ENVIRONMENT] : [])];
  const lines = files.map((path) => `EnvironmentFile=${path}\n`);
  // It would work until the password is another one, and fail then on all servers at once.
  if (node.readsPasswordFile) lines.push("UnsetEnvironment=DATABASE_PASSWORD\n");
  if (lines.length === 0) return [];
  const dropIn = `[Service]\n${lines.join("")}`;
  return [
    ...unitsOf(node).map((unit) => file(`${unit}.d/environment.conf`, dropIn)),
    ...(environment.length > 0 ? [file(ENVIRONMENT, renderVariables(environment))] : []),
  ];
}

/**
 * What each service of the application may take; nothing restarts for it. The share is of the machine's cgroup limit, else of its memory
 * (systemd.resource-control(5)): who leaks is ended before sshd or the journal go short. The name sorts first, so that an operator's own limits win.
 */
export function limitFiles(node: PlannedAppServer): ConfigFile[] {
  return unitsOf(node).map((unit) =>
    file(`${unit}.d/00-ha-cluster.conf`, "[Service]\nMemoryMax=90%\nLimitNOFILE=65536:524288\n"),
  );
}

function unitsOf(node: PlannedAppServer): string[] {
  const paths = [...runtimeFiles(node), ...workerFiles(node)].map(({ path }) => path);
  return ["/etc/systemd/system/app.service", ...paths.filter((path) => path.endsWith(".service"))];
}

/** In the quotes of systemd.exec(5), `EnvironmentFile=`. */
export function renderVariables(variables: readonly (readonly [name: string, value: string])[]): string {
  return variables.map(([name, value]) => `${name}="${value.replaceAll(/["\\`$]/g, "\\$&")}"\n`).join("");
}
