import * as pulumi from "@pulumi/pulumi";
import { Cinder } from "../../clients/openstack/cinder.ts";
import type { CloudSession } from "../../clients/openstack/session.ts";
import { sortUnique } from "../../core/base/collections.ts";
import { firstProblemPerPath, type Problem } from "../../core/config/problems.ts";
import { formatNameList } from "../../core/config/schema/messages.ts";
import { type Change, serversToCreate } from "../../core/diff/change.ts";
import { configKeyForBootVolume } from "../../core/diff/checks/machines.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import type { Plan, PlannedServer } from "../../core/plan/plan.ts";
import { providerErrorMessage } from "../cloud/provider.ts";
import { logWarnings } from "../report.ts";
import { computeQuotaHeadroom, findExceededQuotas } from "./quota.ts";

/** A volume to create or extend. */
interface VolumeRequest {
  size: number;
  type?: string;
  /** The existing volume that this request extends or replaces. Cinder already counts it towards the quota. */
  previous?: { size: number; type?: string };
}

/**
 * Checks that Cinder can create or extend the boot volumes and the storage volumes. Makes no request if no
 * volume changes.
 */
export async function checkCinderVolumes(
  { storage }: Plan,
  { volumeSizes = {}, servers }: Deployed,
  change: Change,
  openSession: () => Promise<CloudSession>,
): Promise<Problem[]> {
  const volumes = (storage?.servers ?? []).flatMap(({ id, volume }) => {
    const size = volumeSizes[id];
    return volume ? [{ ...volume, id, previous: size ? { ...volume, size } : undefined }] : [];
  });
  const growing = volumes.filter(({ size, previous }) => size > (previous?.size ?? 0));
  // A replaced server gets a new volume if the zone or the type has changed.
  const possiblyNew = volumes.filter(
    ({ id, previous }) => !previous || change.replaced.some(({ planned }) => planned.id === id),
  );
  const bootVolumes = serversToCreate(change).flatMap((server) => {
    const old = servers.find(({ id }) => id === server.id)?.bootVolume;
    return server.bootVolume
      ? [{ ...server.bootVolume, key: configKeyForBootVolume(server), previous: old?.keep ? undefined : old }]
      : [];
  });
  for (const { planned, current } of change.growing) {
    const previous = current.bootVolume!;
    bootVolumes.push({ ...previous, size: planned.bootVolume!.size, key: configKeyForBootVolume(planned), previous });
  }
  // Nova creates the boot volumes, but the provider needs its own Cinder client to change or attach a storage volume.
  const mayAttach = [...serversToCreate(change), ...change.unfinished.map(({ planned }) => planned)];
  const needsProviderClient = growing.length > 0 || mayAttach.some(({ volume }) => volume);
  if (!needsProviderClient && bootVolumes.length === 0) return [];
  const check = async (): Promise<Problem[]> => {
    const cinder = Cinder.find(await openSession());
    const path = bootVolumes[0]?.key ?? "storage";
    if (!cinder)
      return [
        {
          path,
          cause: "needs Cinder volumes, but the cloud has no block storage service in this region",
          hint: `remove \`${path}\`, or use a region for which \`openstack catalog list\` shows Cinder`,
        },
      ];
    if (cinder.serviceType !== "volumev3" && needsProviderClient)
      return [
        {
          path: "storage",
          cause: `needs Cinder under the service type volumev3, the only one that Pulumi's OpenStack provider 3.15.2 knows, but this cloud lists it only as ${cinder.serviceType}`,
          hint: "ask the cloud's operator to also register Cinder's endpoint as volumev3",
        },
      ];
    const checks = [
      checkZones(cinder, possiblyNew),
      warnSharedBootVolumeZone(cinder, serversToCreate(change)),
      checkTypes(cinder, [
        { path: "storage.volumeType", type: possiblyNew[0]?.type },
        ...bootVolumes.map(({ key, type }) => ({ path: `${key}.type`, type })),
      ]),
      checkVolumeQuotas(cinder, [...growing, ...bootVolumes]),
    ];
    return firstProblemPerPath((await Promise.all(checks.map((each) => each.catch(warnCheckSkipped)))).flat());
  };
  return check().catch(warnCheckSkipped);
}

async function warnCheckSkipped(error: unknown): Promise<Problem[]> {
  await pulumi.log.warn(
    `Skipped a check of the volumes, because Cinder cannot be queried: ${providerErrorMessage(error)}`,
  );
  return [];
}

async function checkZones(cinder: Cinder, volumes: readonly { zone: string }[]): Promise<Problem[]> {
  if (volumes.length === 0) return [];
  const zones = await cinder.listAvailableZones();
  return volumes
    .filter(({ zone }) => !zones.includes(zone))
    .map(({ zone }) => ({
      path: "storage.volumeZone",
      cause: `volume zone ${zone} is not available; Cinder has ${zones.length > 0 ? formatNameList(zones) : "no available zone"}`,
      hint: "set it to a zone from `openstack availability zone list --volume`, preferably a different one for each datacenter",
    }));
}

/** Nova chooses a boot volume's zone. Only `ha-cluster verify` can see where it went if Cinder has the servers' zones. */
async function warnSharedBootVolumeZone(cinder: Cinder, created: readonly PlannedServer[]): Promise<Problem[]> {
  const servers = created.filter(({ bootVolume }) => bootVolume);
  if (servers.length === 0) return [];
  const zones = await cinder.listAvailableZones();
  const missing = sortUnique(servers.map((each) => each.availabilityZone)).filter((zone) => !zones.includes(zone));
  if (missing.length > 1)
    logWarnings([
      {
        path: configKeyForBootVolume(servers[0]!),
        cause: `Cinder lacks the zones ${formatNameList(missing)}, so their servers' boot volumes will share its default zone, whose failure would stop them all`,
        hint: "ask the provider whether that zone survives the loss of a datacenter; if not, use flavors with a disk and no `bootVolume`",
      },
    ]);
  return [];
}

async function checkTypes(cinder: Cinder, settings: readonly { path: string; type?: string }[]): Promise<Problem[]> {
  if (settings.every(({ type }) => type === undefined)) return [];
  const types = await cinder.listVolumeTypes();
  const hint = "use a name from `openstack volume type list`";
  return settings.flatMap(({ path, type }) =>
    type === undefined || types.includes(type)
      ? []
      : [{ path, cause: `volume type ${type} was not found in this cloud`, hint }],
  );
}

/** Returns a problem for each Cinder quota that is too small. Also works outside a Pulumi run. */
export async function checkVolumeQuotas(cinder: Cinder, requests: readonly VolumeRequest[]): Promise<Problem[]> {
  if (requests.length === 0) return [];
  const quotas = await cinder.readQuotas();
  const wanted: Record<string, number> = { per_volume_gigabytes: Math.max(...requests.map(({ size }) => size)) };
  const addUsage = ({ size, type }: VolumeRequest, count: 1 | -1): void => {
    for (const suffix of type === undefined ? [""] : ["", `_${type}`]) {
      wanted[`volumes${suffix}`] = (wanted[`volumes${suffix}`] ?? 0) + count;
      wanted[`gigabytes${suffix}`] = (wanted[`gigabytes${suffix}`] ?? 0) + count * size;
    }
  };
  for (const request of requests) {
    addUsage(request, 1);
    if (request.previous) addUsage(request.previous, -1);
  }
  const available = Object.keys(wanted).map((name) => {
    const quota = quotas[name];
    return [name, computeQuotaHeadroom(quota?.limit, quota && quota.in_use + quota.reserved)] as const;
  });
  const hint =
    "ask the provider for a larger Cinder quota, delete unused volumes, or set a smaller `bootVolume.size` or `storage.size`; `openstack quota show --volume --usage` shows the current usage";
  return findExceededQuotas(wanted, Object.fromEntries(available)).map((problem) => ({ ...problem, hint }));
}
