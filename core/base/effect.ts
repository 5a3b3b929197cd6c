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
export type ChangeEffectKind =
  "nothing" | "reload" | "handover" | "restart" | "stop" | "replace" | "come and go" | "refused";

export interface StackKeyEffect {
  effect: ChangeEffectKind;
  /** The explanation shown in docs/effects.md. For a refused change, it describes an alternative procedure. */
  details: string;
}

export const defineStackKeyEffect = (effect: ChangeEffectKind, details: string): StackKeyEffect => ({
  effect,
  details,
});

/**
 * Describes what changing a host's SSH settings in the stack file does. `effect` applies when the SSH host key changes.
 */
export const describeSshSettingChanges = (host: string, effect: ChangeEffectKind): Record<string, StackKeyEffect> => ({
  ...Object.fromEntries(
    ["address", "user", "port"].map((key) => [
      `${host}.${key}`,
      defineStackKeyEffect("nothing", "Only ha-cluster's SSH connection to the host changes"),
    ]),
  ),
  [`${host}.hostKey`]: defineStackKeyEffect(
    effect,
    "A host with a new SSH host key is treated as a new host, which ha-cluster starts to manage",
  ),
  ...Object.fromEntries(
    ["host", "user", "port", "hostKey"].map((key) => [
      `${host}.jump.${key}`,
      defineStackKeyEffect("nothing", "Only ha-cluster's SSH connection through the jump host changes"),
    ]),
  ),
});

export const IMAGE_CHANGE_EFFECT: StackKeyEffect = {
  effect: "replace",
  details:
    "The servers listed in `mayReplace` are recreated from the new image, one at a time. Other deployed servers keep their image, and new servers use the new image",
};
