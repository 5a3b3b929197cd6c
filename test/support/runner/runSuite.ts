import { describeFailure, type PartOutcome, runPart, type SuitePart } from "./parts.ts";
import { hasPassed, type PartResult, type SavedResults } from "./results.ts";

/** Parts that run in order, or several at a time and the slowest first. */
export interface PartQueue {
  parts: SuitePart[];
  concurrency?: number;
  /**
   * Whether a part starts beside others only while the CPU has idle time. Clusters that wait for the CPU keep polling,
   * so too many of them finish later than a few would, and time out.
   */
  waitsForIdleCpu?: boolean;
  /** Whether the following stages may start while this queue is still running. */
  isBackground?: boolean;
}

/** Stages run in order, and the queues of a stage run side by side. */
export type Suite = PartQueue[][];

export interface SuiteRunOptions {
  saved: SavedResults;
  /** Whether to run only the outstanding parts. */
  isResumed: boolean;
  /** No part starts that is expected to end after this many minutes, except the first. */
  maxMinutes?: number;
  emptyLabProject: () => Promise<void>;
  hasIdleCpu: () => Promise<boolean>;
  print: (text: string) => void;
}

export function listParts(suite: Suite): SuitePart[] {
  return suite.flat().flatMap(({ parts }) => parts);
}

export function filterSuite(suite: Suite, isKept: (part: SuitePart) => boolean): Suite {
  return suite
    .map((stage) =>
      stage.map((queue) => ({ ...queue, parts: queue.parts.filter(isKept) })).filter(({ parts }) => parts.length > 0),
    )
    .filter((stage) => stage.length > 0);
}

/** Estimates how long the stages take, if no queue slows another one down. */
export function estimateSuiteMinutes(suite: Suite, saved: SavedResults): number {
  const estimateQueue = ({ parts, concurrency = 1 }: PartQueue): number => {
    const minutes = parts.map((part) => saved.estimateMinutes(part));
    return Math.max(...minutes, minutes.reduce((sum, each) => sum + each, 0) / concurrency);
  };
  return suite.reduce((sum, stage) => sum + Math.max(...stage.map(estimateQueue)), 0);
}

/** Runs a suite, and saves each part's result as soon as it is known. Omits the parts for which there was no time. */
export async function runSuite(suite: Suite, options: SuiteRunOptions): Promise<PartResult[]> {
  const { saved, isResumed, maxMinutes = Infinity, emptyLabProject, hasIdleCpu, print } = options;
  const deadline = Date.now() + maxMinutes * 60_000;
  const expectedMinutes = new Map(listParts(suite).map((part) => [part, saved.estimateMinutes(part)]));
  const results = new Map<string, PartResult>();
  for (const part of listParts(suite)) {
    if (!isResumed) saved.remove(part.name);
    else if (saved.readStatus(part) === "passed") results.set(part.name, saved.read(part.name)!);
  }
  if (isResumed) print(`Resuming after ${results.size} parts that have passed.\n`);

  /** The cluster that the last part left in the lab. Until one has run, there may be leftovers of another run. */
  let lab: "unknown" | "empty" | { cluster: string; isIntact: boolean } = "unknown";
  const emptyLab = async (): Promise<void> => {
    if (lab !== "empty") await emptyLabProject();
    lab = "empty";
  };
  const prepareAndRun = async (part: SuitePart, echo: (text: string) => void): Promise<PartOutcome> => {
    const { needs, cluster } = part;
    if (needs !== undefined && results.get(needs)?.counts.failed)
      return describeFailure(`not run: it needs ${needs}, which failed`);
    const isInherited = needs !== undefined || (typeof lab === "object" && lab.cluster === cluster && lab.isIntact);
    if (cluster !== undefined && !isInherited && !part.isJourneyStep) await emptyLab();
    return runPart(part, echo);
  };

  let runningCount = 0;
  const run = async (part: SuitePart, isAlone: boolean): Promise<void> => {
    runningCount++;
    const start = Date.now();
    const digest = saved.inputs.computeDigest(part);
    let output = "";
    const echo = (text: string): void => {
      output += text;
      if (isAlone) print(text);
    };
    echo(`\n--- ${part.name}\n`);
    const outcome = await prepareAndRun(part, echo).catch((error: unknown) =>
      describeFailure(`not run: ${String(error)}`),
    );
    if (!isAlone) print(output);
    if (part.cluster !== undefined) lab = { cluster: part.cluster, isIntact: hasPassed(outcome) };
    const seconds = (Date.now() - start) / 1000;
    const result = { name: part.name, ...outcome, seconds, finishedAt: new Date().toISOString(), digest };
    results.set(part.name, result);
    saved.write(result, output);
    runningCount--;
  };

  let hasStarted = false;
  const takeNextPart = ({ parts, concurrency = 1 }: PartQueue): SuitePart | undefined => {
    const fits = (part: SuitePart) => !hasStarted || Date.now() + expectedMinutes.get(part)! * 60_000 <= deadline;
    if (concurrency > 1) parts.sort((a, b) => expectedMinutes.get(b)! - expectedMinutes.get(a)!);
    const index = (concurrency > 1 ? parts : parts.slice(0, 1)).findIndex(fits);
    hasStarted = true;
    return index < 0 ? undefined : parts.splice(index, 1)[0];
  };

  /** The workers take turns, so that each one's measurement includes the part that the previous one started. */
  let turn = Promise.resolve();
  const waitForTurn = async ({ parts }: PartQueue): Promise<() => void> => {
    const previous = turn;
    const { promise, resolve }: PromiseWithResolvers<void> = Promise.withResolvers();
    turn = promise;
    await previous;
    while (parts.length > 0 && runningCount > 0) if (await hasIdleCpu()) break;
    return resolve;
  };

  const background: Promise<void>[] = [];
  const remaining = filterSuite(suite, ({ name }) => !results.has(name));
  // Even an idle cluster takes CPU time from the other tests, so one that no part will use is removed early.
  const usesCluster = ({ cluster }: SuitePart): boolean => cluster !== undefined;
  const [firstPart] = listParts(remaining);
  const isClusterNeeded = firstPart?.isJourneyStep ?? listParts(remaining).find(usesCluster)?.needs !== undefined;
  if (firstPart && !isClusterNeeded && listParts(suite).some(usesCluster)) await emptyLab();
  for (const stage of remaining) {
    if (typeof lab === "object" && !listParts([stage]).some(usesCluster)) await emptyLab();
    const workers = stage.flatMap((queue) => queue.parts.slice(0, queue.concurrency ?? 1).map(() => queue));
    const foreground = workers.filter(({ isBackground }) => !isBackground);
    const runQueue = async (queue: PartQueue): Promise<void> => {
      for (;;) {
        const endTurn = queue.waitsForIdleCpu ? await waitForTurn(queue) : undefined;
        const part = takeNextPart(queue);
        endTurn?.();
        if (!part) return;
        await run(part, !queue.isBackground && foreground.length === 1);
      }
    };
    background.push(...workers.filter(({ isBackground }) => isBackground).map(runQueue));
    await Promise.all(foreground.map(runQueue));
    // A later stage would remove the cluster on which the next run continues.
    if (foreground.some(({ parts }) => parts.length > 0)) break;
  }
  await Promise.all(background);
  return listParts(suite).flatMap(({ name }) => results.get(name) ?? []);
}
