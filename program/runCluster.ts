import { writeFileSync } from "node:fs";
import * as pulumi from "@pulumi/pulumi";
import type { ProgramArgs } from "../clients/pulumi/stackConfig.ts";
import { checkChange } from "./checkChange.ts";
import { lookupOptions } from "./cloud/provider.ts";
import { type DeclaredCluster, declareCluster } from "./declareCluster.ts";
import { declareRoutedCluster } from "./declareRoutedCluster.ts";
import { checkTargets, limitToTargets } from "./limitToTargets.ts";
import { loadStack } from "./loadStack.ts";
import { lockCluster } from "./lockCluster.ts";
import { type ClusterPlacement, readRunOptions } from "./options.ts";
import { prepareCloud } from "./prepareCloud.ts";
import { protectAppGroups } from "./protectAppGroups.ts";

const stacksWithCluster = new WeakSet<pulumi.Resource>();

/** Validates the configuration and compares it with the deployed state before declaring any resource. */
export async function runCluster({
  config,
  provider,
  ...placement
}: Partial<ProgramArgs> & ClusterPlacement): Promise<DeclaredCluster> {
  refuseSecondCluster();
  const given = { ...readRunOptions(process.env, provider), ...placement };
  if (given.argsFile !== undefined) {
    writeFileSync(given.argsFile, JSON.stringify({ config, provider: given.provider }), { mode: 0o600 });
    throw new pulumi.RunError("Stopped after reporting the cluster's arguments.");
  }
  lookupOptions.parent = placement.parent;
  const [stack, options] = await protectAppGroups(...limitToTargets(await loadStack(given, config), given));
  const diff = await lockCluster(stack, options, checkChange(stack, options));
  checkTargets(stack, diff.change);
  const prepared = await prepareCloud(stack, diff, options);
  if (stack.plan.external.routed) return declareRoutedCluster(stack, prepared, options);
  return declareCluster(stack, prepared, options);
}

function refuseSecondCluster(): void {
  const stack = pulumi.runtime.getStackResource();
  if (!stack) return;
  if (stacksWithCluster.has(stack))
    throw new pulumi.RunError("A stack can have only one cluster. Declare the second one in another stack.");
  stacksWithCluster.add(stack);
}
