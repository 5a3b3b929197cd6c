import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../test/support/folder";
import { Lab } from "../clients/lab/lab";
import { LAB_PASSPHRASE, ROOT } from "../clients/lab/paths";
import { StackFile } from "../harness/stackFile";
import { Stack } from "../clients/pulumi/stack";
import { type MinMedianMax, computeMinMedianMax } from "./report";
import { scaleStackFile } from "./stack";

export interface PreviewBenchmarkResult {
  servers: number;
  resources: number;
  seconds: MinMedianMax;
}

/** Times `pulumi preview` of an undeployed cluster, with the real engine, providers and Keystone. Creates nothing. */
export async function measurePulumiPreview(servers: number, runs: number): Promise<PreviewBenchmarkResult> {
  const folder = temporaryFolder();
  try {
    const state = join(folder.path, "state");
    mkdirSync(state);
    const stack = await Stack.open({
      name: "dev",
      configFile: scaleStackFile(StackFile.read(join(ROOT, "Pulumi.dev.yaml")), servers).write(
        join(folder.path, "Pulumi.bench.yaml"),
      ),
      state,
      passphrase: LAB_PASSPHRASE,
      environment: await new Lab("dev").environment(),
    });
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
