import { parseIp, parseNetwork } from "../config/ip.ts";
import { UNKNOWN_DEPLOYMENT, NOTHING_DEPLOYED, type DeployedLayout } from "../config/slots.ts";
import { countServersPerAddressSlot, DEFAULT_MAX_ADDRESS_PAIRS } from "../config/spec.ts";
import { type ServerPosition, serverPositionOfAddress } from "../plan/addresses.ts";
import type { Deployed, DeployedServer } from "../state/deployed.ts";

/**
 * Derives the slots (positions in the internal address range) of datacenters and application groups from the deployed
 * servers' IP addresses.
 */
export function deployedLayout({
  servers,
  internalCidr,
  customer,
  configs,
  rollout,
  routed,
  macAddresses,
  maxAllowedAddressPairs: pairs,
}: Deployed): DeployedLayout {
  const network = internalCidr === undefined ? undefined : parseNetwork(internalCidr);
  const built = Object.keys(configs).length > 0;
  // Earlier ha-cluster versions did not record the certificates.
  const { certificates } = built ? rollout : NOTHING_DEPLOYED;
  const known = {
    isDeployed: built,
    ...(routed && { routed }),
    ...(macAddresses && { macAddresses }),
    ...(certificates && { certificates }),
    ...(pairs > DEFAULT_MAX_ADDRESS_PAIRS && { pairs }),
  };
  if (internalCidr === undefined || !network) return { ...UNKNOWN_DEPLOYMENT, ...known };
  const place = ({ role, addresses }: DeployedServer): ServerPosition | undefined => {
    const ip = parseIp(addresses.internal?.[0] ?? "");
    return ip && role !== "store" ? serverPositionOfAddress(role, ip, network) : undefined;
  };
  const placed = servers.flatMap((each) => {
    const found = place(each);
    return found ? [{ ...each, place: found }] : [];
  });
  const datacenters: Record<string, number> = {};
  for (const each of placed) {
    const name = /^(?:lb|db|witness)-(.+)$/.exec(each.id)?.[1];
    if (each.role !== "app-server" && name !== undefined) datacenters[name] = each.place.slot;
  }
  const groups: Record<string, number[]> = {};
  for (const each of placed) {
    if (each.role !== "app-server") continue;
    const found = parseAppServerId(each.id, each.place.slot, datacenters);
    const size = countServersPerAddressSlot(each.guest !== undefined);
    if (found) (groups[found.group] ??= [])[Math.floor(found.index / size)] = Math.floor(each.place.row / size) + 1;
  }
  return {
    ...(customer !== undefined && { customer }),
    internal: internalCidr,
    datacenters,
    // Drop the gaps that `slots` has for IP address blocks in which no server is left.
    groups: Object.fromEntries(Object.entries(groups).map(([name, slots]) => [name, slots.filter(Number.isInteger)])),
    ...known,
  };
}

/**
 * Parses an application server ID. Group and datacenter names may contain hyphens, so the slot distinguishes group
 * `a-b` in `c` from group `a` in `b-c`.
 */
function parseAppServerId(
  id: string,
  slot: number,
  datacenters: Record<string, number>,
): { group: string; index: number } | undefined {
  for (const [name, datacenterSlot] of Object.entries(datacenters)) {
    const [, group, number] = new RegExp(`^(.+)-${name}-(\\d+)$`).exec(id) ?? [];
    if (datacenterSlot === slot && group !== undefined) return { group, index: Number(number) - 1 };
  }
  return undefined;
}
