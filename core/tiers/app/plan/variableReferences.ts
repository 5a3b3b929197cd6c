import type { Problem } from "../../../config/problems.ts";
import { formatKeyPath } from "../../../config/schema/messages.ts";
import type { AppServers, Spec } from "../../../config/spec.ts";
import type { AppServer, VariableTemplate } from "../../../plan/servers.ts";
import { getDatabaseEngine } from "../../database/engines.ts";
import { isTlsLevelAtLeast } from "../../database/tls.ts";
import { findGroupAccount } from "../../database/users/groupAccounts.ts";
import { getStoreDefinition, storeEnvironmentVariableName } from "../../store/stores.ts";
import { databaseUrlTemplates, storeUrlTemplates } from "../connectionUrls.ts";
import { REGISTRY_PASSWORD_VARIABLE } from "../container/container.ts";
import { RUNTIMES } from "../runtimes.ts";

/** Matches `${NAME}`, and its escape `$${NAME}`. */
const REFERENCE = /(\$?\$\{[A-Za-z_]\w*\})/;

/** Divides a group's `environment` into final values, and those that the servers complete; see expand-variables.pl. */
export function planOwnVariables(spec: Spec, group: AppServers): Pick<AppServer, "environment" | "variableTemplates"> {
  const known = listKnownVariables(spec, group);
  const own = new Map(group.environment);
  const resolve = (name: string, outer: readonly string[]): VariableTemplate =>
    parseValue(own.get(name)!).flatMap((part): VariableTemplate => {
      if (typeof part === "string") return [part];
      const { variable } = part;
      if (!known.has(variable)) return [`\${${variable}}`];
      // A variable that refers to itself gets the value that it overrides.
      if (own.has(variable) && ![name, ...outer].includes(variable)) return resolve(variable, [name, ...outer]);
      return [{ variable: variable === "PORT" && !group.secrets.includes("PORT") ? "LISTEN_PORT" : variable }];
    });
  const all = group.environment.map(([name]): [string, VariableTemplate] => [name, resolve(name, [])]);
  const isText = (parts: VariableTemplate): parts is string[] => parts.every((part) => typeof part === "string");
  const variableTemplates = all.filter(([, parts]) => !isText(parts));
  return {
    environment: all.flatMap(([name, parts]) => (isText(parts) ? [[name, parts.join("")] as [string, string]] : [])),
    ...(variableTemplates.length > 0 && { variableTemplates }),
  };
}

function parseValue(value: string): VariableTemplate {
  return value
    .split(REFERENCE)
    .map((part, index) =>
      index % 2 === 0 ? part : part.startsWith("$$") ? part.slice(1) : { variable: part.slice(2, -1) },
    );
}

/** Lists the secrets and provided variables that a group's application gets. */
function listKnownVariables(spec: Spec, group: AppServers): Set<string> {
  // An image chooses its port when it starts.
  const ports = RUNTIMES[group.runtime]!.runsImages
    ? group.environment.flatMap(([name, value]) => (name === "PORT" && /^\d+$/.test(value) ? [name] : []))
    : ["PORT", "LISTEN_PORT"];
  return new Set([
    ...["LISTEN_ADDRESS", "SERVER_NAME", "DATACENTER", ...ports],
    ...(spec.machines.source === "existing" ? [] : listDatabaseVariables(spec, group)),
    ...group.uses.flatMap(listStoreVariables),
    ...group.secrets.filter((name) => !group.registry || name !== REGISTRY_PASSWORD_VARIABLE),
  ]);
}

function listDatabaseVariables({ database }: Spec, group: AppServers): string[] {
  const account = findGroupAccount(group);
  const urls = {
    ...(account && databaseUrlTemplates(group.runtime, { ...database, ...account, password: "", caFile: undefined })),
    ...storeUrlTemplates(group.uses, () => ""),
  };
  return [
    ...["DATABASE_HOST", "DATABASE_PORT", ...Object.keys(getDatabaseEngine(database).appEnvironment)],
    ...(database.readPort === undefined ? [] : ["DATABASE_READ_PORT"]),
    ...(isTlsLevelAtLeast(database, "used") ? ["DATABASE_CA_FILE"] : []),
    ...(account ? ["DATABASE_NAME", "DATABASE_USER"] : []),
    ...(account ? [group.readsPasswordFile ? "DATABASE_PASSWORD_FILE" : "DATABASE_PASSWORD"] : []),
    ...(group.connectionUrls ? Object.keys(urls) : []),
  ];
}

function listStoreVariables(store: string): string[] {
  const { usesPasswords, userPerPassword } = getStoreDefinition(store);
  const login = usesPasswords ? (["PASSWORD", ...(userPerPassword ? (["USER"] as const) : [])] as const) : [];
  return (["HOST", "PORT", ...login] as const).map((what) => storeEnvironmentVariableName(store, what));
}

/** Reports the references that would stay text. It is an error if another setting would provide the variable. */
export function checkVariableReferences(spec: Spec): { problems: Problem[]; warnings: Problem[] } {
  const result = { problems: [] as Problem[], warnings: [] as Problem[] };
  for (const group of spec.appServers) {
    const known = listKnownVariables(spec, group);
    for (const [name, value] of group.environment)
      for (const part of parseValue(value)) {
        if (typeof part === "string" || known.has(part.variable)) continue;
        const fix = findSettingThatProvides(part.variable, group);
        result[fix === undefined ? "warnings" : "problems"].push({
          path: formatKeyPath(["appServers", group.name, "environment", name]),
          cause: `refers to ${part.variable}, which is neither a secret of the application nor provided to it${fix === undefined ? ", so the text stays as it is" : ""}`,
          hint: `${fix ?? "correct the name, or add it to the group's `secrets`"}. If you mean the text, write $\${${part.variable}}`,
        });
      }
  }
  return result;
}

function findSettingThatProvides(variable: string, group: AppServers): string | undefined {
  if (group.environment.some(([name]) => name === variable)) return undefined;
  if (/^(LISTEN_)?PORT$/.test(variable)) return "set PORT in `environment` to the image's port, and refer to that";
  if (/^DATABASE_(PASSWORD|URL)$/.test(variable) && group.readsPasswordFile)
    return "refer to DATABASE_PASSWORD_FILE, or remove `readsPasswordFile`";
  if (/^DATABASE_(NAME|USER|PASSWORD|URL)$/.test(variable) && !findGroupAccount(group))
    return "give the group a `database`";
  const urls = Object.keys(storeUrlTemplates(group.uses, () => ""));
  if (!group.connectionUrls && ["DATABASE_URL", ...urls].includes(variable)) return "set `connectionUrls: true`";
  return undefined;
}
