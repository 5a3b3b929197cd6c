import "../../../../program/trimSdk.ts";
import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../../core/diff/change.ts";
import { createRolloutRecord } from "../../../../core/diff/rollout.ts";
import { Cluster } from "../../../../components/cluster.ts";
import { formatProblems } from "../../../../core/config/problems.ts";
import { readPulumiConfig } from "../../../../program/projectFiles.ts";
import { readNodeFiles } from "../../../../core/push/readNodeFiles.ts";
import { validateAndPlan } from "../../../../core/plan/load.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";

const { plan, secrets, problems } = validateAndPlan(readPulumiConfig(), pulumi.getStack(), new Date());
if (!plan) throw new pulumi.RunError(formatProblems(problems, "bench"));
const emptyState = parseDeployedState([]);
const change = computeClusterChange(plan, emptyState);
const nodeFiles = readNodeFiles();
new Cluster("cluster", {
  plan,
  secrets,
  nodeFiles,
  change,
  begun: createRolloutRecord(plan, change, emptyState, nodeFiles.samples),
  mayDestroy: true,
});
