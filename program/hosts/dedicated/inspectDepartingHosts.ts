import { SshPool } from "../../../clients/ssh/sshPool.ts";
import type { Problem } from "../../../core/config/problems.ts";
import type { DeployedServer } from "../../../core/state/deployed.ts";
import type { HostLogin } from "./listHostLogins.ts";

/** Returns those of the hosts `ids` that still accept their login. */
export async function findRunningHosts(hosts: readonly HostLogin[], ids: readonly string[]): Promise<HostLogin[]> {
  using pool = new SshPool(hosts);
  const asked = hosts.filter(({ id }) => ids.includes(id));
  const { outputs } = await pool.runOnAll("true", "", asked);
  return asked.filter(({ name }) => outputs.has(name));
}

/** A removed host must either be released or be gone. Otherwise it could come back with its secrets and the VIPs. */
export function checkDepartingHosts(
  leaving: readonly DeployedServer[],
  running: readonly Pick<HostLogin, "id">[],
): Problem[] {
  return leaving.flatMap(({ id, hostname, release }) => {
    const isRunning = running.some((each) => each.id === id);
    const path = `(${id})`;
    if (release === "due" && !isRunning)
      return {
        path,
        cause: `was removed from the stack file, but ${hostname} does not answer, so its daemons cannot be disabled`,
        hint: `start it. If it is wiped or disconnected for good, run \`ha-cluster hosts forget ${id}\``,
      };
    if (release === "skipped" && isRunning)
      return {
        path,
        cause: `was confirmed as wiped or disconnected, but ${hostname} is running`,
        hint: "wipe or disconnect it. To release it instead, put it back into the stack file for one `pulumi up`",
      };
    return [];
  });
}
