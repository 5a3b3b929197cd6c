import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../core/diff/change";
import { createRolloutRecord } from "../../../core/diff/rollout";
import { Cluster } from "../../../components/cluster";
import { formatProblems } from "../../../core/config/problems";
import { readPulumiConfig } from "../../../program/readPulumiConfig";
import { readNodeFiles } from "../../../core/scripts/readNodeFiles";
import { validateAndPlan } from "../../../core/plan/load";
import { parseDeployedState } from "../../../core/state/parseState";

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
