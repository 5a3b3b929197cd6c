import type { Fleet } from "../../clients/ssh/fleet";
import { interruption } from "../../clients/interruption";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file";
import type { DeployedCluster } from "../../clients/pulumi/deployed";
import type { RotationActions } from "./drain";

/** The time limit for one `rotation.sh` call. Must exceed the script's wait for a deployment in progress. */
const ROTATION_TIMEOUT_SECONDS = 150;

/** Creates the actions that run `rotation.sh` on the stack's load balancers over SSH. */
export function createRotationActions(
  fleet: Fleet,
  { machines }: Pick<DeployedCluster, "machines">,
  log: RotationActions["log"],
): RotationActions {
  return {
    balancers: machines.filter(({ role }) => role === "load-balancer").map(({ name }) => name),
    runRotationScript: (balancer, args) =>
      fleet.run(balancer, `${SERVER_SCRIPTS_DIR}/rotation.sh ${args}`, { seconds: ROTATION_TIMEOUT_SECONDS }),
    log,
    signal: interruption,
  };
}
