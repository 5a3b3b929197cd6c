/**
 * What changing a key of the stack file does to a cluster that runs:
 *
 * - `nothing`: no server is touched
 * - `reload`: files change and daemons read them again; nothing stops
 * - `handover`: load balancers are changed one after the other, each after it has handed its VIPs over and drained
 * - `restart`: applications or databases restart, one server at a time
 * - `stop`: servers are stopped and started again, one at a time, each after a handover
 * - `replace`: servers are deleted and made anew, one at a time, each after a handover
 * - `come and go`: servers are made or deleted; those that stay are told before
 * - `refused`: not on a cluster that runs
 */
export type Effect = "nothing" | "reload" | "handover" | "restart" | "stop" | "replace" | "come and go" | "refused";

export interface KeyEffect {
  effect: Effect;
  /** What an operator has to know beside it; for what is refused, the way that gets there. */
  words: string;
}

export const existing = (effect: Effect, words: string): KeyEffect => ({ effect, words });

/** What says how SSH gets to a host. @param effect of another host in its place */
export const wayTo = (host: string, effect: Effect): Record<string, KeyEffect> => ({
  ...Object.fromEntries(
    ["address", "user", "port"].map((key) => [`${host}.${key}`, existing("nothing", "the way in")]),
  ),
  [`${host}.hostKey`]: existing(effect, "another key is another host: it is taken over anew"),
  ...Object.fromEntries(
    ["host", "user", "port", "hostKey"].map((key) => [`${host}.jump.${key}`, existing("nothing", "the way in")]),
  ),
});

export const IMAGE: KeyEffect = {
  effect: "replace",
  words:
    "of the servers that `mayReplace` names, one after the other; the others stay as they are. New ones are made of it",
};
