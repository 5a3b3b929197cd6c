import { SshPool } from "../../clients/ssh/sshPool.ts";
import type { Problem } from "../../core/config/problems.ts";
import { type Change, serversToRepair } from "../../core/diff/change.ts";
import { readScript } from "../../core/push/readNodeFiles.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import { canHoldData, LIST_DATA_COMMAND, LIST_DATA_SCRIPT_PATH } from "../../core/tiers/app/serverData.ts";
import type { LoadedStack } from "../loadStack.ts";
import { listCloudServers } from "../lockCluster.ts";
import type { RunOptions } from "../options.ts";

/** Returns a few of the data files of each server that answers, one per line, by host name. */
type DataLister = (hostnames: string[]) => Promise<ReadonlyMap<string, string>>;

/**
 * Refuses to delete or recreate an application server that has files of the application, other than caches, logs and
 * temporary files. A preview asks only the servers that `ha-cluster replace` is about to stop.
 */
export async function checkServerData(
  change: Change,
  { configs }: Pick<Deployed, "configs">,
  { mayDelete, isReadOnly }: { mayDelete: readonly string[]; isReadOnly: boolean },
  listData: DataLister,
): Promise<Problem[]> {
  const repaired = serversToRepair(change).map(({ current }) => current);
  const deleted = isReadOnly ? [] : [...change.leaving, ...change.replaced.map(({ current }) => current)];
  const canHold = (id: string): boolean => id in configs && canHoldData(configs[id]!);
  const servers = [...new Set([...deleted, ...repaired.filter(({ id }) => !isReadOnly || canHold(id))])].filter(
    ({ id, role, pushed }) => role === "app-server" && pushed && !mayDelete.includes(id),
  );
  if (servers.length === 0) return [];
  const answers = await listData(servers.map(({ hostname }) => hostname));
  return servers.flatMap(({ id, hostname }) => {
    const files = answers.get(hostname)?.trim().split("\n").join(", ");
    const isRepaired = repaired.some((each) => each.id === id);
    const permission = isRepaired ? "delete them first" : `add ${id} to \`mayDelete\` for one run`;
    if (files)
      return {
        path: `(${id})`,
        cause: `would be deleted with files that the application wrote, such as ${files}`,
        hint: `make their folder \`shared\` in a run of its own, or move them off ${hostname}. To lose them, ${permission}`,
      };
    // The operator has given up a server that is replaced by name or declared lost.
    if (files !== undefined || !canHold(id) || change.unreachable.includes(id)) return [];
    return {
      path: `(${id})`,
      cause: `would be deleted, but ${hostname} cannot be searched for files that the application wrote`,
      hint: `start it, and check it with \`ha-cluster verify\`. To lose whatever it holds, ${permission}`,
    };
  });
}

export function listDataOverSsh(stack: LoadedStack, options: RunOptions): DataLister {
  return async (hostnames) => {
    const servers = listCloudServers(stack, options);
    using pool = new SshPool(servers);
    const asked = servers.filter(({ name }) => hostnames.includes(name));
    return (await pool.runOnAll(LIST_DATA_COMMAND, readScript(LIST_DATA_SCRIPT_PATH), asked)).outputs;
  };
}
