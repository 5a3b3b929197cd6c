import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { parseDocument } from "yaml";
import type { CloudConnection } from "./fetchFromCloud.ts";

/** The credentials and endpoint settings for a cloud. See the OpenStack client's documentation of clouds.yaml. */
export interface CloudAccess extends CloudConnection {
  auth: Record<string, string>;
  region?: string;
  interface: string;
}

/** Login settings by their names in clouds.yaml. The keys of the `auth` section are at the top level. */
type CloudSettings = Record<string, string>;

const SETTING_ALIASES: CloudSettings = {
  user_name: "username",
  cacert_file: "cacert",
  tenant_id: "project_id",
  tenant_name: "project_name",
  auth_token: "token",
  endpoint_type: "interface",
};

/**
 * Finds the cloud credentials in clouds.yaml and the OS_* variables. Their precedence follows the Pulumi OpenStack
 * provider, so that both use the same project: variables only fill in missing credentials, but override the region and
 * the TLS settings.
 *
 * @param provider the OpenStack provider's configuration, which overrides the variables. `cloud` names an entry of
 * clouds.yaml.
 * @throws if no cloud is configured
 */
export function resolveCloudAccess(provider: Record<string, unknown>, environment: NodeJS.ProcessEnv): CloudAccess {
  const variables = normalizeSettings(
    Object.entries(environment).flatMap(([key, value]) =>
      key.startsWith("OS_") ? [[key.slice("OS_".length).toLowerCase(), value] as const] : [],
    ),
  );
  const configured = normalizeSettings(
    Object.entries(provider).map(([key, value]) => [
      key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
      typeof value === "boolean" ? String(value) : value,
    ]),
  );
  const given = { ...variables, ...configured };
  const name = given.cloud;
  const file = name === undefined ? {} : readCloudSettings(name, environment);
  const auth = { ...given, ...file };
  if (auth.auth_url === undefined)
    throw new Error(
      name === undefined
        ? "No OpenStack cloud is configured. Set openstack:cloud in the stack file, or set OS_CLOUD or OS_AUTH_URL"
        : `Cloud ${name} has no Keystone URL. Set auth.auth_url in clouds.yaml`,
    );
  if (!/^https?:\/\//i.test(auth.auth_url))
    throw new Error(
      `The Keystone URL ${auth.auth_url} does not start with https://. Correct OS_AUTH_URL, or auth.auth_url in clouds.yaml`,
    );
  const { region_name, cacert, cert, key, insecure, verify = "true" } = { ...file, ...given };
  const region = configured.region ?? region_name;
  return {
    auth,
    ...(region !== undefined && { region }),
    interface: (auth.interface ?? "public").replace(/URL$/, ""),
    tls: {
      ...(cacert !== undefined && { ca: readTlsFile("cacert", cacert) }),
      ...(cert !== undefined && { cert: readTlsFile("cert", cert), key: readTlsFile("key", key ?? cert) }),
      ...((insecure === undefined ? /^(false|no|off)$/i.test(verify) : /^(true|yes|1)$/i.test(insecure)) && {
        rejectUnauthorized: false,
      }),
    },
    proxies: {
      http: environment.HTTP_PROXY || environment.http_proxy,
      https: environment.HTTPS_PROXY || environment.https_proxy,
      exceptions: environment.NO_PROXY || environment.no_proxy,
    },
  };
}

/** Keeps the non-empty strings, and adds the current name of each setting that is given only under an alias. */
function normalizeSettings(entries: readonly (readonly [string, unknown])[]): CloudSettings {
  const settings: CloudSettings = {};
  for (const [key, value] of entries) {
    if (typeof value !== "string" || value === "") continue;
    settings[key] = value;
    settings[SETTING_ALIASES[key] ?? key] ??= value;
  }
  return settings;
}

/** Merges a cloud's profile, its entry in clouds.yaml and its entry in secure.yaml. Later sources take precedence. */
function readCloudSettings(name: string, environment: NodeJS.ProcessEnv): CloudSettings {
  const folders = [".", join(environment.HOME ?? homedir(), ".config", "openstack"), "/etc/openstack"];
  const listPaths = (baseName: string, preferred?: string): string[] => [
    ...(preferred ? [preferred] : []),
    ...["yaml", "yml"].flatMap((extension) => folders.map((folder) => join(folder, `${baseName}.${extension}`))),
  ];
  const paths = listPaths("clouds", environment.OS_CLIENT_CONFIG_FILE);
  const cloud = findCloudEntry(paths, "clouds", name);
  if (!cloud) throw new Error(`Cloud ${name} was not found in any clouds.yaml. Searched: ${paths.join(", ")}`);

  const securePaths = listPaths("secure", environment.OS_CLIENT_SECURE_FILE);
  const secure = findCloudEntry([...securePaths, join(dirname(cloud.path), "secure.yaml")], "clouds", name);
  const profileName = cloud.settings.profile ?? cloud.settings.cloud;
  const profile = profileName ? findCloudEntry(listPaths("clouds-public"), "public-clouds", profileName) : undefined;
  if (profileName && !profile)
    throw new Error(
      `Cloud ${name} in ${cloud.path} uses the profile ${profileName}, which is not in any clouds-public.yaml. Replace the profile with auth.auth_url, which \`openstack configuration show\` prints`,
    );
  return { ...profile?.settings, ...cloud.settings, ...secure?.settings };
}

function findCloudEntry(paths: readonly string[], section: string, name: string) {
  for (const path of paths.filter((each) => existsSync(each))) {
    // The failsafe schema keeps a password or project name such as 0123 as text.
    const document = parseDocument(readFileSync(path, "utf8"), {
      schema: "failsafe",
      customTags: ["null"],
      merge: true,
      uniqueKeys: false,
    });
    const [error] = document.errors;
    // Omit the YAML parser's error message, because it quotes lines that may contain passwords.
    if (error) throw new Error(`${path} is not valid YAML (${error.code}). Correct line ${error.linePos?.[0].line}`);
    const entry = (document.toJS() as Record<string, Record<string, { auth?: object }>> | null)?.[section]?.[name];
    if (entry) return { path, settings: normalizeSettings(Object.entries({ ...entry, ...entry.auth })) };
  }
  return undefined;
}

function readTlsFile(setting: string, path: string): string {
  // A certificate or key setting may hold PEM text instead of a file path, as in the Pulumi OpenStack provider.
  if (path.includes("-----BEGIN ")) return path;
  try {
    return readFileSync(path.startsWith("~/") ? join(homedir(), path.slice(2)) : path, "utf8");
  } catch (cause) {
    throw new Error(
      `Cannot read a TLS file for the cloud: ${(cause as Error).message}. Correct OS_${setting.toUpperCase()}, or ${setting} in clouds.yaml`,
      { cause },
    );
  }
}
