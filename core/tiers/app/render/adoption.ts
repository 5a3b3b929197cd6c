import { RELEASE_TRANSFER_PORT } from "../../../config/spec.ts";
import type { PlannedAppServer } from "../../../plan/plan.ts";
import type { ConfigFile } from "../../../base/file.ts";
import { SECRET_ENVIRONMENT_FILE, APP_DATABASE_CREDENTIALS_FILE } from "./environment.ts";
import { HAPROXY_AGENT_PORT } from "../agent.ts";
import { PROXIED_APP_ENDPOINT } from "../proxy/proxySettings.ts";
import { getAppRuntime } from "../runtimes.ts";
import { renderManagedPaths } from "../../../hosts/render/existing.ts";

/**
 * Renders the input of adopt.sh, which puts an existing application host under ha-cluster's management.
 *
 * @param files all files that the host gets, except secrets
 */
export function renderAppHostAdoptionSettings(node: PlannedAppServer, files: readonly ConfigFile[]): string {
  const { host, internal } = node;
  const { cacheDirectory } = getAppRuntime(node);
  return `ROLE=app-server
RELEASE=${host!.release}
ADDRESS=${internal}
PORTS=${listAppHostPorts(node).join(" ")}
${cacheDirectory === undefined ? "" : `FOLDER=${cacheDirectory}\n`}${renderManagedPaths([...files.map(({ path }) => path), APP_DATABASE_CREDENTIALS_FILE, SECRET_ENVIRONMENT_FILE])}`;
}

/** The TCP ports that the application and its helper services listen on. */
export function listAppHostPorts(node: PlannedAppServer): number[] {
  return [node.port, RELEASE_TRANSFER_PORT, HAPROXY_AGENT_PORT, ...(node.proxy ? [PROXIED_APP_ENDPOINT.port] : [])];
}
