import { join } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import type { RestartGuard } from "../components/appServer.ts";
import { errorMessage } from "../core/base/format.ts";
import { checkSshExposure, isNewCluster } from "../core/diff/checks/access.ts";
import type { Deployed } from "../core/state/deployed.ts";
import { addressesInUse } from "../core/diff/addressesInUse.ts";
import { interruptedRunMessage } from "../core/diff/checkDiff.ts";
import { assignDbMigrationServers } from "../core/tiers/app/diff/releases.ts";
import type { PartialUpdate } from "../core/diff/partialUpdate.ts";
import { withSecretVersions } from "../core/diff/rootSecret.ts";
import { deployedLayout } from "../core/diff/deployedLayout.ts";
import { checkNewGroupDatabases } from "../core/tiers/database/diff/groupDatabases.ts";
import { keepDatabaseShares } from "../core/tiers/database/diff/keepDatabaseShares.ts";
import { checkApplicationDataProtection } from "../core/config/dataProtection.ts";
import { getStackFilePath, readOtherStackFiles, checkAmbiguousValues } from "../core/config/stackFiles.ts";
import { readProjectFile, readStackFile } from "../core/config/readStackFile.ts";
import { omitInapplicableDefaults } from "../core/config/omitInapplicableDefaults.ts";
import { findUnencryptedSecrets } from "../core/config/unencryptedSecrets.ts";
import { checkUnencryptedSecrets, getProjectRoot, readPulumiConfig } from "./projectFiles.ts";
import type { DeployedFrontNetwork, Secrets, Spec } from "../core/config/spec.ts";
import { type NodeFiles, readNodeFiles } from "../core/push/readNodeFiles.ts";
import { readReleases } from "../clients/releases/readReleases.ts";
import { readState } from "../clients/pulumi/stack.ts";
import { checkTenantConflicts } from "../core/plan/checks/tenants.ts";
import { validateAndPlan } from "../core/plan/load.ts";
import type { Plan } from "../core/plan/plan.ts";
import { planTenants } from "../core/plan/tenants.ts";
import { type Releases, addReleasePathsToPlan } from "../core/tiers/app/release.ts";
import type { RunOptions } from "./options.ts";
import { failOnProblems, failUnlessPreview, logWarnings } from "./report.ts";

/** A valid configuration, its plan, and the deployed state that the plan will be compared with. */
export interface LoadedStack {
  name: string;
  spec: Spec;
  secrets: Secrets;
  plan: Plan;
  deployed: Deployed;
  /** The scripts and sample applications that are installed on servers. */
  nodeFiles: NodeFiles;
  /** The application release of each server group. */
  releases: Releases;
  /** Plans the cluster again, with addresses that Neutron has allocated during this run. */
  replan: (allocated: DeployedFrontNetwork) => Plan;
  /** Set by protectAppGroups.ts. */
  restartGuard?: RestartGuard;
  /** Set by limitToTargets.ts. */
  partial?: PartialUpdate;
}

/**
 * Reads the deployed state, validates the configuration and plans the cluster. Sends no request to the cloud.
 *
 * @param givenConfig the `ha-cluster:*` keys without their namespace, secrets in plain text. By default they are read
 * from the stack file, which is then also checked for unencrypted secrets and compared with the project's other stack
 * files.
 */
export async function loadStack(options: RunOptions, givenConfig?: Record<string, unknown>): Promise<LoadedStack> {
  const name = pulumi.getStack();
  const folder = getProjectRoot();
  const usesStackFile = givenConfig === undefined;
  const project = readProjectFile(folder);
  const config = givenConfig ?? omitInapplicableDefaults(readPulumiConfig(), project);
  const nodeFiles = readServerScripts();
  const deployed = await readDeployedState(name);

  const loaded = validateAndPlan(config, name, new Date(), deployedLayout(deployed), folder);
  failOnProblems([
    ...(usesStackFile ? checkAmbiguousValues(folder, name, config) : []),
    ...loaded.problems,
    ...(usesStackFile ? checkUnencryptedSecrets(config) : []),
  ]);
  if (!loaded.plan) throw new Error("Internal error: a valid configuration has no plan.");
  const { spec, secrets } = loaded;

  const { releases, ...releaseCheck } = await readReleases(spec, loaded.plan, folder, deployed, secrets);
  const completePlan = (base: Plan): Plan =>
    assignDbMigrationServers(
      addReleasePathsToPlan(withSecretVersions(keepDatabaseShares(base, deployed), secrets, deployed), releases),
      deployed,
    );
  const plan = completePlan(loaded.plan);
  const replan = (allocated: DeployedFrontNetwork): Plan => {
    const layout = deployedLayout({ ...deployed, routed: { ...deployed.routed, ...allocated } });
    const result = validateAndPlan(config, name, new Date(), layout, folder);
    failOnProblems(result.problems);
    return completePlan(result.plan!);
  };

  const otherStacks = planTenants(usesStackFile ? readOtherStackFiles(folder, name) : []);
  const thisStack = {
    file: getStackFilePath(name, project),
    cloud: options.provider["cloud"] as string | undefined,
    spec,
    plan,
  };
  const conflicts = checkTenantConflicts(thisStack, otherStacks.tenants, addressesInUse(deployed));
  const stored = usesStackFile ? readStackFile(join(folder, thisStack.file), project).raw : {};
  const exposures = [...checkSshExposure(config, plan), ...findUnencryptedSecrets(stored, config)];
  failOnProblems([...conflicts.problems, ...releaseCheck.problems, ...(isNewCluster(deployed) ? exposures : [])]);
  if (!options.isRecoveryRun) failOnProblems(checkNewGroupDatabases(spec, deployed));
  if (!isRepair(options)) failUnlessPreview(checkApplicationDataProtection(config, spec), options);
  logWarnings([
    ...(usesStackFile ? project.problems : []),
    ...loaded.warnings,
    ...releaseCheck.warnings,
    ...exposures,
    ...otherStacks.warnings,
    ...conflicts.warnings,
  ]);

  return { name, spec, secrets, plan, deployed, nodeFiles, releases, replan };
}

/** Whether the run brings back or replaces failed servers, which an open decision must not delay. */
function isRepair({ isRecoveryRun, isLockHeld, serversToReplace, replaceTargets, lostServers }: RunOptions): boolean {
  return isRecoveryRun || isLockHeld || [...serversToReplace, ...replaceTargets, ...lostServers].length > 0;
}

function readServerScripts(): NodeFiles {
  try {
    return readNodeFiles();
  } catch (error) {
    // Pulumi prints a RunError without a stack trace.
    throw new pulumi.RunError((error as Error).message);
  }
}

export async function readDeployedState(stack: string): Promise<Deployed> {
  const deployed = await readState(`${pulumi.getOrganization()}/${pulumi.getProject()}/${stack}`).catch(
    (error: unknown) => {
      const cause = errorMessage(error).replace(/\.$/, "");
      throw new pulumi.RunError(
        `Cannot read the Pulumi state of stack "${stack}": ${cause}. Nothing was changed. Check that \`pulumi stack export --stack ${stack}\` works.`,
      );
    },
  );
  if (deployed.pendingCreates.length > 0)
    throw new pulumi.RunError(interruptedRunMessage(deployed.pendingCreates, stack));
  return deployed;
}
