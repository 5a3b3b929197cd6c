import { type CloudSession, openCloudSessionForStack } from "../../clients/openstack/session.ts";
import { interruptSignal } from "../../clients/process/interruption.ts";
import { parseDeployedCluster } from "../../clients/pulumi/deployed.ts";
import { previewUp } from "../../clients/pulumi/previewSteps.ts";
import { exportStackState, type Stack } from "../../clients/pulumi/stack.ts";
import { RUN_ENV_VARIABLES } from "../../core/base/switches.ts";
import { ADOPTED_METADATA_KEY, INCOMPLETE_RECOVERY_MARKER } from "../../core/plan/serverMetadata.ts";
import {
  type ExportedDeployment,
  getUrnName,
  INSTANCE_TYPE,
  REMOTE_COMMAND_TYPE,
  type StateResource,
} from "../../core/state/resources.ts";
import { removeEmptyAttributesFiles } from "./backend.ts";
import {
  assertStateMatchesCloud,
  createEmptyRecoveryPlan,
  describeRecoveryPlan,
  hasNeverBooted,
  listUntrackedResources,
  reconcileStateWithCloud,
  type StateRecoveryPlan,
} from "./decide.ts";
import { type CloudInventory, readInventory } from "./inventory.ts";
import { acquireRecoveryLock, checkLockHolder, describeStackLock, parseStackLocks } from "./lock.ts";
import { RESOURCE_MATCHERS } from "./match.ts";
import { readSecretVersionsFromServers } from "./secretVersions.ts";
import { addImportedResourcesToState } from "./state.ts";
import { waitForServerBuilds, waitUntilServersDeleted, waitForPendingDeletes, waitForPendingVolumes } from "./wait.ts";

/** The placeholder for an unknown value in a preview: `UnknownStringValue` in Pulumi's plugin protocol. */
const PULUMI_UNKNOWN_VALUE = "04da6b54-80e4-46f7-96ec-b56ff0331ba9";

export interface RecoverOptions {
  /** Whether to remove a Pulumi stack lock even if this machine cannot confirm that its process has exited. */
  unlock: boolean;
  /** Whether to treat an empty state as lost, and search the cloud for the cluster that the stack file describes. */
  lost: boolean;
  /** Receives progress messages. */
  log: (line: string) => void;
}

export interface RecoveryResult {
  /** Whether the operator has to resolve something before the recovery can finish. */
  needsOperator: boolean;
  /**
   * Whether the Pulumi state was outdated. If so, the servers' configuration files may also be newer than the state.
   */
  wasStateOutdated: boolean;
}

/**
 * Reconciles the Pulumi state with the cloud after an interrupted run, or after an older state was restored. Never
 * deletes a volume or a server that has booted, and changes nothing on any server. If interrupted, it can be run again.
 *
 * @throws if the stack is in use, or if the state belongs to a different cloud
 */
export async function recoverStackState(stack: Stack, options: RecoverOptions): Promise<RecoveryResult> {
  using _lock = await acquireRecoveryLock(stack);
  const { log } = options;
  let initial = await exportState(stack).catch(async (error: unknown) => {
    if (await removeEmptyAttributesFiles(stack, error, log)) return exportState(stack);
    throw error;
  });
  if (!hasCloudResources(initial.deployment)) {
    await removeStaleLock(stack, initial, options);
    // Recognize a stack of existing hosts by its remote Command resources. A non-empty Pulumi state is not enough
    // evidence, because an interrupted recovery may already have added the OpenStack provider.
    const hasConfiguredHosts = (initial.deployment.resources ?? []).some(({ type }) => type === REMOTE_COMMAND_TYPE);
    if (hasConfiguredHosts || !options.lost || !(await createCloudProvider(stack)))
      return { needsOperator: false, wasStateOutdated: false };
    log("The Pulumi state is empty. Importing the cluster's resources from the cloud.");
    initial = await exportState(stack);
  }
  const session = await openCloudSessionForStack(stack, parseDeployedCluster(initial.deployment.resources ?? []));
  await waitForPendingVolumes(session, initial.deployment, log);
  let cloud = await waitForPendingDeletes(session, initial.deployment, log);
  assertStateMatchesCloud(initial.deployment, cloud);
  const { deployment, decision } = importCloudResourcesIntoState(initial.deployment, cloud);
  for (const line of describeRecoveryPlan(decision)) log(line);
  // If several cloud objects match a resource, stop now: `pulumi stack import` would discard the pending operations.
  if (decision.ambiguous.length > 0) return { needsOperator: true, wasStateOutdated: false };
  await importState(stack, { ...initial, deployment }, options);
  await refreshImportedResources(stack, session, log, decision.missing);

  let wasStateOutdated = decision.adopted.some(({ obsoleteId }) => obsoleteId !== undefined);
  for (let round = 0; round < MAX_RESOURCE_IMPORT_ROUNDS; round++) {
    const plannedCreates = await previewResourcesToCreate(stack);
    if (plannedCreates instanceof Error) {
      log(
        `Cannot preview the next deployment, so only resources already in the state were compared with the cloud: ${plannedCreates.message}`,
      );
      return { needsOperator: true, wasStateOutdated };
    }
    cloud = await readInventory(session);
    const latest = await exportState(stack);
    const nextDecision = reconcileStateWithCloud(latest.deployment, cloud, plannedCreates);
    for (const line of describeRecoveryPlan(nextDecision)) log(line);
    if (nextDecision.ambiguous.length > 0) return { needsOperator: true, wasStateOutdated };
    if (nextDecision.adopted.length === 0) break;
    wasStateOutdated = true;
    await importState(
      stack,
      { ...latest, deployment: addImportedResourcesToState(latest.deployment, nextDecision.adopted, plannedCreates) },
      options,
    );
    await refreshImportedResources(stack, session, log);
  }
  const latest = await exportState(stack);
  const { deployment: after = latest.deployment, lockedOut } = await readSecretVersionsFromServers(
    stack,
    latest.deployment,
    log,
  );
  if (lockedOut) return { needsOperator: true, wasStateOutdated };
  if (after !== latest.deployment) {
    wasStateOutdated = true;
    await importState(stack, { ...latest, deployment: after }, options);
  }
  for (const each of listUntrackedResources(after, cloud)) log(`Not in the Pulumi state, and left unchanged: ${each}`);
  return { needsOperator: false, wasStateOutdated };
}

interface ExportedState {
  /** The raw output of `pulumi stack export`. */
  text: string;
  version: number;
  deployment: ExportedDeployment;
}

async function exportState(stack: Stack): Promise<ExportedState> {
  const text = await exportStackState(stack, "--show-secrets");
  return { text, ...(JSON.parse(text) as Omit<ExportedState, "text">) };
}

/** Runs `pulumi stack import`. Even with an unchanged state, that detects a lock and clears pending operations. */
async function importState(
  stack: Stack,
  { text, version, deployment }: ExportedState,
  options: RecoverOptions,
): Promise<void> {
  const input = JSON.stringify({ version, deployment });
  const tryImport = async (): Promise<string | undefined> => {
    if ((await exportState(stack)).text !== text)
      throw new Error(
        "The Pulumi state changed during the recovery. Wait until nobody else is using the stack, then rerun this command.",
      );
    const { code, stdout, stderr } = await stack.pulumi(["stack", "import", "--stack", stack.options.name], { input });
    return code === 0 ? undefined : stdout + stderr;
  };
  const errorOutput = await tryImport();
  if (errorOutput === undefined) return;
  await removeReportedLocks(stack, errorOutput, options);
  const retryError = await tryImport();
  if (retryError !== undefined) throw new Error(retryError.trim());
}

/** Removes a stale Pulumi lock from a stack without cloud resources, keeping the state's pending operations. */
async function removeStaleLock(stack: Stack, initial: ExportedState, options: RecoverOptions): Promise<void> {
  const [root] = initial.deployment.resources ?? [];
  if (root === undefined) {
    await importState(stack, initial, options);
    return;
  }
  const edit = ["state", "unprotect", root.urn, "--yes", "--stack", stack.options.name];
  const { code, stdout, stderr } = await stack.pulumi(edit);
  if (code !== 0 && parseStackLocks(stdout + stderr).length > 0)
    await removeReportedLocks(stack, stdout + stderr, options);
}

/**
 * Removes the locks named in Pulumi's error output. Throws if the error is not about a lock, or a lock may be in use.
 */
async function removeReportedLocks(stack: Stack, errorOutput: string, options: RecoverOptions): Promise<void> {
  const locks = parseStackLocks(errorOutput);
  if (locks.length === 0) throw new Error(errorOutput.trim());
  const checked = locks.map((lock) => ({ lock, holder: checkLockHolder(lock) }));
  const lines = checked.map(({ lock, holder }) => describeStackLock(lock, holder, options.unlock));
  if (checked.some(({ holder }) => holder === "works" || (holder !== "gone" && !options.unlock)))
    throw new Error(lines.join("\n"));
  for (const line of lines) options.log(line);
  await stack.runOrThrow(["cancel", "--yes", "--stack", stack.options.name]);
}

/**
 * Runs `pulumi refresh` on the resources that this or an interrupted recovery imported and marked as incomplete.
 * Imported servers are also tagged in Nova, because they may hold data that the state has no record of. A server in
 * ERROR that never booted holds no data, and is deleted.
 *
 * @param missing resources that the cloud no longer lists. The refresh drops them if a direct lookup also fails.
 */
async function refreshImportedResources(
  stack: Stack,
  session: CloudSession,
  log: RecoverOptions["log"],
  missing: readonly string[] = [],
): Promise<void> {
  const { deployment } = await exportState(stack);
  const unrefreshed = (deployment.resources ?? []).filter(({ initErrors = [] }) =>
    initErrors.includes(INCOMPLETE_RECOVERY_MARKER),
  );
  if (unrefreshed.length + missing.length === 0) return;
  const servers = await waitForServerBuilds(
    session,
    unrefreshed.flatMap(({ type, id }) => (type === INSTANCE_TYPE && id !== undefined ? [id] : [])),
    log,
  );
  for (const server of servers) {
    interruptSignal.throwIfAborted();
    const { id, name } = server;
    if (hasNeverBooted(server)) {
      await session.call("compute", `servers/${id}`, "DELETE");
      log(`server ${name}: deleted ${id}, which was in ERROR and had never booted`);
    } else {
      const body = { metadata: { [ADOPTED_METADATA_KEY]: "yes" } };
      await session.call("compute", `servers/${id}/metadata`, "POST", { body });
    }
  }
  await waitUntilServersDeleted(session, servers.filter(hasNeverBooted), log);
  const { name, configFile } = stack.options;
  const file = configFile === undefined ? [] : ["--config-file", configFile];
  const targets = [...unrefreshed.map(({ urn }) => urn), ...missing].flatMap((urn) => ["--target", urn]);
  await stack.runOrThrow(["refresh", "--yes", "--skip-preview", "--stack", name, ...file, ...targets]);
  if (missing.length === 0) return;
  const remainingUrns = new Set(((await exportState(stack)).deployment.resources ?? []).map(({ urn }) => urn));
  const forgotten = missing.filter((urn) => !remainingUrns.has(urn)).map(getUrnName);
  if (forgotten.length > 0)
    log(
      `Removed from the state because they no longer exist in the cloud: ${forgotten.join(", ")}. Run \`pulumi up\` to recreate those that the stack file declares.`,
    );
}

/**
 * Creates the OpenStack provider, which an empty state needs before anything can be imported. Returns false if the
 * stack file declares no cloud resources.
 */
async function createCloudProvider(stack: Stack): Promise<boolean> {
  const plannedCreates = await previewResourcesToCreate(stack);
  if (plannedCreates instanceof Error) throw plannedCreates;
  const provider = plannedCreates.find(({ type }) => type in RESOURCE_MATCHERS)?.provider;
  if (provider === undefined) return false;
  const urn = provider.slice(0, provider.lastIndexOf("::"));
  await stack.up(["--target", urn], { env: { ...stack.env, [RUN_ENV_VARIABLES.recoveryRun]: "1" } });
  return true;
}

async function previewResourcesToCreate(stack: Stack): Promise<StateResource[] | Error> {
  try {
    const steps = await previewUp(stack, [], { ...stack.env, [RUN_ENV_VARIABLES.recoveryRun]: "1" });
    return steps
      .flatMap(({ op, newState }) =>
        op.startsWith("create") && newState ? [withoutSecrets(newState as StateResource)] : [],
      )
      .filter(hasKnownInputs);
  } catch (error) {
    interruptSignal.throwIfAborted();
    return error instanceof Error ? error : new Error(String(error));
  }
}

/**
 * Whether the preview resolved all inputs of a resource. The OpenStack provider cannot read a resource with unknown
 * inputs, so its dependencies are imported first.
 */
function hasKnownInputs({ type, inputs }: StateResource): boolean {
  return !(type in RESOURCE_MATCHERS) || !JSON.stringify(inputs).includes(PULUMI_UNKNOWN_VALUE);
}

/** Removes secret inputs, which a preview replaces with "[secret]". */
function withoutSecrets({ inputs = {}, ...resource }: StateResource): StateResource {
  return {
    ...resource,
    inputs: Object.fromEntries(Object.entries(inputs).filter(([, value]) => value !== "[secret]")),
  };
}

function hasCloudResources({ resources = [], pending_operations: pending = [] }: ExportedDeployment): boolean {
  return [...resources, ...pending.map(({ resource }) => resource)].some(({ type }) => type.startsWith("openstack:"));
}

/**
 * The maximum number of passes that import OpenStack resources into the Pulumi state. Each imported resource can
 * identify others, so rebuilding a lost state takes up to six passes: network, subnet, router interface, port, server,
 * volume attachment.
 */
export const MAX_RESOURCE_IMPORT_ROUNDS = 7;

/** Imports into the Pulumi state every OpenStack resource that can be identified without the stack file. */
export function importCloudResourcesIntoState(
  before: ExportedDeployment,
  cloud: CloudInventory,
): { deployment: ExportedDeployment; decision: StateRecoveryPlan } {
  let [deployment, last] = [before, createEmptyRecoveryPlan()];
  const adopted: StateRecoveryPlan["adopted"] = [];
  for (let round = 0; round < MAX_RESOURCE_IMPORT_ROUNDS; round++) {
    last = reconcileStateWithCloud(deployment, cloud);
    if (last.adopted.length === 0) break;
    adopted.push(...last.adopted);
    deployment = addImportedResourcesToState(deployment, last.adopted);
  }
  return { deployment, decision: { ...last, adopted } };
}
