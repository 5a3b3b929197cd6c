import { formatIp, nthIp } from "../../../config/ip.ts";
import { allDatacenters } from "../../../config/slots.ts";
import type { Spec } from "../../../config/spec.ts";
import { computeInternalAddress, parseNetworkOrThrow } from "../../../plan/addresses.ts";
import type { GuestSize, HostServer, Role } from "../../../plan/servers.ts";

/** The UDP ports of the overlay: WireGuard between the hosts, and VXLAN inside it. */
export const OVERLAY_PORTS = { wireguard: 51820, vxlan: 4790 };

/** The Debian release of the hosts and their guests. */
export const COMPACT_DEBIAN_RELEASE = 13;

/** The host in slot N has the address at this offset plus N in the front network, after the load balancers. */
const FRONT_NETWORK_OFFSET = 13;

/** By store, or else by role. */
const DEFAULT_GUEST_SIZES: Record<string, GuestSize> = {
  "load-balancer": { memory: 1024, disk: 4 },
  database: { memory: 2048, disk: 16 },
  witness: { memory: 512, disk: 4 },
  store: { memory: 1024, disk: 4 },
  elasticsearch: { memory: 2048, disk: 8 },
  "app-server": { memory: 1024, disk: 5 },
};

export function planGuestSize(
  role: Role,
  { name = "", guest }: { name?: string; guest?: Partial<GuestSize> },
): GuestSize {
  const defaults = DEFAULT_GUEST_SIZES[role === "store" && name in DEFAULT_GUEST_SIZES ? name : role]!;
  return role === "witness" ? defaults : { ...defaults, ...guest };
}

/** Describes a guest's size. It takes the place of a flavor, so a different text means a resize. */
export function formatGuestSize({ memory, disk }: GuestSize): string {
  return `${memory} MiB of memory and ${disk} GiB of disk`;
}

export function hostIdOf({ datacenter }: { datacenter: string }): string {
  return `host-${datacenter}`;
}

/** Plans one host per datacenter, in rollout order. Undefined unless the layout is compact. */
export function planHosts(spec: Spec): HostServer[] | undefined {
  const { compact } = spec.machines;
  if (!compact) return undefined;
  const { addresses, flavor, bootVolume } = compact;
  const front = parseNetworkOrThrow(spec.external.ipv4.cidr);
  return allDatacenters(spec)
    .toReversed()
    .map(({ name: datacenter, slot, availabilityZone }) => ({
      id: hostIdOf({ datacenter }),
      hostname: `${spec.customer}-${hostIdOf({ datacenter })}`,
      role: "host",
      datacenter,
      slot,
      availabilityZone,
      address: addresses?.[datacenter] ?? formatIp(nthIp(front, BigInt(FRONT_NETWORK_OFFSET + slot))),
      ...(flavor !== undefined && {
        flavor: typeof flavor === "string" ? flavor : flavor[datacenter]!,
        image: spec.image,
      }),
      ...(bootVolume && { bootVolume }),
      internal: computeInternalAddress(spec, "host", { slot, row: 0 }),
      internalInterface: "ha-br",
    }));
}
