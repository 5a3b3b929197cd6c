import { Cinder } from "./cinder.ts";
import { type CloudSession, httpStatusOf } from "./session.ts";

/** The cloud resources that are available to an OpenStack project. Field names follow the OpenStack APIs. */
export interface CloudOffer {
  zones: string[];
  /** The external networks, each with the name servers of those subnets that the project can see. */
  networks: { name: string; is_default?: boolean; nameservers: string[] }[];
  /** `ram` is in MiB, and `disk` in GiB. */
  flavors: { name: string; vcpus: number; ram: number; disk: number }[];
  images: { name: string | null; os_distro?: string; os_version?: string; min_disk?: number; min_ram?: number }[];
  ipv6Pools: { name: string }[];
  hasCinder: boolean;
}

export async function readCloudOffer(session: CloudSession): Promise<CloudOffer> {
  const list = async <T>(service: string, path: string, key: string): Promise<T[]> =>
    (await session.read<Record<string, T[]>>(service, path))[key]!;
  const [zones, networks, subnets, flavors, images, ipv6Pools] = await Promise.all([
    list<{ zoneName: string; zoneState: { available: boolean } }>(
      "compute",
      "os-availability-zone",
      "availabilityZoneInfo",
    ),
    list<{ id: string; name: string }>("network", "v2.0/networks?router:external=true", "networks"),
    list<{ network_id: string; dns_nameservers: string[] }>("network", "v2.0/subnets?ip_version=4", "subnets"),
    list<CloudOffer["flavors"][number]>("compute", "flavors/detail", "flavors"),
    list<CloudOffer["images"][number]>("image", "v2/images?status=active", "images"),
    list<{ name: string }>("network", "v2.0/subnetpools?ip_version=6", "subnetpools").catch((error: unknown) => {
      // Subnet pools are an optional Neutron extension.
      if (httpStatusOf(error) === 403 || httpStatusOf(error) === 404) return [];
      throw error;
    }),
  ]);
  return {
    zones: zones.flatMap(({ zoneName, zoneState }) => (zoneState.available ? zoneName : [])).sort(),
    networks: networks.map((network) => ({
      ...network,
      nameservers: subnets.find(({ network_id }) => network_id === network.id)?.dns_nameservers ?? [],
    })),
    flavors,
    images,
    ipv6Pools,
    hasCinder: Cinder.find(session) !== undefined,
  };
}
