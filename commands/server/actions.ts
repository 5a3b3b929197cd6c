import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { interruptSignal } from "../../clients/interruption.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import type { ServerDrainActions } from "./drain.ts";

/** The time limit for one `rotation.sh` call. Must exceed the script's wait for a deployment in progress. */
const DRAIN_SCRIPT_TIMEOUT_SECONDS = 150;

/** Creates the actions that run `rotation.sh` on the stack's load balancers over SSH. */
export function createServerDrainActions(
  fleet: SshClient,
  { machines }: Pick<DeployedCluster, "machines">,
  log: ServerDrainActions["log"],
): ServerDrainActions {
  return {
    balancers: machines.filter(({ role }) => role === "load-balancer").map(({ name }) => name),
    runRotationScript: (balancer, args) =>
      fleet.run(balancer, `${SERVER_SCRIPTS_DIR}/rotation.sh ${args}`, { seconds: DRAIN_SCRIPT_TIMEOUT_SECONDS }),
    log,
    signal: interruptSignal,
  };
}
