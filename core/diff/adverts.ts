import type { VrrpAdvertOverride } from "../plan/transition";
import type { SyncGroup } from "../plan/vrrp";

/** The VRRP advertisement settings of one load balancer, by instance name. */
export type VrrpSettingsByInstance = Record<string, VrrpAdvertSettings>;

export interface VrrpAdvertSettings extends VrrpAdvertOverride {
  /**
   * The VRRP version and, for version 2, the interval and authentication. An advertisement is dropped if these differ.
   */
  protocol: string;
  password: boolean;
  /**
   * Whether the instance sends and requires a hop limit of 255 on IPv6 unicast. Earlier ha-cluster versions send 64. Always false
   * for IPv4, where every release sends 255.
   */
  requiresHopLimit: boolean;
  /**
   * The VRRP source address and the unicast peer addresses. With unicast, two load balancers whose lists share no
   * address cannot exchange advertisements.
   */
  members: string[];
}

/** Parses the VRRP advertisement settings from keepalived.conf in a load balancer's deployed configuration files. */
export function parseVrrpAdvertSettings(bundle: string): VrrpSettingsByInstance {
  return Object.fromEntries(
    [...bundle.matchAll(/^vrrp_instance (\S+) \{\n([\s\S]*?)^\}/gm)].map(([, name, text]) => {
      const setting = (key: string): string => new RegExp(`^ +${key} (\\S+)`, "m").exec(text!)?.[1] ?? "";
      const addresses = /^ +virtual_ipaddress \{([^}]*)\}/m.exec(text!)?.[1] ?? "";
      return [
        name!,
        {
          routerId: Number(setting("virtual_router_id")),
          addresses: [...addresses.matchAll(/^\s*([^\s/]+)\//gm)].map(([, address]) => address!),
          transport: text!.includes(" unicast_peer {") ? ("unicast" as const) : ("multicast" as const),
          members: sortVrrpMemberAddresses(setting("(?:uni|m)cast_src_ip"), parseUnicastPeers(text!)),
          protocol: describeVrrpProtocol(
            Number(setting("version")),
            Number(setting("advert_int")),
            / include /.test(text!),
          ),
          password: / include /.test(text!),
          requiresHopLimit: setting("unicast_ttl") !== "" && setting("unicast_src_ip").includes(":"),
        },
      ];
    }),
  );
}

export function getPlannedVrrpSettings({ instances, release }: SyncGroup): VrrpSettingsByInstance {
  return Object.fromEntries(
    instances.map((each) => [
      each.name,
      {
        routerId: each.routerId,
        addresses: [each.virtualAddress, ...each.additionalAddresses].map(({ address }) => address),
        transport: each.transport,
        members: sortVrrpMemberAddresses(each.sourceIp, each.peers),
        protocol: describeVrrpProtocol(each.version, each.advertInterval, each.authentication),
        password: each.authentication,
        requiresHopLimit: release.supportsUnicastTtl && each.transport === "unicast" && each.sourceIp.includes(":"),
      },
    ]),
  );
}

/** Selects the VRRP settings that may temporarily differ from the plan during a two-step rollout. */
export function pickOverridableVrrpSettings({
  routerId,
  addresses,
  transport,
}: VrrpAdvertOverride): VrrpAdvertOverride {
  return { routerId, addresses, transport };
}

function sortVrrpMemberAddresses(source: string, peers: readonly string[]): string[] {
  return [source, ...peers].sort();
}

/** The unicast peer addresses. Each is the first word of its line, and is followed by per-peer options. */
function parseUnicastPeers(instance: string): string[] {
  const [, peers = ""] = /^ +unicast_peer \{([^}]*)\}/m.exec(instance) ?? [];
  return [...peers.matchAll(/^\s*(\S+)/gm)].map(([, peer]) => peer!);
}

function describeVrrpProtocol(version: number, interval: number, password: boolean): string {
  return version === 2 ? `2, every ${interval} s${password ? ", with a password" : ""}` : String(version);
}

/**
 * Finds the advertisement settings to use while the load balancers are updated one at a time. A backup stays a backup
 * as long as one instance of its sync group receives the master's advertisements, which requires the same router ID and
 * addresses.
 *
 * @param found the settings that any load balancer may currently have
 * @returns `wanted` if it can be applied directly, or undefined if no compatible settings exist
 */
export function findCompatibleVrrpSettings(
  found: readonly VrrpSettingsByInstance[],
  wanted: VrrpSettingsByInstance,
): VrrpSettingsByInstance | undefined {
  const isCompatibleWith =
    (each: VrrpSettingsByInstance): ((other: VrrpSettingsByInstance) => boolean) =>
    (other) =>
      Object.entries(each).some(
        ([name, advert]) => other[name] !== undefined && areAdvertsCompatible(advert, other[name]),
      );
  return listCandidateVrrpSettings(found, wanted).find((each) => [...found, wanted].every(isCompatibleWith(each)));
}

function areAdvertsCompatible(
  { members: ours, ...settings }: VrrpAdvertSettings,
  { members: theirs, ...other }: VrrpAdvertSettings,
): boolean {
  const sharesMember = settings.transport === "multicast" || ours.some((each) => theirs.includes(each));
  return sharesMember && JSON.stringify(settings) === JSON.stringify(other);
}

/** Lists every combination of planned and current settings per VRRP instance, those closest to `wanted` first. */
function listCandidateVrrpSettings(
  found: readonly VrrpSettingsByInstance[],
  wanted: VrrpSettingsByInstance,
): VrrpSettingsByInstance[] {
  let all: { adverts: VrrpSettingsByInstance; differences: number }[] = [{ adverts: {}, differences: 0 }];
  for (const [name, want] of Object.entries(wanted)) {
    const current = found.flatMap((each) =>
      each[name] ? [{ ...want, ...pickOverridableVrrpSettings(each[name]) }] : [],
    );
    const choices = [...new Map([want, ...current].map((each) => [JSON.stringify(each), each])).values()];
    all = all.flatMap(({ adverts, differences }) =>
      choices.map((each, index) => ({
        adverts: { ...adverts, [name]: each },
        differences: differences + (index > 0 ? 1 : 0),
      })),
    );
  }
  return all.sort((a, b) => a.differences - b.differences).map(({ adverts }) => adverts);
}
