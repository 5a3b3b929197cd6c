import type { GuestSize } from "../../plan/servers.ts";
import type { DeployedServer } from "../../state/deployed.ts";
import { GUEST_TYPE } from "../../state/resources.ts";
import type { StateIndex } from "../../state/StateIndex.ts";

/** The inputs of the component that records a guest, once its host has created or changed it. */
export interface GuestRecord extends Pick<DeployedServer, "hostname" | "addresses" | "user"> {
  /** The ID of its host. */
  host: string;
  /** The number of the `pulumi up` that created the guest. */
  installation: number;
  /** The installation that `ha-cluster replace` has deleted for this one. */
  replaces?: number;
  size: GuestSize;
}

export function parseGuest(state: StateIndex, id: string): GuestRecord | undefined {
  return state.ofType(GUEST_TYPE)[id]?.inputs as GuestRecord | undefined;
}

/** Identifies a guest as a Nova ID does a server. A new host has none of the old one's guests. */
export function formatGuestMachineId(hostMachine: string, { installation }: GuestRecord): string {
  return `${hostMachine}/${installation}`;
}
