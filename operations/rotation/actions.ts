import type { Fleet } from "../../clients/ssh/fleet";
import { interruption } from "../../clients/interruption";
import { SCRIPTS } from "../../core/base/file";
import type { Deployed } from "../../clients/pulumi/deployed";
import type { Hands } from "./drain";

/** Must exceed the time that `rotation.sh` waits for a running configuration push to finish. */
const ASK_SECONDS = 150;

/** Creates the actions that run `rotation.sh` on the stack's load balancers over SSH. */
export function handsOf(fleet: Fleet, { machines }: Pick<Deployed, "machines">, say: Hands["say"]): Hands {
  return {
    balancers: machines.filter(({ role }) => role === "load-balancer").map(({ name }) => name),
    ask: (balancer, args) => fleet.run(balancer, `${SCRIPTS}/rotation.sh ${args}`, { seconds: ASK_SECONDS }),
    say,
    signal: interruption,
  };
}
