import type { GuestRecord } from "../../../state/deployed.ts";
import { GUEST_TYPE } from "../../../state/resources.ts";
import type { StateIndex } from "../../../state/StateIndex.ts";

export function parseGuest(state: StateIndex, id: string): GuestRecord | undefined {
  return state.ofType(GUEST_TYPE)[id]?.inputs as GuestRecord | undefined;
}

/** Identifies a guest as a Nova ID does a server. A new host has none of the old one's guests. */
export function formatGuestMachineId(hostMachine: string, { installation }: GuestRecord): string {
  return `${hostMachine}/${installation}`;
}
