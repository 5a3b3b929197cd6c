import { mapValues } from "../base/collections.ts";
import { sortedEntries } from "./schema/draft.ts";
import type { StackFile } from "./schema/stackFile.ts";
import { MAX_DATACENTERS } from "./schema/datacenters.ts";
import { countServersPerAddressSlot, type Datacenter, type DeployedFrontNetwork, type Spec } from "./spec.ts";

/**
 * The properties of a deployed cluster that stay the same unless the stack file overrides them. A new stack uses
 * {@link NOTHING_DEPLOYED}.
 */
export interface DeployedLayout {
  /** The customer name in the names of the deployed servers. */
  customer?: string;
  /** The internal network that the cluster was first deployed with. */
  internal?: string;
  /** Each datacenter's slot: the number that determines its servers' IP addresses. */
  datacenters: Record<string, number>;
  /** The numbers of each application group's IP address blocks, keyed by the group's server name prefix. */
  groups: Record<string, number[]>;
  /** Whether any resource has been deployed; undefined if unknown. */
  isDeployed?: boolean;
  /** The number of allowed address pairs on a deployed Neutron port, if it exceeds Neutron's default limit. */
  pairs?: number;
  routed?: DeployedFrontNetwork;
  /** The MAC addresses of the load balancers' external ports, by server ID. */
  macAddresses?: Record<string, string>;
  /** Digests of the TLS certificates that the load balancers may be serving. Undefined if they are unknown. */
  certificates?: readonly string[];
}

export const NOTHING_DEPLOYED: DeployedLayout = { datacenters: {}, groups: {}, isDeployed: false, certificates: [] };

/**
 * The placeholder for the deployed cluster's names and address assignments when the Pulumi state was not read, or could
 * not be read.
 */
export const UNKNOWN_DEPLOYMENT: DeployedLayout = { datacenters: {}, groups: {} };

export interface AddressSlotAssignment {
  datacenters: Record<string, number>;
  groups: Record<string, number[]>;
}

/**
 * Assigns slots, which determine server addresses, to datacenters and application groups. A slot comes from the stack
 * file, or else from the deployed state, or else is the lowest free one. Slots of entries being removed are avoided,
 * because their servers are deleted only at the end of the update. Groups that a service uses are assigned first, so
 * that without a state, adding an unused group does not move the others.
 */
export function assignAddressSlots(
  { datacenters, appServers, services, machines }: StackFile,
  deployed: DeployedLayout,
): AddressSlotAssignment {
  const slotSize = countServersPerAddressSlot(machines.compact !== undefined);
  // Number the witness datacenter last: it has no load balancer, and the numbers index the list of load balancer
  // addresses.
  const inOrder = sortedEntries(datacenters).sort(
    ([, a], [, b]) => Number(a.witness === true) - Number(b.witness === true),
  );
  const slots = allocateAddressSlots(
    mapValues(Object.fromEntries(inOrder), ({ slot }) => ({
      configured: slot === undefined ? [] : [slot],
      requiredSlotCount: 1,
    })),
    mapValues(deployed.datacenters, (slot) => [slot]),
    MAX_DATACENTERS,
  );
  return {
    datacenters: mapValues(slots, ([slot]) => slot!),
    groups: allocateAddressSlots(
      mapValues(sortAppGroupsWithServicesFirst(appServers, services), ({ slots: given = [], perDatacenter: count }) => {
        const maxPerDatacenter = typeof count === "number" ? count : Math.max(1, ...Object.values(count));
        return { configured: given, requiredSlotCount: Math.ceil(maxPerDatacenter / slotSize) };
      }),
      {
        // Include groups that are being removed: their addresses stay in use until the end of the update.
        ...deployed.groups,
        ...mapValues(appServers, ({ serversNamed }, name) => deployed.groups[serversNamed ?? name] ?? []),
      },
      Infinity,
    ),
  };
}

/**
 * Sorts application groups by name, with the groups that a service uses first. Pulumi does not preserve the order in
 * the file.
 */
function sortAppGroupsWithServicesFirst(
  groups: StackFile["appServers"],
  services: StackFile["services"],
): StackFile["appServers"] {
  const used = new Set(Object.values(services).map(({ servers }) => servers));
  const sorted = sortedEntries(groups);
  const [first, unused] = [sorted.filter(([name]) => used.has(name)), sorted.filter(([name]) => !used.has(name))];
  return Object.fromEntries([...first, ...unused]);
}

interface AddressSlotRequest {
  /** The address slot numbers that the stack file sets explicitly. */
  configured: number[];
  /** The number of address slots required. Slots that are already assigned beyond this number stay assigned. */
  requiredSlotCount: number;
}

function allocateAddressSlots(
  requests: Record<string, AddressSlotRequest>,
  deployed: Record<string, number[]>,
  highest: number,
): Record<string, number[]> {
  const taken = new Set(Object.values(requests).flatMap(({ configured }) => configured));
  const occupied = new Set(Object.values(deployed).flat());
  const assigned: Record<string, number[]> = {};
  for (const [name, { configured }] of Object.entries(requests)) {
    const kept = (deployed[name] ?? []).slice(configured.length).filter((slot) => !taken.has(slot));
    assigned[name] = [...configured, ...kept];
    for (const slot of kept) taken.add(slot);
  }
  const findFreeSlot = (avoided: ReadonlySet<number>): number | undefined => {
    for (let slot = 1; slot <= highest; slot++) if (!taken.has(slot) && !avoided.has(slot)) return slot;
    return undefined;
  };
  for (const [name, { requiredSlotCount: wanted }] of Object.entries(requests)) {
    const slots = assigned[name]!;
    while (slots.length < wanted) {
      // The slot numbers run out only if there are too many datacenters, which validation rejects.
      const slot = findFreeSlot(occupied) ?? findFreeSlot(new Set()) ?? slots.length + 1;
      slots.push(slot);
      taken.add(slot);
    }
  }
  return assigned;
}

/** Returns all datacenters, with the witness last if there is one. */
export function allDatacenters({ datacenters, witness }: Spec): Datacenter[] {
  return witness ? [...datacenters, witness] : datacenters;
}
