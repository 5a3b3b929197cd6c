import * as openstack from "@pulumi/openstack";
import { configKeyForFlavor } from "../../core/diff/checks/machines.ts";
import { firstProblemPerPath, type Problem } from "../../core/config/problems.ts";
import { formatKeyPath } from "../../core/config/schema/messages.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { isDefaultCapacity } from "../../core/tiers/app/capacity.ts";
import { getAppRuntime } from "../../core/tiers/app/runtimes.ts";
import { lookupOptions } from "../cloud/lookupOptions.ts";

/**
 * Finds application server groups whose processes cannot fit into their servers' memory even with the smallest
 * application. Skips default process counts and unknown flavors.
 */
export async function checkAppProcessesFitMemory({ source, appServers }: Plan): Promise<Problem[]> {
  if (source === "existing") return [];
  const customized = appServers.filter((node) => !isDefaultCapacity(node.capacity, getAppRuntime(node)));
  const flavors = [...new Set(customized.map(({ flavor }) => flavor!))];
  const memoryByFlavor = new Map(
    await Promise.all(flavors.map(async (name) => [name, await queryFlavorMemory(name)] as const)),
  );
  return firstProblemPerPath(
    customized.flatMap((node): Problem[] => {
      const { processes } = node.capacity;
      const { memoryMibPerProcess: perProcess = 0 } = getAppRuntime(node);
      const available = memoryByFlavor.get(node.flavor!)!;
      if (processes * perProcess <= available) return [];
      return [
        {
          path: formatKeyPath(["appServers", node.group, "processes"]),
          cause: `${processes} processes need ${processes * perProcess} MiB of memory even with the smallest application, but ${node.flavor!} has ${available}`,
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
