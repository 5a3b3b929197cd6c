import type { PlannedAppServer } from "../plan/plan";
import { requestsOf } from "../tiers/app/capacity";
import { runtimeFiles, runtimeOf } from "../tiers/app/runtimes";
import type { Deployed } from "./deployed";
import { fileIn } from "./files";
import { textsOf } from "./pushedBundles";
import type { Pair } from "./matched";

/*
 * Load balancers know how many requests an application answers at a time. While they send more than that, their health checks wait behind
 * requests until the server counts as down. So applications that are to answer more are told before load balancers, and others after them.
 */

/** @returns how many it answers in each of these texts, of which a server has one */
export function requestsIn(node: PlannedAppServer, texts: readonly string[]): number[] {
  const paths = runtimeFiles(node).map(({ path }) => path);
  const { says, capacity } = runtimeOf(node);
  return texts.map((text) => {
    const settings = paths.map((path) => fileIn(text, path)).join("");
    const said = says.reduce((product, number) => product * Number(number.exec(settings)?.[1]), 1);
    // After an upgrade that was cut the state has but the names of the texts before, and the usual ones alone go by name.
    return Number.isNaN(said) && paths.every((path) => text.includes(path)) ? requestsOf(capacity) : said;
  });
}

/** In words, that it may answer fewer at a time than is planned. */
export function toAnswerMore(node: PlannedAppServer, texts: readonly string[]): string[] {
  return inWords(Math.min(...requestsIn(node, texts)), node, (before, planned) => before < planned);
}

/** The reverse. */
export function toAnswerFewer(node: PlannedAppServer, texts: readonly string[]): string[] {
  return inWords(Math.max(...requestsIn(node, texts)), node, (before, planned) => before > planned);
}

/** By group, who is told first. */
export function inTurn(kept: readonly Pair[], deployed: Deployed): string[] {
  const lines = kept.flatMap(({ planned, standing }) => {
    if (planned.role !== "app-server") return [];
    const texts = textsOf(standing, deployed);
    return [
      ...toAnswerMore(planned, texts).map(
        (each) => `${each}: when all its servers answer them, load balancers send more`,
      ),
      ...toAnswerFewer(planned, texts).map((each) => `${each}: load balancers send fewer before its servers restart`),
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
