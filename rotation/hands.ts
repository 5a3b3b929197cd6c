import type { Fleet } from "../operate/fleet";
import { interruption } from "../operate/interruption";
import { SCRIPTS } from "../base/file";
import type { Deployed } from "../operate/state/deployed";
import type { Hands } from "./turn";

/** Longer than `rotation.sh` waits for a push that runs. */
const ASK_SECONDS = 150;

/** The load balancers of a stack, by ssh. */
export function handsOf(fleet: Fleet, { machines }: Pick<Deployed, "machines">, say: Hands["say"]): Hands {
  return {
    balancers: machines.filter(({ role }) => role === "load-balancer").map(({ name }) => name),
    ask: (balancer, words) => fleet.run(balancer, `${SCRIPTS}/rotation.sh ${words}`, { seconds: ASK_SECONDS }),
    say,
    signal: interruption,
  };
}
