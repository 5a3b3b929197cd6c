import type { Problem } from "../../../config/problems.ts";
import { formatKeyPath, formatNameList } from "../../../config/schema/messages.ts";
import type { DedicatedHostsPlan, Plan } from "../../../plan/plan.ts";
import type { StoragePlan } from "../../../plan/servers.ts";
import { SHARED_FOLDERS_FILE, sharedMountSourceOf } from "../../app/render/sharedFolders.ts";
import type { Change } from "../../../diff/change.ts";
import { findDiskInService } from "../../../hosts/diff/dedicatedHosts.ts";
import type { Deployed, DeployedServer } from "../../../state/deployed.ts";
import { listPossiblyDeployedConfigs } from "../../../state/listPossiblyDeployedConfigs.ts";
import { datacenterOf } from "../../../diff/checks/departures.ts";

/** Refuses changes that would lose the shared files, or cut off the applications that use them. */
export function* checkStorageChange(
  plan: Plan,
  deployed: Deployed,
  change: Change,
  mayDelete: readonly string[],
): Generator<Problem> {
  const { storage, nfsExport } = plan;
  const { volumeSizes } = deployed;
  const hostsWithDisks = deployed.servers.filter(({ disk }) => disk !== undefined);
  yield* checkMountSources(plan, deployed, change);
  if (!volumeSizes && hostsWithDisks.length === 0) return;
  if (storage) {
    yield* checkExportRemoval(deployed, change);
    yield* checkVolumes(storage, volumeSizes ?? {});
    if (plan.source === "dedicated") yield* checkDisks(plan, hostsWithDisks, change);
    yield* checkMembership(change, deployed);
  } else if (!mayDelete.includes("storage")) {
    const loss = volumeSizes
      ? "its volumes would be deleted with all shared files"
      : "its hosts would leave the cluster with all shared files";
    const [what, fix] =
      nfsExport === undefined
        ? ["was removed from the stack file", "put it back in the stack file"]
        : ["now names an NFS export", "copy the files to the export first (see docs/storage.md)"];
    yield {
      path: "storage",
      cause: `${what}, so ${loss}`,
      hint: `${fix}. To delete the storage, add \`ha-cluster:mayDelete: [storage]\``,
    };
  }
}

/** Refuses to take the data off a dedicated host's disk, unless the host was reinstalled. */
function* checkDisks(
  { storage, hostKeys }: DedicatedHostsPlan,
  hosts: readonly DeployedServer[],
  change: Change,
): Generator<Problem> {
  for (const { id, machine } of hosts) {
    const planned = storage!.servers.find((node) => node.id === id)?.volume?.disk?.path;
    const current = findDiskInService(change, id) ?? planned;
    const isReinstalled = (hostKeys[id] ?? machine) !== machine;
    if (planned === undefined)
      yield {
        path: "storage.datacenters",
        cause: `no longer includes ${datacenterOf(id)}, where ${id} has a copy of the data`,
        hint: `keep the data nodes, and the keys of \`storage.disk\`, in ${formatNameList(hosts.map((host) => datacenterOf(host.id)))}`,
      };
    else if (planned !== current && !isReinstalled)
      yield {
        path: "storage.disk",
        cause: `is ${planned}, but ${id} has its data on ${current!}`,
        hint: `set it back. To change the disk, reinstall the host, and run \`ha-cluster replace ${id}\``,
      };
  }
}

/** A group that changed its mount during a rollout would lose sight of its files, and write to two places at once. */
function* checkMountSources(plan: Plan, deployed: Deployed, { kept }: Change): Generator<Problem> {
  for (const { planned, current } of kept) {
    if (planned.role !== "app-server" || !planned.shared?.length) continue;
    const wanted = sharedMountSourceOf(planned, plan);
    for (const { sharedMountSource: mounted } of listPossiblyDeployedConfigs(current, deployed))
      if (mounted !== undefined && mounted !== wanted)
        yield {
          path: "storage.nfs",
          cause: `would switch the group ${planned.group} from ${mounted} to ${wanted} while it uses its shared folders, and without their files`,
          hint: "restore `storage`, copy the files, and run `pulumi up` with `shared: []` before you switch. See docs/storage.md",
        };
  }
}

/** Storage servers are updated before application servers, so a group must stop using its export in an earlier run. */
function* checkExportRemoval(deployed: Deployed, { kept }: Change): Generator<Problem> {
  for (const { planned, current } of kept) {
    if (planned.role !== "app-server" || planned.shared) continue;
    if (listPossiblyDeployedConfigs(current, deployed).some((config) => config.has(SHARED_FOLDERS_FILE)))
      yield {
        path: formatKeyPath(["appServers", planned.group, "shared"]),
        cause: "was removed, so the group would lose access to the storage while its application still uses it",
        hint: "use two runs: first set `shared: []`, then remove the key",
      };
  }
}

function* checkVolumes({ servers }: StoragePlan, volumeSizes: Record<string, number>): Generator<Problem> {
  for (const [id, size] of Object.entries(volumeSizes).sort(([, a], [, b]) => b - a)) {
    const volume = servers.find((node) => node.id === id)?.volume;
    if (!volume)
      yield {
        path: "storage.datacenters",
        cause: `no longer includes ${datacenterOf(id)}, so the volume of ${id} would be deleted with its copy of the data`,
        hint: `set it to [${Object.keys(volumeSizes).map(datacenterOf).sort().join(", ")}]`,
      };
    else if (volume.size < size)
      yield {
        path: "storage.size",
        cause: `is ${volume.size} GiB, but the volume of ${id} has ${size} GiB, and volumes cannot shrink`,
        hint: `set it to ${size} or more`,
      };
  }
}

/** Refuses changes after which a storage server could not rejoin the other two. */
function* checkMembership(
  { kept, resized, replaced, password, unreachable }: Change,
  { rollout }: Deployed,
): Generator<Problem> {
  if (kept.some(({ planned, current }) => planned.role === "storage" && planned.hostname !== current.hostname))
    yield {
      path: "customer",
      cause: "would rename the storage servers, but Pacemaker and DRBD identify them by host name",
      hint: "keep the deployed customer name",
    };
  const stopped = [...resized, ...replaced].flatMap(({ planned }) => (planned.role === "storage" ? planned.id : []));
  if (password?.isDue === true && stopped.length > 0)
    yield {
      path: "storage",
      cause: `would stop ${formatNameList(stopped)} in the same run that rotates the database password and the Corosync key`,
      hint: "use two runs, one for each change",
    };
  const isRotationStarting = password?.isDue === true && (rollout.versions?.databasePassword?.length ?? 1) === 1;
  const running = kept.filter(({ planned: { id, role } }) => role === "storage" && !unreachable.includes(id));
  if (isRotationStarting && running.length < 3)
    yield {
      path: "storage",
      cause:
        "has a stopped or missing server, so its Corosync key cannot be rotated together with the database password",
      hint: "use two runs: first start or replace that server with `secretVersions` and the root secret unchanged, then rotate",
    };
}
