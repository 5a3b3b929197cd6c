import type { Fleet } from "../operate/fleet";
import { interruption } from "../operate/interruption";
import { SCRIPTS } from "../base/file";
import type { Deployed } from "../operate/state/deployed";
import type { Hands } from "./turn";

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
