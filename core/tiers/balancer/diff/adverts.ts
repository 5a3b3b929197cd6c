import type { VrrpAdvertOverride } from "../plan/transition.ts";
import type { SyncGroup } from "../plan/vrrp.ts";
import { type DeployedVrrpInstance, ServerFiles } from "../../../state/ServerFiles.ts";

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

export function getDeployedVrrpSettings({ vrrpInstances }: ServerFiles): VrrpSettingsByInstance {
  return Object.fromEntries(vrrpInstances.map((each) => [each.name, toAdvertSettings(each)]));
}

export function getPlannedVrrpSettings({ instances, release }: SyncGroup): VrrpSettingsByInstance {
  return Object.fromEntries(
    instances.map((each) => {
      const addresses = [each.virtualAddress, ...each.additionalAddresses].map(({ address }) => address);
      const hasUnicastTtl = release.supportsUnicastTtl && each.transport === "unicast";
      return [each.name, toAdvertSettings({ ...each, addresses, hasUnicastTtl })];
    }),
  );
}

function toAdvertSettings(instance: DeployedVrrpInstance): VrrpAdvertSettings {
  const { version, advertInterval, authentication: password, sourceIp } = instance;
  return {
    ...pickOverridableVrrpSettings(instance),
    members: [sourceIp, ...instance.peers].sort(),
    protocol: version === 2 ? `2, every ${advertInterval} s${password ? ", with a password" : ""}` : String(version),
    password,
    requiresHopLimit: instance.hasUnicastTtl && sourceIp.includes(":"),
  };
}

/** Selects the VRRP settings that may temporarily differ from the plan during a two-step rollout. */
export function pickOverridableVrrpSettings({
  routerId,
  addresses,
  transport,
}: VrrpAdvertOverride): VrrpAdvertOverride {
  return { routerId, addresses, transport };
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
