import * as pulumi from "@pulumi/pulumi";
import { changeOf } from "../../../change/change";
import { begin } from "../../../change/rollout";
import { Cluster } from "../../../components/cluster";
import { formatProblems } from "../../../config/problems";
import { readPulumiConfig } from "../../../config/pulumi";
import { readNodeFiles } from "../../../node/files";
import { load } from "../../../plan/load";
import { deployed } from "../../../change/read";

const { plan, secrets, problems } = load(readPulumiConfig(), pulumi.getStack(), new Date());
if (!plan) throw new pulumi.RunError(formatProblems(problems, "bench"));
const nothing = deployed([]);
const change = changeOf(plan, nothing);
const nodeFiles = readNodeFiles();
new Cluster("cluster", {
  plan,
  secrets,
  nodeFiles,
  change,
  begun: begin(plan, change, nothing, nodeFiles.samples),
  mayDestroy: true,
});
