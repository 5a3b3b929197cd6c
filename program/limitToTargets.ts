import type { ClusterArgs } from "../components/cluster.ts";
import { PartialOrder } from "../components/partialOrder.ts";
import { mapValues } from "../core/base/collections.ts";
import { formatNameList } from "../core/config/schema/messages.ts";
import type { Change } from "../core/diff/change.ts";
import { renderConfigTextByServer } from "../core/diff/files.ts";
import {
  checkPartialUpdate,
  limitRolloutRecord,
  listTargetedGroups,
  selectTargetedServers,
} from "../core/diff/partialUpdate.ts";
import { summarizeDiff } from "../core/diff/summarizeDiff.ts";
import { describeReleaseChanges, toRecordedReleases } from "../core/tiers/app/release.ts";
import type { LoadedStack } from "./loadStack.ts";
import type { RunOptions } from "./options.ts";
import { failOnProblems } from "./report.ts";

/** Finds out which servers a `pulumi up --target` changes. The other groups get no release. */
export function limitToTargets(stack: LoadedStack, options: RunOptions): [LoadedStack, RunOptions] {
  const { partial, problems } = selectTargetedServers(options.targets, stack.plan, stack.deployed);
  failOnProblems(problems);
  if (!partial) return [stack, options];
  const groups = listTargetedGroups(stack.plan, partial.servers);
  const releases = mapValues(stack.releases, (release, group) => (groups.includes(group) ? release : undefined));
  return [
    { ...stack, partial, releases },
    { ...options, isTargetedRun: true },
  ];
}

/** Ends the run if the targeted groups cannot be changed by themselves. */
export function checkTargets({ partial, plan, deployed, nodeFiles }: LoadedStack, change: Change): void {
  if (!partial) return;
  const bundles = renderConfigTextByServer(plan, nodeFiles.samples);
  failOnProblems(checkPartialUpdate(partial, plan, change, deployed, { bundles, scripts: nodeFiles }));
}

/** The summary of a run with targets, which leaves out the changes that stay pending. */
export function describePartialUpdate(
  { partial, plan, deployed, releases }: LoadedStack,
  change: Change,
  bundles: Record<string, string>,
): string {
  const { servers } = partial!;
  const groups = listTargetedGroups(plan, servers);
  if (groups.length === 0) return "--target selects no server, so their changes stay pending";
  const serverLines = summarizeDiff(change, deployed, bundles)
    .map((line) => line.replace(/^\S* +/, ""))
    .filter((line) => servers.some((id) => line.startsWith(`${id}:`)));
  return [
    `what this changes in ${formatNameList(groups)}; all other changes stay pending:`,
    ...serverLines,
    ...describeReleaseChanges(releases, deployed.releases),
  ].join("\n");
}

/** Returns the arguments of the cluster that keep the changes of the other servers pending. */
export function limitClusterArgs(
  { partial, plan, deployed, releases }: LoadedStack,
  { begun }: ClusterArgs,
  { isPortRepair }: RunOptions,
): Partial<ClusterArgs> {
  const partialOrder = partial && new PartialOrder(partial, deployed.resources);
  if (!partial || isPortRepair) return { partialOrder, staysUnfinished: isPortRepair };
  const groups = listTargetedGroups(plan, partial.servers);
  const others = mapValues(deployed.releases, (release, group) => (groups.includes(group) ? undefined : release));
  const { record, completes } = limitRolloutRecord(begun, partial, plan, deployed);
  const recordedReleases = { ...others, ...toRecordedReleases(releases) };
  return { partialOrder, begun: record, staysUnfinished: !completes, recordedReleases };
}
