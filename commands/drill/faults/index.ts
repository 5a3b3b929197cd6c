import type { Fault } from "./fault.ts";
import { networkFaults } from "./network.ts";
import { powerFaults } from "./power.ts";
import { processFaults } from "./processes.ts";
import { writerFaults } from "./writer.ts";

/** All faults that a drill can inject, least disruptive first. */
export const faults: readonly Fault[] = [...processFaults, ...powerFaults, ...networkFaults, ...writerFaults];

export function faultByName(name: string): Fault {
  const found = faults.find((fault) => fault.name === name);
  if (!found)
    throw new Error(`Unknown fault ${name}. Available faults: ${faults.map((fault) => fault.name).join(", ")}`);
  return found;
}
