import { countConcurrentRequests } from "../../tiers/app/capacity.ts";
import { RUNTIMES } from "../../tiers/app/runtimes.ts";
import { expandRuntimeShorthand } from "../../tiers/app/runtimeShorthands.ts";
import type { Problem } from "../problems.ts";
import type { PartialStackFile } from "../schema/draft.ts";
import { formatKeyPath } from "../schema/messages.ts";

/**
 * Validates `processes` and `threads` of an application group. Groups that set neither are not checked, so that
 * existing clusters with the defaults stay valid.
 */
export function* checkProcessAndThreadCounts(name: string, { appServers }: PartialStackFile): Generator<Problem> {
  const group = appServers?.[name];
  const runtime = RUNTIMES[expandRuntimeShorthand(group ?? {}).runtime ?? ""];
  const explicitKeys = (["processes", "threads"] as const).filter((key) => group?.[key] !== undefined);
  if (!group || !runtime || explicitKeys.length === 0) return;
  const { capacity, fixedCapacitySetting } = runtime;
  if (fixedCapacitySetting && explicitKeys.includes(fixedCapacitySetting)) {
    const other = fixedCapacitySetting === "threads" ? "processes" : "threads";
    yield {
      path: formatKeyPath(["appServers", name, fixedCapacitySetting]),
      cause: `has no effect with runtime ${group.runtime!}, which handles each request in ${other === "threads" ? "a thread of a single process" : "a separate process"}`,
      hint: `remove it, and set \`${other}\` to the number of concurrent requests per server`,
    };
    return;
  }
  const { processes = capacity.processes, threads = capacity.threads } = group;
  if (countConcurrentRequests({ processes, threads }) > 1) return;
  yield {
    path: formatKeyPath(["appServers", name, explicitKeys[0]!]),
    cause: "is too low: each server would have a single worker, so health checks would queue behind client requests",
    hint: "raise processes × threads to at least 2",
  };
}
