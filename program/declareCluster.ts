import * as pulumi from "@pulumi/pulumi";
import { assignConfigAuthors } from "../core/diff/author.ts";
import type { Change } from "../core/diff/change.ts";
import { describeTlsChange } from "../core/tiers/database/diff/tls.ts";
import { describeDatabaseSwitches } from "../core/tiers/database/diff/groupDatabases.ts";
import { describeUserChanges } from "../core/tiers/database/diff/describeUserChanges.ts";
import { renderConfigTextByServer } from "../core/diff/files.ts";
import {
  describeCertificateChanges,
  describeLostLogins,
  describeSecretChanges,
  fingerprintSecrets,
} from "../core/diff/secretChanges.ts";
import { createRolloutRecord } from "../core/diff/rollout.ts";
import { describeRootSecretRotation } from "../core/diff/rootSecret.ts";
import { describeScriptUpgrade } from "../core/diff/scriptVersions.ts";
import { summarizeDiff } from "../core/diff/summarizeDiff.ts";
import { fingerprintSecretFiles, listUntouchedServers } from "../core/diff/untouchedServers.ts";
import { Cluster, type ClusterArgs } from "../components/cluster.ts";
import type { FrontNetwork } from "../components/openstack/frontNetwork.ts";
import { describePlan, type ClusterSummary } from "../core/plan/describe.ts";
import { listServers } from "../core/plan/plan.ts";
import { DerivedSecrets } from "../core/secrets/derive.ts";
import { CLUSTER_TYPE } from "../core/state/resources.ts";
import { describeReleaseChanges } from "../core/tiers/app/release.ts";
import { checkFlavorsExist } from "./checks/flavors.ts";
import { guardReplacements } from "./cloud/guardReplacements.ts";
import { keepRetiredFlavors } from "./cloud/retiredFlavors.ts";
import { watchSteps } from "./ending/runEnding.ts";
import { trimStackTraces } from "./ending/trimStackTraces.ts";
import { describePartialUpdate, limitClusterArgs } from "./limitToTargets.ts";
import type { LoadedStack } from "./loadStack.ts";
import type { RunOptions } from "./options.ts";
import type { ChangeReadyToDeploy } from "./prepareCloud.ts";
import { failOnProblems } from "./report.ts";
import { compactRolloutRecord, type RolloutRecord } from "../core/state/rolloutRecord.ts";
import { guardGuests } from "./guardGuests.ts";

/** The stack outputs. */
export interface ClusterOutputs extends ClusterSummary {
  /** The private key that logs in to every server. It is a secret. */
  sshPrivateKey: pulumi.Output<string>;
  /** The servers' host keys, as lines for known_hosts(5). */
  sshKnownHosts: pulumi.Output<string[]>;
}

export interface DeclaredCluster {
  outputs: ClusterOutputs;
  /** Is registered once all servers are configured. */
  done: pulumi.Resource;
}

/** The options of a top-level component. The alias keeps its resources when the program gives it another parent. */
export function placeComponent(
  type: string,
  { deployed }: LoadedStack,
  { parent }: RunOptions,
): pulumi.ComponentResourceOptions {
  const urn = deployed.componentUrns[type];
  // Inherited protection would block every push, because a push replaces its Command.
  return { ...(parent && { parent, protect: false }), ...(urn !== undefined && { aliases: [urn] }) };
}

/** Prints a summary of the change and declares the cluster's Pulumi resources. */
export function declareCluster(
  stack: LoadedStack,
  diff: ChangeReadyToDeploy,
  options: RunOptions,
  front?: FrontNetwork,
): DeclaredCluster {
  const { plan, secrets, deployed, nodeFiles, releases } = stack;
  const { change, history, runNote } = diff;
  const bundles = renderConfigTextByServer(plan, nodeFiles.samples);
  const derived = DerivedSecrets.of(secrets, plan);
  if (stack.partial) void pulumi.log.info(describePartialUpdate(stack, change, bundles));
  else printChangeSummary(stack, change, bundles, derived);

  const begun: RolloutRecord = {
    ...compactRolloutRecord(createRolloutRecord(plan, change, deployed, nodeFiles.samples), deployed),
    by: history.author,
    secrets: fingerprintSecrets(plan, secrets, derived),
    secretFiles: fingerprintSecretFiles(plan, secrets, derived),
    ...(runNote !== undefined && { note: runNote }),
  };
  if (!options.isPortRepair) begun.untouched = listUntouchedServers(plan, change, deployed, begun, nodeFiles);
  const transformations = [
    watchSteps([...listServers(plan), ...deployed.servers]),
    guardReplacements(change.irreplaceable, options.openCloudSession, async ({ kind, server }) => {
      const lost = listServers(plan).filter(({ id }) => kind === "server" && id === server);
      failOnProblems(await checkFlavorsExist(lost));
    }),
    guardGuests(change),
    keepRetiredFlavors(change, begun.number, options.openCloudSession),
  ];
  const args: ClusterArgs = {
    plan,
    front,
    secrets,
    nodeFiles,
    change,
    begun,
    publicKey: deployed.publicKey,
    signatures: assignConfigAuthors(bundles, deployed, history.author),
    releases,
    restartGuard: stack.restartGuard,
    inPart: options.isTargetedRun,
    mayDestroy: change.permissions.valid.mayDestroy,
    isProtected: options.isProtected,
  };
  const opts = { ...placeComponent(CLUSTER_TYPE, stack, options), transformations };
  using cleanup = new DisposableStack();
  cleanup.defer(trimStackTraces());
  const cluster = new Cluster("cluster", { ...args, ...limitClusterArgs(stack, args, options) }, opts);
  const { vips, urls, servers, listeners, ssh, quorumRisk } = describePlan(plan);
  const outputs = {
    vips,
    urls,
    servers,
    listeners,
    ssh,
    sshPrivateKey: cluster.clientKey,
    sshKnownHosts: cluster.knownHosts,
    ...(quorumRisk !== undefined && { quorumRisk }),
  };
  return { outputs, done: cluster.done };
}

function printChangeSummary(
  { plan, secrets, deployed, nodeFiles, releases }: LoadedStack,
  change: Change,
  bundles: Record<string, string>,
  derived: DerivedSecrets,
): void {
  const lines = [
    ...summarizeDiff(change, deployed, bundles, describeLostLogins(secrets, derived, deployed)),
    ...describeTlsChange(plan, deployed),
    ...describeUserChanges(plan, deployed),
    ...describeDatabaseSwitches(plan, deployed),
    ...describeCertificateChanges(plan, deployed),
    ...describeSecretChanges(secrets, derived, deployed),
    ...describeReleaseChanges(releases, deployed.releases),
    ...describeRootSecretRotation(plan, secrets, deployed, change),
    ...describeScriptUpgrade(nodeFiles, plan, deployed),
  ];
  if (lines.length > 0) void pulumi.log.info(`what this changes, by datacenter:\n${lines.join("\n")}`);
}
