import type { Role } from "../../core/plan/servers.ts";
import { DATABASE_ENGINES } from "../../core/tiers/database/engines.ts";
import { NOT_RESPONDING_SUFFIX } from "./checks/services.ts";
import type { DatabaseReplicaState } from "./databaseCopies.ts";
import {
  EMPTY_DISK_FINDING_SUBJECT,
  type Finding,
  LOST_DATABASE_HINT,
  DATABASE_OUTAGE_HINT,
  REPAIR_COMMAND,
} from "./finding.ts";
import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import type { PreviewStep } from "../../clients/pulumi/previewSteps.ts";
import {
  REMOTE_COMMAND_TYPE,
  INSTANCE_TYPE,
  getResourceMachineId,
  getServerRoleFromUrn,
  getUrnType,
} from "../../core/state/resources.ts";

/** The action that a `pulumi up` would take on one server, such as deleting, resizing or reconfiguring it. */
export interface PlannedServerAction {
  name: string;
  role: Role;
  action: "delete" | "replace" | "make" | "resize" | "push";
}

/** Reduces the steps of a Pulumi preview to one action per affected server, sorted by server name. */
export function listPlannedServerActions(
  steps: readonly PreviewStep[],
  { machines }: DeployedCluster,
): PlannedServerAction[] {
  const byServer = new Map<string, PlannedServerAction>();
  for (const { op, urn, diffReasons = [] } of steps) {
    const role = getServerRoleFromUrn(urn);
    const resized = op === "update" && getUrnType(urn) === INSTANCE_TYPE && diffReasons.includes("flavorName");
    const action = resized ? "resize" : classifyPreviewStep(op, getUrnType(urn));
    if (role === undefined || action === undefined) continue;
    const id = getResourceMachineId({ urn, type: getUrnType(urn) });
    const name = machines.find((machine) => machine.id === id)?.name ?? id;
    const previous = byServer.get(id)?.action;
    byServer.set(id, { name, role, action: previous === undefined ? action : combineServerActions(previous, action) });
  }
  return [...byServer.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function classifyPreviewStep(op: string, type: string): PlannedServerAction["action"] | undefined {
  if (type === REMOTE_COMMAND_TYPE) return op === "delete" ? undefined : "push";
  if (type !== INSTANCE_TYPE) return undefined;
  if (op === "create") return "make";
  if (op === "delete") return "delete";
  return op === "replace" || op === "create-replacement" || op === "delete-replaced" ? "replace" : undefined;
}

function combineServerActions(
  a: PlannedServerAction["action"],
  b: PlannedServerAction["action"],
): PlannedServerAction["action"] {
  const both = new Set([a, b]);
  if (both.has("replace") || (both.has("delete") && both.has("make"))) return "replace";
  return (["delete", "make", "resize", "push"] as const).find((action) => both.has(action))!;
}

/** Describes which servers `pulumi up` will stop, delete or recreate, and which databases it will redeploy. */
export function describePlannedServerActions(
  consequences: readonly PlannedServerAction[],
  findings: readonly Finding[],
): string[] {
  return consequences.flatMap(({ name, role, action }) => {
    switch (action) {
      case "delete":
        return [`${name} will be deleted, with everything on its disk`];
      case "replace":
        if (role === "storage") return [`${name} will be deleted, with its system disk, and recreated`];
        return [`${name} will be deleted, with everything on its disk, and recreated`];
      case "make":
        return [`${name} is missing and will be created`];
      case "resize":
        return [`${name} will be stopped and resized to another flavor`];
      case "push":
        return role === "database" ? [`${name} will be redeployed: ${describeDatabaseRedeploy(name, findings)}`] : [];
      default:
        return action satisfies never;
    }
  });
}

/** Describes how redeploying affects the database on this server. */
function describeDatabaseRedeploy(name: string, findings: readonly Finding[]): string {
  const serverFindings = findings.filter(({ where }) => where === name);
  if (serverFindings.some(({ check, found }) => check === "databases" && found.endsWith(NOT_RESPONDING_SUFFIX)))
    return "the database will be started";
  const files = serverFindings.filter(({ check }) => check === "files").map(({ what }) => what);
  if (files.includes(EMPTY_DISK_FINDING_SUBJECT)) return "the database will copy all data from another node";
  const restarts = Object.values(DATABASE_ENGINES).some(({ needsRestartForFile }) => files.some(needsRestartForFile));
  return restarts ? "the database will be restarted" : "the database keeps running if it is synced";
}

/**
 * Returns the reason to refuse the planned repair, or undefined if it is safe.
 *
 * @param dataRisk why the authoritative copy of the data is unclear, if it is
 */
export function checkRepairSafety(
  consequences: readonly PlannedServerAction[],
  copies: readonly DatabaseReplicaState[],
  dataRisk: string | undefined,
  { replaceServers }: { replaceServers: boolean },
): string | undefined {
  const resized = consequences.filter(({ action }) => action === "resize");
  if (resized.length > 0)
    return formatRepairRefusal(
      `${joinServerNames(resized)} would be stopped and resized, because the flavor was changed outside Pulumi`,
      "To keep the new flavor, put it into the stack file and run `pulumi up --refresh`. To revert it, run `pulumi refresh`, then `pulumi up`",
    );
  const databases = consequences.filter(({ role }) => role === "database");
  const deletesServer = (each: PlannedServerAction): boolean => each.action === "delete" || each.action === "replace";
  const deleted = databases.filter(deletesServer);
  if (deleted.length > 0)
    return formatRepairRefusal(`${joinServerNames(deleted)} would be deleted, with its data`, LOST_DATABASE_HINT);
  const storage = consequences.filter((each) => each.role === "storage" && deletesServer(each));
  if (storage.length > 0)
    return formatRepairRefusal(
      `${joinServerNames(storage)} would be deleted, which could stop the storage`,
      `Run: ha-cluster replace ${storage[0]!.name}`,
    );
  if (dataRisk !== undefined && databases.length > 0) {
    return formatRepairRefusal(
      `${dataRisk}, and ${joinServerNames(databases)} would be redeployed`,
      DATABASE_OUTAGE_HINT,
    );
  }
  const withoutDonor = databases.find(
    ({ name, action }) => action === "make" && !copies.some((copy) => copy.synced && copy.name !== name),
  );
  if (withoutDonor)
    return formatRepairRefusal(
      `${withoutDonor.name} would be recreated while no other database is synced`,
      DATABASE_OUTAGE_HINT,
    );
  const servers = consequences.filter((each) => each.role !== "database" && deletesServer(each));
  if (servers.length === 0 || replaceServers) return undefined;
  return formatRepairRefusal(
    `${joinServerNames(servers)} would be deleted`,
    `To allow that, run: ${REPAIR_COMMAND} --replace-servers`,
  );
}

function formatRepairRefusal(reason: string, hint: string): string {
  return `Repair refused, and nothing was changed: ${reason}. ${hint}`;
}

function joinServerNames(effects: readonly PlannedServerAction[]): string {
  return effects.map(({ name }) => name).join(", ");
}
