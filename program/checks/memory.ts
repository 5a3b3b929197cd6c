import * as openstack from "@pulumi/openstack";
import { flavorOf } from "../../core/diff/checks/machines";
import { firstOfEach, type Problem } from "../../core/config/problems";
import { pathText } from "../../core/config/schema/messages";
import type { Plan } from "../../core/plan/plan";
import { isUsual } from "../../core/tiers/app/capacity";
import { runtimeOf } from "../../core/tiers/app/runtimes";

/** Applications whose processes would not fit into their server, however small each is. By default they are few; a flavor that Nova can't tell of says nothing. */
export async function beyondMemory({ source, appServers }: Plan): Promise<Problem[]> {
  if (source === "existing") return [];
  const asked = appServers.filter((node) => !isUsual(node.capacity, runtimeOf(node)));
  const flavors = [...new Set(asked.map(({ flavor }) => flavor!))];
  const room = new Map(await Promise.all(flavors.map(async (name) => [name, await memoryOf(name)] as const)));
  return firstOfEach(
    asked.flatMap((node): Problem[] => {
      const { processes } = node.capacity;
      const { memory: each = 0 } = runtimeOf(node);
      const has = room.get(node.flavor!)!;
      if (processes * each <= has) return [];
      return [
        {
          path: pathText(["appServers", node.group, "processes"]),
          cause: `${processes} processes need ${processes * each} MiB of memory with the smallest application, and ${node.flavor!} has ${has}`,
          mend: `write ${Math.floor(has / each)} at most, or fewer for an application that needs more than ${each} MiB in each; or a larger \`${flavorOf(node)}\``,
        },
      ];
    }),
  );
}

/** MiB. */
async function memoryOf(name: string): Promise<number> {
  try {
    return (await openstack.compute.getFlavor({ name })).ram ?? Infinity;
  } catch {
    return Infinity;
  }
}
