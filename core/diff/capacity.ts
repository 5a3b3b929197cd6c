import type { PlannedAppServer } from "../plan/plan";
import { requestsOf } from "../tiers/app/capacity";
import { runtimeFiles, runtimeOf } from "../tiers/app/runtimes";
import type { Deployed } from "./deployed";
import { fileIn } from "./files";
import { textsOf } from "./pushedBundles";
import type { Pair } from "./matched";

/*
 * The load balancers are configured with the number of concurrent requests that an application can handle. If they send
 * more, health checks queue behind requests until the server is marked down. An increase therefore reaches the
 * applications first, and a decrease reaches the load balancers first.
 */

/** The application's concurrent request capacity in each of the bundles that the server may have. */
export function requestsIn(node: PlannedAppServer, texts: readonly string[]): number[] {
  const paths = runtimeFiles(node).map(({ path }) => path);
  const { says, capacity } = runtimeOf(node);
  return texts.map((text) => {
    const settings = paths.map((path) => fileIn(text, path)).join("");
    const configured = says.reduce((product, number) => product * Number(number.exec(settings)?.[1]), 1);
    // After an interrupted upgrade, the state holds only references to the old files. Only files with default settings
    // are stored by reference.
    return Number.isNaN(configured) && paths.every((path) => text.includes(path)) ? requestsOf(capacity) : configured;
  });
}

/** Describes a planned capacity increase. Empty if there is none. */
export function toAnswerMore(node: PlannedAppServer, texts: readonly string[]): string[] {
  return inWords(Math.min(...requestsIn(node, texts)), node, (before, planned) => before < planned);
}

/** Describes a planned capacity decrease. Empty if there is none. */
export function toAnswerFewer(node: PlannedAppServer, texts: readonly string[]): string[] {
  return inWords(Math.max(...requestsIn(node, texts)), node, (before, planned) => before > planned);
}

/** Summary lines that say, for each group, whether the applications or the load balancers are updated first. */
export function inTurn(kept: readonly Pair[], deployed: Deployed): string[] {
  const lines = kept.flatMap(({ planned, standing: current }) => {
    if (planned.role !== "app-server") return [];
    const texts = textsOf(current, deployed);
    return [
      ...toAnswerMore(planned, texts).map(
        (each) => `${each}: the load balancers raise their limit after all servers of the group are updated`,
      ),
      ...toAnswerFewer(planned, texts).map(
        (each) => `${each}: the load balancers lower their limit before the group's servers restart`,
      ),
    ].map((each) => `${planned.group}: ${each}`);
  });
  return [...new Set(lines)];
}

function inWords(
  before: number,
  { capacity }: PlannedAppServer,
  differs: (before: number, planned: number) => boolean,
): string[] {
  const planned = requestsOf(capacity);
  return Number.isFinite(before) && differs(before, planned) ? [`${before} to ${planned} requests at a time`] : [];
}
