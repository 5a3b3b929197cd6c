import type { Plan, PlannedAppServer } from "../../../plan/plan.ts";
import { renderAppEnvironment } from "../render/appFiles.ts";
import { bundleFiles, applyBundleDiff, fileInBundle } from "../../../push/render/bundle.ts";
import { renderAppSystemFiles } from "../render/server.ts";
import { APP_ENV_FILE, ServerConfig } from "../../../state/ServerFiles.ts";

/** Matches the lines of /etc/ha-cluster/app.env that set the database's host and ports. */
const DATABASE_ENDPOINT_LINES = /^(DATABASE_(HOST|PORT|READ_PORT)=.*\n)+/m;

/**
 * Renders the temporary files that an application server gets first when a port or an internal address changes.
 * Only the network, the listen port and the database endpoint are updated. All other application settings keep their
 * deployed values, because they may need scripts, secrets or a release that have not been uploaded yet.
 *
 * @param previousPorts ports that load balancers may still connect to, which are redirected to the planned port
 */
export function renderTemporaryAppBundle(
  plan: Plan,
  node: PlannedAppServer,
  deployedBundle: string,
  previousPorts: readonly number[],
): string {
  const read = (path: string): string => fileInBundle(deployedBundle, path);
  const { listener, database } = new ServerConfig(deployedBundle).appEndpoints;
  const listenPort = new RegExp(`(?<=PORT=|--port |${node.internal}:)${listener?.port ?? "unknown"}\\b`, "g");
  const withPlannedPort = (path: string): string => read(path).replaceAll(listenPort, String(node.port));
  const [endpoint] = DATABASE_ENDPOINT_LINES.exec(renderAppEnvironment(node, plan.database))!;
  const redirects = previousPorts.map((from) => ({ from, to: node.port }));
  const changed = [
    withPlannedPort(APP_ENV_FILE).replace(DATABASE_ENDPOINT_LINES, endpoint),
    withPlannedPort("/etc/systemd/system/app.service"),
    withPlannedPort("/etc/app/nginx.conf"),
    // The data stores share the internal VIP with the database.
    read("/etc/ha-cluster/environment").replaceAll(
      `_HOST="${database?.address ?? "unknown"}"`,
      `_HOST="${plan.internal.vip}"`,
    ),
    bundleFiles(renderAppSystemFiles(plan, node, redirects)),
  ];
  return applyBundleDiff(deployedBundle, changed.join(""));
}
