import { type Change, computeClusterChange, type OperatorOverrides } from "../../../core/diff/change.ts";
import { checkDiff } from "../../../core/diff/checkDiff.ts";
import { checkPasswordRotation } from "../../../core/diff/checks/secrets.ts";
import {
  checkHostKeysRecorded,
  checkHostKeysUnchanged,
  warnUnusedHostKeys,
} from "../../../core/hosts/diff/dedicatedHosts.ts";
import type { DedicatedHostsPlan } from "../../../core/plan/plan.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { checkRunHistory, type DeploymentHistoryCheck } from "../../checks/runHistory.ts";
import { checkSshAgent } from "../../checks/sshAgent.ts";
import type { LoadedStack } from "../../loadStack.ts";
import type { RunOptions } from "../../options.ts";
import { failOnProblems, failUnlessPreview, logWarnings } from "../../report.ts";
import { checkDepartingHosts, findRunningHosts, inspectNewHosts } from "./inspectHosts.ts";
import { listDeployedHostLogins, listHostLogins } from "./listHostLogins.ts";
import { type Deployed } from "../../../core/state/deployed.ts";
import { checkGuestsFit, measureOverSsh } from "../../checks/hostCapacity.ts";
import { checkServerData, listDataOverSsh } from "../../checks/serverData.ts";

/** Does for dedicated hosts what checkChange.ts does for a cloud. A preview connects to no host. */
export async function checkDedicatedChange(
  stack: LoadedStack,
  plan: DedicatedHostsPlan,
  given: OperatorOverrides,
  options: RunOptions,
): Promise<{ change: Change; intent: OperatorOverrides; history: DeploymentHistoryCheck }> {
  const { name, secrets, deployed } = stack;
  const lostServers = deployed.servers.filter(({ release }) => release === "skipped").map(({ id }) => id);
  const intent = { ...given, lostServers };
  const change = computeClusterChange(plan, deployed, intent);
  // After the loss of a datacenter, its hosts are replaced one at a time. The others must not block that.
  const reinstalled = checkHostKeysUnchanged(plan, change);
  const isRepairing = intent.mayRepair.length > 0 || options.isTargetedRun || !deployed.rollout.isComplete;
  const toleratesReinstalled = isRepairing || options.isReadOnly;
  failOnProblems([
    ...checkDiff(plan, intent, secrets, deployed, change),
    ...(options.isTargetedRun ? [] : checkPasswordRotation(change)),
    ...checkHostKeysRecorded(plan, change),
    ...(toleratesReinstalled ? [] : reinstalled),
  ]);
  logWarnings([...reinstalled, ...warnUnusedHostKeys(plan)]);
  if (!options.isReadOnly && !options.isTargetedRun)
    await inspectHosts(plan, deployed, change, DerivedSecrets.of(secrets, plan));
  // A released host keeps its data, and a deleted guest does not.
  if (plan.hosts)
    failOnProblems(await checkServerData(change, deployed, { ...options, ...intent }, listDataOverSsh(stack, options)));

  // Only a cloud keeps a record of the last run outside the state.
  const history = await checkRunHistory(
    { ...deployed, servers: [] },
    name,
    options.overwriteRun,
    options.openCloudSession,
  );
  failUnlessPreview([...history.problems, ...(await checkSshAgent(options.sshAgentSocket))], options);
  return { change, intent, history };
}

async function inspectHosts(
  plan: DedicatedHostsPlan,
  { servers }: Deployed,
  change: Change,
  keys: DerivedSecrets,
): Promise<void> {
  const logins = listHostLogins(plan, change, keys);
  const [problems, shortages, running] = await Promise.all([
    inspectNewHosts(plan, logins),
    checkGuestsFit(plan, change, measureOverSsh(logins)),
    findRunningHosts(
      listDeployedHostLogins(servers, keys),
      change.leaving.map(({ id }) => id),
    ),
  ]);
  failOnProblems([...problems, ...shortages, ...checkDepartingHosts(change.leaving, running)]);
}
