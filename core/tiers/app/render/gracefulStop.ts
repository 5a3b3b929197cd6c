import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import type { AppServer } from "../../../plan/servers.ts";
import { renderWorkerUnits } from "./workers.ts";

const DROP_IN = `[Service]
ExecStopPost=-${SERVER_SCRIPTS_DIR}/wait-for-processes.sh
TimeoutStopFailureMode=kill
`;

/**
 * Renders the drop-ins that give workers and `command` exactly one SIGTERM. Their main process is a shell, which exits
 * at once, and systemd signals the remaining processes again as soon as `ExecStopPost=` has finished. Waiting there also
 * covers the user's own wrappers, and applies to a running service without a restart.
 */
export function renderGracefulStopFiles(node: AppServer): ConfigFile[] {
  const units = renderWorkerUnits(node).map(({ path }) => path);
  if (node.command !== undefined) units.push("/etc/systemd/system/app.service");
  return units.map((unit) => file(`${unit}.d/graceful-stop.conf`, DROP_IN));
}
