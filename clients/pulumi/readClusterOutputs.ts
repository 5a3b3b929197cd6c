import type { ClusterSummary } from "../../core/plan/describe";
import type { ExportedDeployment } from "../../core/state/resources";
import { StateIndex } from "../../core/state/StateIndex";
import type { Stack } from "./stack";

/** Reads the cluster's outputs from the state, with secrets decrypted. A program with `HaCluster` need not export them. */
export async function readClusterOutputs(stack: Stack): Promise<Partial<ClusterSummary>> {
  const text = await stack.runOrThrow(["stack", "export", "--show-secrets", "--stack", stack.options.name]);
  return new StateIndex((JSON.parse(text) as { deployment: ExportedDeployment }).deployment.resources ?? []).outputs;
}
