import * as pulumi from "@pulumi/pulumi";
import { computeChange } from "../../../change/change";
import { createRolloutRecord } from "../../../change/rollout";
import { Cluster } from "../../../components/cluster";
import { formatProblems } from "../../../config/problems";
import { readPulumiConfig } from "../../../config/pulumi";
import { readNodeFiles } from "../../../node/files";
import { validateAndPlan } from "../../../plan/load";
import { deployed } from "../../../change/read";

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
