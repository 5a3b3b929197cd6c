import type { Document } from "yaml";
import type { Spec } from "../config/spec.ts";
import { allDatacenters } from "../config/slots.ts";

/**
 * Writes the slots (positions in the internal address range) and the internal network's original CIDR into a stack
 * file, preserving its comments. The server addresses then no longer depend on the Pulumi state.
 *
 * @param config the stack's configuration, with the project's defaults
 */
export function pinSlots(file: Document, spec: Spec, config: Record<string, unknown> = {}): Document {
  if (spec.ownConfig) return file;
  const pin = (keys: string[], field: string, value: unknown): void => {
    const path = ["config"];
    let inherited: unknown = config;
    for (const key of keys) {
      path.push(path.length > 1 || file.hasIn(["config", key]) ? key : `ha-cluster:${key}`);
      inherited = (inherited as Record<string, unknown> | undefined)?.[key];
      // A new map in the stack file hides the project's default, so it starts as a copy.
      if (!file.hasIn(path) && inherited !== undefined) file.setIn(path, file.createNode(inherited));
    }
    file.setIn([...path, field], value);
  };
  const { appServers, machines, internal } = spec;
  for (const { name, slot } of allDatacenters(spec)) pin(["datacenters", name], "slot", slot);
  if (machines.source === "existing") return file;
  for (const { name, slots } of appServers) pin(["appServers", name], "slots", file.createNode(slots, { flow: true }));
  pin(["internal"], "builtAs", internal.builtAs);
  return file;
}
