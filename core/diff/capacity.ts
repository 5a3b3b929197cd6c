import type { PlannedAppServer } from "../plan/plan";
import { countConcurrentRequests } from "../tiers/app/capacity";
import { renderRuntimeFiles, getAppRuntime } from "../tiers/app/runtimes";
import type { Deployed } from "./deployed";
import { fileInBundle } from "./files";
import { listPossiblyDeployedConfigs } from "./pushedBundles";
import type { PlannedAndDeployedServer } from "./matched";

/*
 * The load balancers are configured with the number of concurrent requests that an application can handle. If they send
 * more, health checks queue behind requests until the server is marked down. An increase therefore reaches the
 * applications first, and a decrease reaches the load balancers first.
 */

/** Reads how many concurrent requests the application handles, from each configuration that the server may have. */
export function parseRequestCapacities(node: PlannedAppServer, texts: readonly string[]): number[] {
  const paths = renderRuntimeFiles(node).map(({ path }) => path);
  const { processThreadCountPatterns: capacityPatterns, capacity } = getAppRuntime(node);
  return texts.map((text) => {
    const settings = paths.map((path) => fileInBundle(text, path)).join("");
    const configured = capacityPatterns.reduce((product, pattern) => product * Number(pattern.exec(settings)?.[1]), 1);
    // After an interrupted ha-cluster upgrade, the Pulumi state may name the runtime's files without their contents.
    // Only files with default settings are stored that way, so assume the default capacity.
    return Number.isNaN(configured) && paths.every((path) => text.includes(path))
      ? countConcurrentRequests(capacity)
      : configured;
  });
}

/** Describes a planned increase in an application server's concurrent requests. Empty if there is none. */
export function describeCapacityIncrease(node: PlannedAppServer, texts: readonly string[]): string[] {
  return formatCapacityChange(
    Math.min(...parseRequestCapacities(node, texts)),
    node,
    (before, planned) => before < planned,
  );
}

/** Describes a planned decrease in an application server's concurrent requests. Empty if there is none. */
export function describeCapacityDecrease(node: PlannedAppServer, texts: readonly string[]): string[] {
  return formatCapacityChange(
    Math.max(...parseRequestCapacities(node, texts)),
    node,
    (before, planned) => before > planned,
  );
}

/** Summary lines that say, for each group, whether the applications or the load balancers are updated first. */
export function describeCapacityChanges(kept: readonly PlannedAndDeployedServer[], deployed: Deployed): string[] {
  const lines = kept.flatMap(({ planned, current }) => {
    if (planned.role !== "app-server") return [];
    const texts = listPossiblyDeployedConfigs(current, deployed);
    return [
      ...describeCapacityIncrease(planned, texts).map(
        (each) => `${each}: the load balancers raise their limit after all servers of the group are updated`,
      ),
      ...describeCapacityDecrease(planned, texts).map(
        (each) => `${each}: the load balancers lower their limit before the group's servers restart`,
      ),
    ].map((each) => `${planned.group}: ${each}`);
  });
  return [...new Set(lines)];
}

function formatCapacityChange(
  before: number,
  { capacity }: PlannedAppServer,
  differs: (before: number, planned: number) => boolean,
): string[] {
  const planned = countConcurrentRequests(capacity);
  return Number.isFinite(before) && differs(before, planned) ? [`${before} to ${planned} requests at a time`] : [];
}
