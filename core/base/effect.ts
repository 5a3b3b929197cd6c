/**
 * What changing a key of the stack file does to a running cluster:
 *
 * - `nothing`: no server is touched
 * - `reload`: files change and daemons reload them; nothing stops
 * - `handover`: load balancers change one at a time, each after it has handed over its VIPs and drained
 * - `restart`: applications or databases restart, one server at a time
 * - `stop`: servers are stopped and started again, one at a time, each after a handover
 * - `replace`: servers are recreated, one at a time, each after a handover
 * - `come and go`: servers are created or deleted, after the remaining ones are reconfigured
 * - `refused`: the key cannot be changed on a running cluster
 */
export type Effect = "nothing" | "reload" | "handover" | "restart" | "stop" | "replace" | "come and go" | "refused";

export interface KeyEffect {
  effect: Effect;
  /** Details for the operator. For a refused change, how to reach the same result. */
  details: string;
}

export const keyEffect = (effect: Effect, details: string): KeyEffect => ({ effect, details });

/** The effects of the keys that describe the SSH connection to a host. @param effect the effect of replacing the host */
export const sshKeyEffects = (host: string, effect: Effect): Record<string, KeyEffect> => ({
  ...Object.fromEntries(
    ["address", "user", "port"].map((key) => [`${host}.${key}`, keyEffect("nothing", "Only changes how SSH connects")]),
  ),
  [`${host}.hostKey`]: keyEffect(effect, "A new host key is treated as a new host, which is taken over"),
  ...Object.fromEntries(
    ["host", "user", "port", "hostKey"].map((key) => [
      `${host}.jump.${key}`,
      keyEffect("nothing", "Only changes how SSH connects"),
    ]),
  ),
});

export const IMAGE_EFFECT: KeyEffect = {
  effect: "replace",
  details:
    "Recreates the servers listed in `mayReplace`, one at a time. Other servers keep their image; new servers use the new one",
};
