import * as pulumi from "@pulumi/pulumi";
import { computeChange } from "../../../core/diff/change";
import { createRolloutRecord } from "../../../core/diff/rollout";
import { Cluster } from "../../../components/cluster";
import { formatProblems } from "../../../core/config/problems";
import { readPulumiConfig } from "../../../program/readPulumiConfig";
import { readNodeFiles } from "../../../core/scripts/readNodeFiles";
import { validateAndPlan } from "../../../core/plan/load";
import { deployed } from "../../../core/diff/parseState";

const { plan, secrets, problems } = validateAndPlan(readPulumiConfig(), pulumi.getStack(), new Date());
if (!plan) throw new pulumi.RunError(formatProblems(problems, "bench"));
const nothing = deployed([]);
const change = computeChange(plan, nothing);
const nodeFiles = readNodeFiles();
new Cluster("cluster", {
  plan,
  secrets,
  nodeFiles,
  change,
  begun: createRolloutRecord(plan, change, nothing, nodeFiles.samples),
  mayDestroy: true,
});
