import { describeFailure, type PartOutcome, runPart, type SuitePart } from "./parts.ts";
import { hasPassed, type PartResult, type SavedResults } from "./results.ts";

/** Parts that start in order, by default one at a time. */
export interface PartQueue {
  parts: SuitePart[];
  concurrency?: number;
  /** Whether the following stages may start while this queue is still running. */
  isBackground?: boolean;
}

/** Stages run in order, and the queues of a stage run side by side. */
export type Suite = PartQueue[][];

export interface SuiteRunOptions {
  saved: SavedResults;
  /** Whether to keep the saved results of parts that passed, and run only the others. */
  isResumed: boolean;
  emptyLabProject: () => Promise<void>;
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

/** Runs a suite, and saves each part's result as soon as it is known. */
export async function runSuite(suite: Suite, options: SuiteRunOptions): Promise<PartResult[]> {
  const { saved, isResumed, emptyLabProject, print } = options;
  const results = new Map<string, PartResult>();
  for (const { name } of listParts(suite)) {
    const earlier = isResumed ? saved.read(name) : undefined;
    if (earlier && hasPassed(earlier)) results.set(name, earlier);
    else saved.remove(name);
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
    if (cluster !== undefined && !isInherited) await emptyLab();
    return runPart(part, echo);
  };

  const run = async (part: SuitePart, isAlone: boolean): Promise<void> => {
    const start = Date.now();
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
    const result = { name: part.name, ...outcome, seconds, finishedAt: new Date().toISOString() };
    results.set(part.name, result);
    saved.write(result, output);
  };

  const background: Promise<void>[] = [];
  const remaining = filterSuite(suite, ({ name }) => !results.has(name));
  // Even an idle cluster takes CPU time from the other tests, so one that no part will use is removed early.
  const firstClusterPart = listParts(remaining).find(({ cluster }) => cluster !== undefined);
  if (firstClusterPart && firstClusterPart.needs === undefined) await emptyLab();
  for (const stage of remaining) {
    if (typeof lab === "object" && listParts([stage]).every(({ cluster }) => cluster === undefined)) await emptyLab();
    const workers = stage.flatMap((queue) => queue.parts.slice(0, queue.concurrency ?? 1).map(() => queue));
    const foreground = workers.filter(({ isBackground }) => !isBackground);
    const runQueue = async ({ parts, isBackground }: PartQueue): Promise<void> => {
      while (parts.length > 0) await run(parts.shift()!, !isBackground && foreground.length === 1);
    };
    background.push(...workers.filter(({ isBackground }) => isBackground).map(runQueue));
    await Promise.all(foreground.map(runQueue));
  }
  await Promise.all(background);
  return listParts(suite).map(({ name }) => results.get(name)!);
}
