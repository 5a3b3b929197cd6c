import { interruptSignal } from "../../clients/process/interruption.ts";
import { RESTORE_PEERS_HINT, type RotationReader } from "../../clients/ssh/balancers/rotationReader.ts";
import { DeployStepError } from "../deploy/deploySession.ts";

export interface RestartableServer {
  name: string;
  /** Drains and restarts the server, and returns the output. Throws a {@link DeployStepError} if that fails. */
  restart: () => Promise<string>;
}

/**
 * Restarts the application on one server at a time, unhealthy and drained servers first.
 *
 * @param force whether to restart even the last healthy server
 */
export async function restartServers(
  servers: readonly RestartableServer[],
  rotation: RotationReader,
  force: boolean,
): Promise<void> {
  for (const { name, restart } of await rotation.sortUnhealthyFirst(servers)) {
    const risk = await rotation.describeLastHealthyServer(name, { waits: !force });
    if (risk && !force)
      throw new DeployStepError(`${risk}.\n${RESTORE_PEERS_HINT}\nTo accept the interruption, add --force.`);
    if (risk) console.error(`warning: ${risk}`);
    interruptSignal.throwIfAborted();
    const started = performance.now();
    const output = await restart();
    console.log(`${name}: restarted (${((performance.now() - started) / 1000).toFixed(1)} s)`);
    for (const warning of output.match(/^warning: .+/gm) ?? []) console.error(`${name}: ${warning}`);
  }
}
