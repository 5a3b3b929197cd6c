import { removeLeftovers } from "../../test/cloud/harness/leftovers.ts";
import { openTestStack, stackFile } from "../../test/cloud/harness/support.ts";
import { temporaryFolder } from "../../test/support/folder.ts";
import { type MinMedianMax, computeMinMedianMax } from "./report.ts";
import { scaleStackFile } from "./stack.ts";

export interface PreviewBenchmarkResult {
  servers: number;
  resources: number;
  seconds: MinMedianMax;
}

/**
 * Times `pulumi preview` of an undeployed cluster, with the real engine, providers and cloud. Empties the lab's test
 * project and uses its addresses, because the dev stack is deployed for the other benchmarks.
 */
export async function measurePulumiPreview(servers: number, runs: number): Promise<PreviewBenchmarkResult> {
  const folder = temporaryFolder();
  try {
    await removeLeftovers();
    const stack = await openTestStack(scaleStackFile(stackFile(), servers), folder.path);
    const seconds: number[] = [];
    let resources = 0;
    for (let k = 0; k < runs; k++) {
      const began = performance.now();
      const { code, stdout, stderr } = await stack.preview();
      seconds.push((performance.now() - began) / 1000);
      if (code !== 0)
        throw new Error(`pulumi preview of ${servers} servers exited with code ${code}:\n${stdout}${stderr}`);
      resources = Number(/\+ (\d+) to create/.exec(stdout)?.[1]);
    }
    return { servers, resources, seconds: computeMinMedianMax(seconds) };
  } finally {
    folder.remove();
  }
}
