import * as openstack from "@pulumi/openstack";
import { firstProblemPerPath, type Problem } from "../../core/config/problems.ts";
import { formatKeyPath } from "../../core/config/schema/messages.ts";
import { type Change, serversToCreate, serversToRepair } from "../../core/diff/change.ts";
import { configKeyForBootVolume, configKeyForFlavor } from "../../core/diff/checks/machines.ts";
import type { PlannedAndDeployedServer } from "../../core/diff/matched.ts";
import type { Plan, PlannedServer } from "../../core/plan/plan.ts";
import { isDefaultCapacity } from "../../core/tiers/app/capacity.ts";
import { getAppRuntime } from "../../core/tiers/app/runtimes.ts";
import { lookupOptions, providerErrorMessage } from "../cloud/provider.ts";

const FLAVOR_HINT = "use a name from `openstack flavor list`";

/** Detects a flavor that Nova would refuse only after a server has been drained or deleted. checkQuotas covers new servers. */
export async function checkFlavors(change: Change): Promise<Problem[]> {
  const { resized, replaced, recreatedUnfinished } = change;
  const problems = await Promise.all([
    checkDisklessFlavors(change),
    checkFlavorsExist([...resized, ...replaced, ...recreatedUnfinished].map(({ planned }) => planned)),
    ...resized.filter(({ current }) => !current.bootVolume).map(checkDiskDoesNotShrink),
    // `pulumi up` cannot resize any server of a role while one of them is broken.
    ...serversToRepair(change).map(({ planned, current }) =>
      checkFlavorsExist(
        [planned],
        `${FLAVOR_HINT}, and resize with \`pulumi up\` first. If the server is broken, set the flavor for ${planned.datacenter} only, delete the server (\`openstack server delete ${current.hostname}\`), then run \`pulumi up --refresh\``,
      ),
    ),
  ]);
  return problems.flat();
}

export async function checkFlavorsExist(servers: readonly PlannedServer[], hint = FLAVOR_HINT): Promise<Problem[]> {
  const problems = await Promise.all(
    [...new Set(servers.map(({ flavor }) => flavor!))].map(async (name) => {
      const disk = await queryFlavorDiskGib(name);
      if (typeof disk !== "string") return [];
      const cause = `flavor ${name} was not found in this cloud: ${disk}`;
      return servers
        .filter(({ flavor }) => flavor === name)
        .map((server) => ({ path: configKeyForFlavor(server), cause, hint }));
    }),
  );
  return firstProblemPerPath(problems.flat());
}

/** Warns about servers that could not be recreated, because their flavor is retired and has no successor of that name. */
export function warnRetiredFlavors({ onRetiredFlavor }: Change): Promise<Problem[]> {
  return checkFlavorsExist(
    onRetiredFlavor.map(({ planned }) => planned),
    `the servers keep running, but cannot be recreated. To resize them, ${FLAVOR_HINT}`,
  );
}

async function checkDiskDoesNotShrink({ planned, current }: PlannedAndDeployedServer): Promise<Problem[]> {
  const wanted = planned.flavor!;
  const [currentDisk, newDisk] = await Promise.all([queryFlavorDiskGib(current.flavor), queryFlavorDiskGib(wanted)]);
  // If the old flavor no longer exists, its disk size is unknown, so leave the size check to Nova.
  if (typeof currentDisk === "string" || typeof newDisk === "string" || newDisk >= currentDisk) return [];
  return [
    {
      path: configKeyForFlavor(planned),
      cause: `${wanted} has a disk of ${newDisk} GiB, but ${current.hostname} has ${currentDisk} GiB (${current.flavor}), and Nova cannot shrink a disk`,
      hint: `use a flavor with a disk of ${currentDisk} GiB or more${planned.bootVolume ? `, or add ${planned.id} to \`mayReplace\` to recreate it with its boot volume` : ""}`,
    },
  ];
}

/** Refuses to create a server that would have no root disk. */
async function checkDisklessFlavors(change: Change): Promise<Problem[]> {
  // Some clouds allow a diskless flavor without a boot volume, so accept flavors that are already deployed that way.
  const allowed = change.kept.flatMap(({ current }) => (current.bootVolume ? [] : current.flavor));
  const servers = serversToCreate(change).filter(({ bootVolume, flavor }) => !bootVolume && !allowed.includes(flavor!));
  const flavors = [...new Set(servers.flatMap(({ flavor }) => flavor ?? []))];
  const disks = await Promise.all(flavors.map(queryFlavorDiskGib));
  return servers
    .filter(({ flavor }) => disks[flavors.indexOf(flavor!)] === 0)
    .map((server) => ({
      path: configKeyForFlavor(server),
      cause: `flavor ${server.flavor!} has no disk, and no boot volume is configured`,
      hint: `set \`${configKeyForBootVolume(server)}\`, for example to \`{ size: 20 }\`, or use a flavor with a disk`,
    }));
}

/** Returns the flavor's disk size in GiB, or the error message. */
async function queryFlavorDiskGib(name: string): Promise<number | string> {
  try {
    return (await openstack.compute.getFlavor({ name }, lookupOptions)).disk ?? 0;
  } catch (error) {
    return providerErrorMessage(error);
  }
}

/**
 * Finds application server groups whose processes cannot fit into their servers' memory even with the smallest
 * application. Skips default process counts and unknown flavors.
 */
export async function checkAppProcessesFitMemory({ source, appServers }: Plan): Promise<Problem[]> {
  if (source === "existing") return [];
  const customized = appServers.filter((node) => !isDefaultCapacity(node.capacity, getAppRuntime(node)));
  const flavors = [...new Set(customized.flatMap(({ flavor, guest }) => (guest ? [] : flavor!)))];
  const memoryByFlavor = new Map(
    await Promise.all(flavors.map(async (name) => [name, await queryFlavorMemory(name)] as const)),
  );
  return firstProblemPerPath(
    customized.flatMap((node): Problem[] => {
      const { processes } = node.capacity;
      const { memoryMibPerProcess: perProcess = 0 } = getAppRuntime(node);
      const available = node.guest?.memory ?? memoryByFlavor.get(node.flavor!)!;
      if (processes * perProcess <= available) return [];
      return [
        {
          path: formatKeyPath(["appServers", node.group, "processes"]),
          cause: `${processes} processes need ${processes * perProcess} MiB of memory even with the smallest application, but ${node.guest ? "each server" : node.flavor!} has ${available}`,
          hint: `use at most ${Math.floor(available / perProcess)} (fewer if a process needs more than ${perProcess} MiB), or a larger \`${configKeyForFlavor(node)}\``,
        },
      ];
    }),
  );
}

/** Returns the flavor's memory in MiB, or Infinity if it is unknown. */
async function queryFlavorMemory(name: string): Promise<number> {
  try {
    return (await openstack.compute.getFlavor({ name }, lookupOptions)).ram ?? Infinity;
  } catch {
    return Infinity;
  }
}
