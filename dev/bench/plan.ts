import { join } from "node:path";
import { renderConfigTextByServer } from "../../core/diff/files.ts";
import { readStackFile } from "../../core/config/readStackFile.ts";
import { formatProblems } from "../../core/config/problems.ts";
import { temporaryFolder } from "../../test/support/folder.ts";
import { ROOT } from "../harness/lab/paths.ts";
import { StackFile } from "../harness/stackFile.ts";
import { readNodeFiles } from "../../core/push/readNodeFiles.ts";
import { execOrThrow } from "../../clients/process/exec.ts";
import { validateAndPlan } from "../../core/plan/load.ts";
import { type MinMedianMax, computeMinMedianMax } from "./report.ts";
import { scaleStackFile } from "./stack.ts";

export interface PlanBenchmarkResult {
  servers: number;
  /** The total size of all rendered files, in characters. */
  characters: number;
  /** Milliseconds to plan and render the cluster in a process that has already done so once. */
  warm: MinMedianMax;
  /** Milliseconds to plan and render the cluster in a new process, excluding module loading. */
  cold: MinMedianMax;
}

/** Times planning a cluster and rendering every file of every server. */
export async function measurePlanAndRenderTime(servers: number, runs: number): Promise<PlanBenchmarkResult> {
  const folder = temporaryFolder();
  try {
    const file = scaleStackFile(StackFile.read(join(ROOT, "Pulumi.dev.yaml")), servers).write(
      join(folder.path, "Pulumi.bench.yaml"),
    );
    const cold: number[] = [];
    for (let k = 0; k < runs; k++) {
      cold.push(Number(await execOrThrow(process.execPath, [import.meta.filename, file], { cwd: ROOT })));
    }
    const characters = planAndRender(file).characters;
    const warm = Array.from({ length: runs }, () => planAndRender(file).milliseconds);
    return { servers, characters, warm: computeMinMedianMax(warm), cold: computeMinMedianMax(cold) };
  } finally {
    folder.remove();
  }
}

function planAndRender(file: string): { milliseconds: number; characters: number } {
  const { samples } = readNodeFiles();
  const { raw } = readStackFile(file);
  const began = performance.now();
  const { plan, problems } = validateAndPlan(raw, "bench", new Date());
  if (!plan) throw new Error(formatProblems(problems, file));
  const bundles = Object.values(renderConfigTextByServer(plan, samples));
  const milliseconds = performance.now() - began;
  return { milliseconds, characters: bundles.reduce((sum, text) => sum + text.length, 0) };
}

if (import.meta.main) console.log(planAndRender(process.argv[2]!).milliseconds);
