import { RUN_ENV_VARIABLES } from "../../core/base/switches.ts";
import type { ExecOptions } from "../../clients/process/exec.ts";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { SYSTEMD_ACTIVE_STATE } from "./checks/daemons.ts";
import { describePlannedServerActions, listPlannedServerActions, checkRepairSafety } from "./consequences.ts";
import { listDatabaseReplicaStates, describeDataLossRisk } from "./databaseCopies.ts";
import {
  type Finding,
  LAST_RUN_FINDING_SUBJECT,
  DATABASE_OUTAGE_HINT,
  PULUMI_STATE_FINDING_SUBJECT,
} from "./finding.ts";
import { openCloudSessionForStack } from "../../clients/openstack/session.ts";
import { type DeployedCluster, type DeployedMachine, openSshToDeployedServers } from "../../clients/pulumi/deployed.ts";
import { previewUp } from "../../clients/pulumi/previewSteps.ts";
import { Neutron } from "../../clients/openstack/neutron.ts";
import { INSTANCE_TYPE, PORT_TYPE } from "../../core/state/resources.ts";
import { reattachPortsOfServers } from "./reattach.ts";
import type { VerifyResult } from "./verify.ts";
import { ROLES } from "../../core/plan/servers.ts";

/** The actions that one pass of `ha-cluster verify --repair` takes. */
export interface RepairPlan {
  /** IDs of the security group rules to delete. */
  rules: string[];
  /** The load balancers to take out of maintenance mode. */
  inMaintenance: string[];
  /** Arguments for `pulumi up`. Undefined if no Pulumi run is needed. */
  up?: string[];
  /** The servers whose Neutron ports must be reattached. Load balancers come first: they are the SSH jump hosts. */
  attach: string[];
}

/**
 * Plans one `pulumi up` that repairs both cloud resources and servers. Replacing a Command resource reruns its
 * deployment step in the program's usual order: load balancers one at a time after handing over their VIPs, and servers
 * that are not serving first. It has no other effect, because these Commands have no `delete` script.
 *
 * If a server lacks a Neutron port, all redeployments wait for the next repair pass. They would fail on that server and
 * on those that use it as a jump host.
 */
export function planRepairs(findings: readonly Finding[], { machines }: DeployedCluster): RepairPlan {
  const rules: string[] = [];
  const inMaintenance: string[] = [];
  const replaced = new Set<string>();
  let refresh = false;
  const detached = new Set<string>();
  const needsNewPort = new Set<string>();
  for (const { repair, where } of findings) {
    if (repair?.kind === "delete-rule") rules.push(repair.id);
    if (repair?.kind === "unmark") inMaintenance.push(where);
    if (repair?.kind === "refresh" || (repair?.kind === "attach" && repair.needsNewPort)) refresh = true;
    if (repair?.kind === "attach") detached.add(where);
    if (repair?.kind === "attach" && repair.needsNewPort) needsNewPort.add(where);
    if (repair?.kind !== "push" && repair?.kind !== "push-all") continue;
    const { commands = {}, copy, volume } = machines.find(({ name }) => name === where) ?? {};
    const urns = repair.kind === "push" ? [commands[repair.part]] : Object.values(commands);
    // Reinstalling the server scripts also repeats their upload, because the uploaded files may be missing too.
    if (urns.includes(commands.scripts)) urns.push(copy);
    if (repair.kind === "push-all") urns.push(volume?.command);
    for (const urn of urns) if (urn !== undefined) replaced.add(urn);
  }
  const attach = machines
    .filter(({ name }) => detached.has(name))
    .sort((a, b) => ROLES.indexOf(a.role) - ROLES.indexOf(b.role))
    .map(({ name }) => name);
  if (attach.length > 0) replaced.clear();
  if (attach.length > 0 && hasPendingChanges(findings))
    return planPortRepairs({ rules, inMaintenance, attach }, machines, needsNewPort);
  if (!refresh && replaced.size === 0) return { rules, inMaintenance, attach };
  const options = [...replaced].sort().flatMap((urn) => ["--replace", urn]);
  return { rules, inMaintenance, attach, up: [...(refresh ? ["--refresh"] : []), ...options] };
}

/**
 * Whether `pulumi up` would do more than repair, because the stack file has changed or the last run was interrupted.
 */
function hasPendingChanges(findings: readonly Finding[]): boolean {
  return findings.some(({ check, severity }) => check === "stack" && severity === "warning");
}

/**
 * Plans a `pulumi up` that only creates Neutron ports. With pending changes, a full run would deploy to all servers and
 * fail on the disconnected ones. Ports that the state lacks come first, because a refresh cannot target them.
 */
function planPortRepairs(
  { rules, inMaintenance, attach }: RepairPlan,
  machines: readonly DeployedMachine[],
  needsNewPort: ReadonlySet<string>,
): RepairPlan {
  const lost = machines.filter(({ name }) => needsNewPort.has(name));
  const untracked = lost.filter(({ ports }) => ports.some(({ urn }) => urn === undefined));
  const targeted = untracked.length > 0 ? untracked : lost;
  const deferred = lost.filter((each) => !targeted.includes(each)).map(({ name }) => name);
  const targets = targeted
    .flatMap((machine) => listPortUrns(machine).concat(machine.floatingIpUrn ?? []))
    .flatMap((urn) => ["--target", urn]);
  const up = [...(untracked.length > 0 ? [] : ["--refresh"]), ...targets];
  return {
    ...{ rules, inMaintenance, attach: attach.filter((name) => !deferred.includes(name)) },
    ...(targets.length > 0 && { up }),
  };
}

function listPortUrns({ name, server, ports }: DeployedMachine): string[] {
  const urnPrefix = server?.urn.replace(INSTANCE_TYPE, PORT_TYPE) ?? "";
  return ports.map((port) => `${urnPrefix}${port.name.slice(name.length)}`);
}

/**
 * Returns the reason to refuse a repair that would also deploy pending stack file changes. Missing Neutron ports can be
 * repaired regardless.
 */
export function describeRepairRefusal(findings: readonly Finding[]): string | undefined {
  const reason = describeStackMismatch(findings, "a repair");
  return reason === undefined ? undefined : `Repair refused: ${reason}`;
}

/** Describes a pending stack file change or Pulumi state problem that blocks a repair or server replacement. */
export function describeStackMismatch(
  findings: readonly Finding[],
  action: "a repair" | "a replacement",
): string | undefined {
  const mismatches = findings.filter(({ check, what }) => check === "stack" && what !== LAST_RUN_FINDING_SUBJECT);
  const stack = mismatches.find(({ what }) => what === PULUMI_STATE_FINDING_SUBJECT) ?? mismatches[0];
  if (!stack) return undefined;
  if (stack.severity === "warning" && findings.some(({ repair: method }) => method?.kind === "attach"))
    return undefined;
  if (stack.what === PULUMI_STATE_FINDING_SUBJECT) return `run ${stack.hint} first: ${stack.found}`;
  return stack.severity === "unknown"
    ? `cannot compare the stack file with the deployed cluster: ${stack.found}`
    : `the stack file or the program has changed since the last deployment, or that deployment did not finish (${stack.found}), and ${action} would roll out those changes too. Review them with pulumi preview --diff, then run pulumi up`;
}

/** Explains why `--repair` skips the databases, if the operator must first choose which node's data to keep. */
export function describeSkippedDatabases({ deployed, observations }: VerifyResult): string | undefined {
  const reason = describeDataLossRisk(listDatabaseReplicaStates(deployed, observations.inspections));
  return reason === undefined ? undefined : `The databases will not be repaired: ${reason}. ${DATABASE_OUTAGE_HINT}`;
}

export interface RepairOptions extends ExecOptions {
  /** Whether servers that hold no data may be deleted and recreated. */
  replaceServers: boolean;
  /** Prints which servers will be stopped, deleted or recreated, before that happens. */
  log: (text: string) => void;
}

/**
 * Runs one pass of `ha-cluster verify --repair`. It first previews `pulumi up` with the same arguments and checks that
 * the effects are safe.
 *
 * @throws before any change if the repair is unsafe, or with Pulumi's error if `up` fails. Completed repairs are kept.
 */
export async function runRepairRound(stack: Stack, verdict: VerifyResult, options: RepairOptions): Promise<void> {
  const { findings, deployed, observations } = verdict;
  const { rules, inMaintenance, up, attach } = planRepairs(findings, deployed);
  if (up !== undefined) {
    const copies = listDatabaseReplicaStates(deployed, observations.inspections);
    const effects = listPlannedServerActions(await previewUp(stack, up, stack.env), deployed);
    for (const line of describePlannedServerActions(effects, findings)) options.log(`repair: ${line}`);
    const reason = checkRepairSafety(effects, copies, describeDataLossRisk(copies), options);
    if (reason !== undefined) throw new Error(reason);
  }
  for (const name of attach) options.log(`repair: ${describePortRepair(name, findings)}`);
  if (rules.length > 0) {
    const neutron = new Neutron(await openCloudSessionForStack(stack, deployed));
    for (const id of rules) await neutron.deleteSecurityGroupRule(id);
  }
  if (inMaintenance.length > 0) {
    await using fleet = openSshToDeployedServers(deployed);
    for (const name of inMaintenance) await fleet.runOrThrow(name, "rm -f /run/ha-cluster/maintenance");
  }
  if (up !== undefined)
    await stack.up(up, { ...options, env: { ...stack.env, ...buildRepairEnvironment(findings, { up, attach }) } });
  if (attach.length > 0) await reattachPortsOfServers(stack, attach);
}

/**
 * Whether the finding means that its server is not serving. A server that runs with outdated files still serves, and
 * restarts in the normal order.
 */
function isOutage({ check, expected, repair: method }: Finding): boolean {
  if (method === undefined) return false;
  return method.kind === "push-all" || check === "databases" || check === "stores" || expected === SYSTEMD_ACTIVE_STATE;
}

/** Returns the environment variables that flag a `--target` run and list rebuilt and unhealthy servers for Pulumi. */
export function buildRepairEnvironment(
  findings: readonly Finding[],
  { up = [], attach }: Pick<RepairPlan, "up" | "attach">,
): Record<string, string> {
  const rebuilt = findings.filter(({ repair: method }) => method?.kind === "push-all");
  const outages = findings.filter(isOutage);
  const names = (subset: readonly Finding[]): string => [...new Set(subset.map(({ where }) => where))].join(",");
  return {
    ...(up.includes("--target") && { [RUN_ENV_VARIABLES.targetedRun]: "1" }),
    ...(attach.length === 0 && rebuilt.length > 0 && { [RUN_ENV_VARIABLES.rebuiltServers]: names(rebuilt) }),
    ...(outages.length > 0 && { [RUN_ENV_VARIABLES.unhealthyServers]: names(outages) }),
  };
}

/** Describes the planned reattachment of a server's Neutron ports. */
function describePortRepair(name: string, findings: readonly Finding[]): string {
  const portFindings = findings.filter(({ where, repair: method }) => where === name && method?.kind === "attach");
  const needsNewPort = portFindings.some(({ repair: method }) => method?.kind === "attach" && method.needsNewPort);
  const ports = portFindings.map(({ what }) => what).join(", ");
  return `${name} will be stopped to attach ${ports}${needsNewPort ? " (recreated with the same addresses)" : ""} and then started again; its disk is kept`;
}
