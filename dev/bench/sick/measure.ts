import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../clients/process/poll.ts";
import type { RequestAttempt } from "../../../commands/drill/traffic/gap.ts";
import { Traffic } from "../../../commands/drill/traffic/traffic.ts";
import { cluster } from "../../../test/cloud/harness/support.ts";
import { buildLabClientCommand } from "../../harness/lab/lab.ts";
import { computeMinMedianMax } from "../report.ts";
import type { PageFigures } from "./faults.ts";

const VISITS_PER_SECOND = 10;
const PATIENCE_MS = 75_000;

const urlOf = (page: string): string => cluster.url("ipv4", `/${page}.php`);
const endOf = ({ at, sendDelayMs, milliseconds }: RequestAttempt): number => at + sendDelayMs + milliseconds;
const medianTime = (attempts: RequestAttempt[]): number =>
  computeMinMedianMax(attempts.map(({ milliseconds }) => milliseconds)).median;

/** An outage that outlasts the visits is measured up to their end. */
function computePageFigures(attempts: RequestAttempt[], startedAt: number): PageFigures {
  const during = attempts.filter((each) => endOf(each) >= startedAt);
  const lastSentAt = Math.max(...during.map(({ at }) => at));
  const successes = during.filter((each) => each.ok && endOf(each) < lastSentAt).map(endOf);
  const times = [startedAt, ...successes, lastSentAt].sort((a, b) => a - b);
  const troubled = during.filter(({ ok, milliseconds }) => !ok || milliseconds > 1000);
  return {
    pause: Math.max(...times.slice(1).map((time, index) => time - times[index]!)) / 1000,
    trouble: troubled.length === 0 ? 0 : (troubled.at(-1)!.at - troubled[0]!.at) / 1000,
    slowest: Math.max(...during.map(({ milliseconds }) => milliseconds)) / 1000,
    failed: during.filter(({ ok }) => !ok).length,
    slowdown: medianTime(during) / medianTime(attempts.filter((each) => endOf(each) < startedAt)),
  };
}

/**
 * Requests each page on new connections, without retries, from a few seconds before `disturb` until it has ended.
 *
 * @param disturb may return a function that undoes it, which is called when no more requests are sent
 */
export async function visitDuring(
  pages: string[],
  disturb: () => Promise<(() => Promise<unknown>) | undefined>,
): Promise<Map<string, PageFigures>> {
  const targets = pages.map((page) => ({ url: urlOf(page), contains: "ok" }));
  const perSecond = Math.ceil(VISITS_PER_SECOND / pages.length);
  const traffic = Traffic.start(targets, { perSecond, timeout: PATIENCE_MS, via: buildLabClientCommand });
  let startedAt: number;
  let revert: (() => Promise<unknown>) | undefined;
  let stopping: Promise<RequestAttempt[]>;
  try {
    const isSteady = () => Promise.resolve(traffic.hasConsecutiveSuccesses(5 * perSecond));
    await until("five seconds of successful requests", isSteady, Boolean, { seconds: 60 });
    startedAt = Date.now();
    revert = await disturb();
  } finally {
    stopping = traffic.stop();
    // A request that only the end of the fault releases must count as slow.
    await Promise.race([stopping, sleep(20_000, undefined, { ref: false })]);
    await revert?.();
  }
  for (const { url, at, milliseconds, error } of (await stopping).filter(({ ok }) => !ok).slice(0, 10))
    console.error(`${url}, sent at ${Math.round(at - startedAt)} ms: ${error!} after ${Math.round(milliseconds)} ms`);
  const byUrl = Map.groupBy(await stopping, ({ url }) => url);
  return new Map(pages.map((page) => [page, computePageFigures(byUrl.get(urlOf(page))!, startedAt)]));
}
