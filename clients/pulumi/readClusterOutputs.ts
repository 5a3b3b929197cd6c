import type { ClusterSummary } from "../../core/plan/describe.ts";
import type { ExportedDeployment } from "../../core/state/resources.ts";
import { StateIndex } from "../../core/state/StateIndex.ts";
import type { Stack } from "./stack.ts";

/** Reads the cluster's outputs from the state, with secrets decrypted. A program with `HaCluster` need not export them. */
export async function readClusterOutputs(stack: Stack): Promise<Partial<ClusterSummary>> {
  const text = await stack.runOrThrow(["stack", "export", "--show-secrets", "--stack", stack.options.name]);
  return new StateIndex((JSON.parse(text) as { deployment: ExportedDeployment }).deployment.resources ?? []).outputs;
}
