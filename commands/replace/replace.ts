import { errorMessage } from "../../core/base/format.ts";
import { RUN_ENV_VARIABLES } from "../../core/base/switches.ts";
import { readDeploymentAuthor } from "../../clients/git.ts";
import type { ExecOptions } from "../../clients/process/exec.ts";
import { readProjectFile } from "../../core/config/readStackFile.ts";
import { getStackFilePath } from "../../core/config/stackFiles.ts";
import { findProjectFolder } from "../../clients/project.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { parseStackLocks } from "../recover/lock.ts";
import { listDrainedServers } from "../verify/checks/drained.ts";
import { DRBD_FINDING_SUBJECT } from "../verify/checks/storage.ts";
import { describePlannedServerActions, listPlannedServerActions } from "../verify/consequences.ts";
import {
  type DatabaseReplicaState,
  listDatabaseReplicaStates,
  describeDataLossRisk,
} from "../verify/databaseCopies.ts";
import { DATABASE_OUTAGE_HINT, AVAILABILITY_CHECKS } from "../verify/finding.ts";
import { type DeployedCluster, type DeployedMachine, openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { previewUp } from "../../clients/pulumi/previewSteps.ts";
import { describeStackMismatch } from "../verify/repair.ts";
import { getVerifyExitCode } from "../verify/report.ts";
import { checkStorageReplacement, summarizeStorageCluster } from "../verify/storageCluster.ts";
import type { ClusterObservations, VerifyResult } from "../verify/verify.ts";
import { datacenterOf } from "../../core/diff/checks/departures.ts";
import { isWriterBackend, getStoreNameOfServer } from "../../core/tiers/store/stores.ts";
import { type RunAuthor, isOwnedMachine } from "../../core/state/inventory.ts";

/** The SSH time limit for decommissioning a server. Slightly exceeds the 300 s limit of the script on the server. */
const DECOMMISSION_TIMEOUT_SECONDS = 310;

/**
 * Finds the server to replace by host name or ID.
 *
 * @throws if it is unknown, is missing from the state, or is an existing host that ha-cluster did not create
 */
export function findReplacementTarget(name: string, { machines }: DeployedCluster): DeployedMachine {
  const found = machines.find((each) => each.name === name || each.id === name);
  if (!found)
    throw new Error(`Unknown server ${name}. The servers are: ${machines.map((each) => each.name).join(", ")}`);
  if (!isOwnedMachine(found) || !found.server)
    throw new Error(
      isOwnedMachine(found)
        ? `${found.name} is not in the Pulumi state. Run pulumi up to create it`
        : `${found.name} is an existing host, which ha-cluster cannot recreate. Reinstall it yourself, then put its new host key into the stack file`,
    );
  return found;
}

/** Returns the reason why the server cannot be replaced safely now, or undefined if it can. Has no side effects. */
export function checkReplacementSafety(
  target: DeployedMachine,
  verdict: VerifyResult,
  { skipDecommission = false, newVolume = false }: { skipDecommission?: boolean; newVolume?: boolean } = {},
): string | undefined {
  const { deployed, observations, findings } = verdict;
  if (newVolume && !target.volume)
    return `${target.name} has no Cinder data volume. Run the command without --new-volume`;
  const [lock] = observations.drift instanceof Error ? parseStackLocks(observations.drift.message) : [];
  if (lock)
    return `the stack has been locked by ${lock.user} on ${lock.host} since ${lock.since}. Wait for that run to finish. If it is no longer running, run: ha-cluster recover run`;
  // Allow pending changes from an interrupted `pulumi up`, which replacing the server completes. Otherwise a server
  // that died during that run could never be replaced.
  const stackMismatch = describeStackMismatch(
    wasLastRunInterrupted(deployed)
      ? findings.filter(({ check, severity }) => check !== "stack" || severity !== "warning")
      : findings,
    "a replacement",
  );
  const port = findings.find(({ where, repair: method }) => where === target.name && method?.kind === "attach");
  if (port !== undefined && !skipDecommission)
    return `${port.what} of ${target.name} is ${port.found}. To restore the port without replacing the server, run: ha-cluster verify --repair. If that fails because the hypervisor is down, use --skip-decommission`;
  if (stackMismatch !== undefined) return stackMismatch;
  if (target.role === "host") {
    const guests = deployed.machines.filter(({ runsOn }) => runsOn === target.id);
    const names = guests.map(({ name }) => name);
    return guests
      .map((guest) => checkPeersCanTakeOver(guest, verdict, { skipDecommission, newVolume }, names))
      .find(Boolean);
  }
  const jump = target.role === "load-balancer" ? undefined : findJumpHost(target, deployed);
  const host = deployed.machines.find(({ id }) => id === target.runsOn);
  for (const [needed, what] of [
    [host, "host"],
    [jump, "jump host"],
  ] as const)
    if (needed && !observations.inspections.some(({ machine }) => machine.name === needed.name))
      return `${needed.name}, the ${what} for ${target.name}, is unreachable. Repair or replace it first`;
  return checkPeersCanTakeOver(target, verdict, { skipDecommission, newVolume }, [target.name]);
}

/** @param replaced the names of all servers that are replaced together */
function checkPeersCanTakeOver(
  target: DeployedMachine,
  { deployed, observations, findings }: VerifyResult,
  { skipDecommission, newVolume }: { skipDecommission: boolean; newVolume: boolean },
  replaced: readonly string[],
): string | undefined {
  if (target.role === "storage") {
    const storage = summarizeStorageCluster(deployed.machines, observations.inspections);
    return checkStorageReplacement(target.name, storage, { skipDecommission, newVolume });
  }
  if (target.role === "database") {
    const joining = deployed.machines.filter(
      (each) => each.role === "database" && each.name !== target.name && each.server && !each.commands.config,
    );
    if (joining.length > 0 && !skipDecommission)
      return `${joining.map(({ name }) => name).join(", ")} was recreated but is not configured yet. Run pulumi up first. If that fails because ${target.name} is permanently lost, use --skip-decommission`;
    const copies = listDatabaseReplicaStates(deployed, observations.inspections);
    const [own, others] = [true, false].map((isTarget) =>
      copies.filter(({ name }) => (name === target.name) === isTarget),
    ) as [DatabaseReplicaState[], DatabaseReplicaState[]];
    const reason = describeDataLossRisk(others);
    if (reason !== undefined) return `${reason}. ${DATABASE_OUTAGE_HINT}`;
    const unsynced = others.filter(({ synced }) => !synced).map(({ name }) => name);
    const hasHealthyWitness = observations.inspections.some(
      ({ machine, facts }) => machine.role === "witness" && facts.storeProblems.length === 0,
    );
    if (
      others.length === 1 &&
      !hasHealthyWitness &&
      !skipDecommission &&
      own.some((each) => !each.isInspected) &&
      hasUnaccountedDatabaseMembers(others)
    )
      return `${target.name} is running but unreachable over SSH, so it cannot leave the cluster cleanly, and ${others[0]!.name} would lose quorum. Restore SSH access first. With --skip-decommission, writes stop until you choose which node's data to keep (see docs/recover-a-database.md)`;
    // Allow replacing one of two failed database nodes, unless the target may still count towards the quorum.
    if (
      unsynced.length > 0 &&
      !skipDecommission &&
      own.some((each) => !each.isInspected) &&
      hasUnaccountedDatabaseMembers(others)
    )
      return `${target.name} is unreachable, and the synced databases count one more member, without which they may lose quorum. Check whether that member is ${unsynced.join(" or ")}, and repair it first. If ${target.name} is permanently down, use --skip-decommission`;
    return unsynced.length === 0 || !own.some(({ synced }) => synced)
      ? undefined
      : `${unsynced.join(", ")} ${unsynced.length === 1 ? "is" : "are"} not synced. Fix that first, then replace ${target.name}`;
  }
  if (target.role === "witness") {
    const unsynced = listDatabaseReplicaStates(deployed, observations.inspections).find(({ synced }) => !synced);
    if (unsynced === undefined || skipDecommission) return undefined;
    return `${unsynced.name} is not synced, and a single database has no quorum. Fix that first. If ${target.name} is not voting anyway, use --skip-decommission`;
  }
  // A server that receives no requests can always be replaced, even if its whole group is down.
  if (target.role === "app-server" && !receivesRequests(target.name, observations.inspections)) return undefined;
  const kind = getRedundancyGroupKey(target, deployed);
  const peers = deployed.machines.filter(
    (each) => !replaced.includes(each.name) && getRedundancyGroupKey(each, deployed) === kind,
  );
  const drained = listDrainedServers(observations.inspections).map(({ server }) => server);
  const describeFault = ({ name, commands }: DeployedMachine): string | undefined => {
    if (commands.config === undefined) return "was never configured";
    if (drained.includes(name)) return "is drained";
    if (!observations.inspections.some(({ machine }) => machine.name === name)) return "could not be inspected";
    const drift = findings.find(
      (each) =>
        each.where === name &&
        each.severity === "drift" &&
        (AVAILABILITY_CHECKS.includes(each.check) || each.repair?.kind === "push-all"),
    );
    if (drift) return `${drift.what}: ${drift.found}`;
    return receivesRequests(name, observations.inspections) ? undefined : "is not UP on any load balancer";
  };
  const healthy = peers.filter((each) => describeFault(each) === undefined);
  const unhealthy = peers.filter((each) => !healthy.includes(each));
  const reason = unhealthy.map((each) => `\n    ${each.name}: ${describeFault(each)!}`).join("");
  if (target.role === "store" && healthy.length > 0 && unhealthy.length > 0 && !skipDecommission)
    return `${unhealthy.map(({ name }) => name).join(", ")} is unhealthy, and a single server has no quorum. Fix that first. If ${target.name} is not serving either, use --skip-decommission${reason}`;
  if (healthy.length > 0) return undefined;
  if (target.role === "app-server" && peers.length === 0)
    return `${target.name} is the only server of its group. Add a second one first. To accept the outage of a server that takes requests, run: ha-cluster server drain --force ${target.name}`;
  if (target.role === "store")
    return `no other server of this store is healthy. Repair one first (ha-cluster verify --repair). If all but one are permanently lost, see docs/recover-a-database.md${reason}`;
  return `no other ${target.role === "load-balancer" ? "load balancer" : "server of its group"} is healthy. Repair one first (ha-cluster verify --repair)${drained.length > 0 ? ", or put a drained server back into rotation (see ha-cluster server status)" : ""}${reason}`;
}

/** Whether a synced database node reports a cluster size larger than the number of synced nodes in `copies`. */
function hasUnaccountedDatabaseMembers(copies: readonly DatabaseReplicaState[]): boolean {
  const synced = copies.filter((each) => each.synced);
  return synced.some(({ reportedClusterSize: size }) => size > synced.length);
}

/** Whether any load balancer sends requests to the server. Also true if the server is in no load-balanced backend. */
function receivesRequests(name: string, inspectedServers: ClusterObservations["inspections"]): boolean {
  const entries = inspectedServers
    .flatMap(({ facts }) => facts.backends)
    .filter(({ backend, server }) => server === name && !isWriterBackend(backend));
  return entries.length === 0 || entries.some(({ status }) => /^(UP|no check)/.test(status));
}

/**
 * Returns a key shared by interchangeable servers: the role, the store or the application group. Group and datacenter
 * names may both contain hyphens.
 */
function getRedundancyGroupKey({ id, role }: DeployedMachine, { machines }: DeployedCluster): string {
  if (role === "store") return `store ${getStoreNameOfServer({ id })}`;
  if (role !== "app-server") return role;
  const datacenters = machines
    .filter((each) => each.role === "load-balancer")
    .map((each) => each.id.slice("lb-".length));
  // Try the longest datacenter name first, because one name may end with another, as "north-east" ends with "east".
  const own = datacenters.sort((a, b) => b.length - a.length).find((name) => new RegExp(`-${name}-\\d+$`).test(id));
  return own === undefined ? id : id.slice(0, id.lastIndexOf(`-${own}-`));
}

/**
 * Returns the load balancer in the server's datacenter. If there is none, as at a witness site, returns the jump host
 * of its SSH command.
 */
function findJumpHost(
  { id, name, role }: DeployedMachine,
  { machines, sshAccess: { ssh } }: DeployedCluster,
): DeployedMachine | undefined {
  const balancers = machines.filter((each) => each.role === "load-balancer").sort((a, b) => b.id.length - a.id.length);
  const own = balancers.find((each) => {
    const datacenter = each.id.slice("lb-".length);
    return role !== "app-server" ? datacenterOf(id) === datacenter : new RegExp(`-${datacenter}-\\d+$`).test(id);
  });
  return own ?? balancers.find((each) => ssh[each.name] === `ssh ${/ -J (\S+)/.exec(ssh[name] ?? "")?.[1] ?? ""}`);
}

/**
 * Runs a Pulumi preview of recreating the server, and returns the planned changes as lines to print.
 *
 * @throws if other servers would be created, deleted or resized too
 */
export async function previewReplacement(
  stack: Stack,
  target: DeployedMachine,
  deployed: DeployedCluster,
  { newVolume = false } = {},
): Promise<string[]> {
  const effects = listPlannedServerActions(
    await previewUp(stack, buildReplaceArguments(target, newVolume), buildReplaceEnvironment(stack, target)),
    deployed,
  );
  const { last } = deployed;
  // Allow server resizes left over from an interrupted `pulumi up`, so that the operator need not revert them first.
  const allowedActions = wasLastRunInterrupted(deployed) ? ["push", "resize"] : ["push"];
  const others = effects.filter(({ name, action }) => name !== target.name && !allowedActions.includes(action));
  const guests = deployed.machines.filter(({ id, runsOn }) => runsOn !== undefined && [id, runsOn].includes(target.id));
  if (others.length > 0)
    throw new Error(
      `The replacement would also affect other servers: ${describePlannedServerActions(others, []).join("; ")}`,
    );
  const volumeEffect = newVolume
    ? "DELETED, and a new volume will copy the data from the other data node"
    : "kept, and attached to the new server";
  return [
    ...describePlannedServerActions(
      effects.filter(({ name }) => !guests.some((each) => each.name === name)),
      [],
    ),
    ...describePlannedServerActions(
      guests.map(({ name, role }) => ({ name, role, action: "replace" })),
      [],
    ),
    ...(target.volume ? [`the data volume of ${target.name} will be ${volumeEffect}`] : []),
    ...(last && wasLastRunInterrupted(deployed)
      ? [`pulumi up ${last.number} did not finish; the replacement will complete it`]
      : []),
    ...(last && wasLastRunInterrupted(deployed) && !isSameRevision(await readCurrentAuthor(stack), last.by)
      ? [
          "the stack file or the program may have changed since that run, and those changes will be deployed too; see pulumi preview --diff",
        ]
      : []),
  ];
}

function readCurrentAuthor({ options }: Stack): Promise<RunAuthor> {
  const folder = findProjectFolder();
  return readDeploymentAuthor(folder, getStackFilePath(options.name, readProjectFile(folder)));
}

/** Whether two `pulumi up` runs use the same stack file and commit, with no uncommitted changes. */
function isSameRevision(now: RunAuthor, then: RunAuthor): boolean {
  return now.file === then.file && now.commit === then.commit && now.changed !== true && then.changed !== true;
}

function wasLastRunInterrupted({ last }: DeployedCluster): boolean {
  return last?.ended === false;
}

export interface ReplaceServerOptions extends ExecOptions {
  /** Whether to delete the server without decommissioning it (`--skip-decommission`). */
  skipDecommission: boolean;
  /** Whether to replace a storage data node's volume too (`--new-volume`). */
  newVolume?: boolean;
  log: (text: string) => void;
}

/**
 * Decommissions the server if possible, then deletes, recreates and configures it in one `pulumi up`.
 *
 * @throws with the cause and the steps to recover
 */
export async function recreateServer(
  stack: Stack,
  target: DeployedMachine,
  { deployed }: VerifyResult,
  steps: ReplaceServerOptions,
): Promise<void> {
  const { log, skipDecommission, newVolume = false, ...exec } = steps;
  const wasDecommissioned =
    skipDecommission || target.isDedicatedHost ? false : await decommissionServer(target, deployed, log);
  try {
    await stack.up(buildReplaceArguments(target, newVolume), { ...exec, env: buildReplaceEnvironment(stack, target) });
  } catch (error) {
    const hint = target.isDedicatedHost
      ? `Fix the cause, then run: ha-cluster replace ${target.id}`
      : wasDecommissioned
        ? `${target.name} was decommissioned. If the old server still exists, run ha-cluster verify --repair to put it back into service. If it was deleted, run pulumi up to create it`
        : "Run ha-cluster verify to see the current state. If the server was deleted, run pulumi up to create it";
    throw new Error(`${errorMessage(error)}\n${hint}`);
  }
}

/** Judges the cluster after a replacement. A resync of the storage can take hours, and does not count as a failure. */
export function judgeReplacement({ deployed, observations, findings }: VerifyResult): {
  exitCode: number;
  notice?: string;
} {
  const { nodes } = summarizeStorageCluster(deployed.machines, observations.inspections);
  const target = nodes.find(({ drbd }) => drbd?.connection === "SyncTarget");
  if (!target) return { exitCode: getVerifyExitCode(findings) };
  return {
    exitCode: getVerifyExitCode(findings.filter(({ what }) => what !== DRBD_FINDING_SUBJECT)),
    notice: `DRBD is still copying the data to ${target.name}. You can deploy meanwhile, but the storage cannot fail over until ha-cluster status shows both data nodes as UpToDate.`,
  };
}

/**
 * Runs the decommission script on the server. Returns false if the server is unreachable or lacks the script.
 *
 * @throws if the script fails, or refuses because the remaining servers cannot keep the service up
 */
export async function decommissionServer(
  target: DeployedMachine,
  deployed: DeployedCluster,
  log: (text: string) => void,
): Promise<boolean> {
  await using fleet = openSshToDeployedServers(deployed, { ownSession: true });
  const { code } = await fleet.run(target.name, "test -x /opt/ha-cluster/farewell.sh", { seconds: 20 });
  if (code === 0) {
    log(`decommissioning ${target.name}: it hands over and stops serving`);
    const command = `timeout -k 10 300 /opt/ha-cluster/farewell.sh ${target.role}`;
    const result = await fleet.run(target.name, command, { seconds: DECOMMISSION_TIMEOUT_SECONDS });
    if (result.code === 0) return true;
    throw new Error(
      `${result.stderr.trim()}\n${target.name} is still in service. If it is too broken to be decommissioned and the other servers can take over, use --skip-decommission`,
    );
  }
  log(
    `${target.name} cannot be decommissioned (${code === 1 ? "its scripts are missing" : "unreachable over SSH"}) and will be deleted as it is`,
  );
  return false;
}

function buildReplaceArguments({ server, volume, isCloudServer }: DeployedMachine, newVolume: boolean): string[] {
  if (!isCloudServer) return [];
  return ["--replace", server!.urn, ...(newVolume ? ["--replace", volume!.urn] : [])];
}

/** Returns the environment for `pulumi up`, with the variable that permits replacing this server. */
function buildReplaceEnvironment(stack: Stack, { name }: DeployedMachine): NodeJS.ProcessEnv {
  return { ...stack.env, [RUN_ENV_VARIABLES.serversToReplace]: name };
}
