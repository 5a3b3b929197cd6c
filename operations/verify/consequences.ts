import type { Role } from "../../core/plan/servers";
import { ENGINES } from "../../core/tiers/database/engines";
import { SILENT } from "./checks/services";
import type { Copy } from "./databaseCopies";
import { DISK, type Finding, LOST_DATABASE, LOST_DATABASES, REPAIR } from "./finding";
import type { Deployed } from "../../clients/pulumi/deployed";
import type { Step } from "../../clients/pulumi/previewSteps";
import { COMMAND, INSTANCE, machineOf, roleOf, typeOf } from "../../clients/pulumi/resources";

/** The effect of a Pulumi run on one server. */
export interface Consequence {
  name: string;
  role: Role;
  does: "delete" | "replace" | "make" | "resize" | "push";
}

/** Reduces the steps of a preview to one effect per affected server, sorted by server name. */
export function consequences(steps: readonly Step[], { machines }: Deployed): Consequence[] {
  const byServer = new Map<string, Consequence>();
  for (const { op, urn, diffReasons = [] } of steps) {
    const role = roleOf(urn);
    const resized = op === "update" && typeOf(urn) === INSTANCE && diffReasons.includes("flavorName");
    const does = resized ? "resize" : effect(op, typeOf(urn));
    if (role === undefined || does === undefined) continue;
    const id = machineOf({ urn, type: typeOf(urn) });
    const name = machines.find((machine) => machine.id === id)?.name ?? id;
    const previous = byServer.get(id)?.does;
    byServer.set(id, { name, role, does: previous === undefined ? does : stronger(previous, does) });
  }
  return [...byServer.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function effect(op: string, type: string): Consequence["does"] | undefined {
  if (type === COMMAND) return op === "delete" ? undefined : "push";
  if (type !== INSTANCE) return undefined;
  if (op === "create") return "make";
  if (op === "delete") return "delete";
  return op === "replace" || op === "create-replacement" || op === "delete-replaced" ? "replace" : undefined;
}

function stronger(a: Consequence["does"], b: Consequence["does"]): Consequence["does"] {
  const both = new Set([a, b]);
  if (both.has("replace") || (both.has("delete") && both.has("make"))) return "replace";
  return (["delete", "make", "resize", "push"] as const).find((does) => both.has(does))!;
}

/**
 * Describes the planned effects: which servers are stopped, deleted or recreated, and which databases are redeployed.
 */
export function announced(consequences: readonly Consequence[], findings: readonly Finding[]): string[] {
  return consequences.flatMap(({ name, role, does }) => {
    switch (does) {
      case "delete":
        return [`${name} will be deleted, with everything on its disk`];
      case "replace":
        return [`${name} will be deleted, with everything on its disk, and recreated`];
      case "make":
        return [`${name} is missing and will be created`];
      case "resize":
        return [`${name} will be stopped and resized to another flavor`];
      case "push":
        return role === "database" ? [`${name} will be redeployed: ${pushed(name, findings)}`] : [];
      default:
        return does satisfies never;
    }
  });
}

/** Describes how redeploying affects the database on this server. */
function pushed(name: string, findings: readonly Finding[]): string {
  const serverFindings = findings.filter(({ where }) => where === name);
  if (serverFindings.some(({ check, found }) => check === "databases" && found.endsWith(SILENT)))
    return "the database will be started";
  const files = serverFindings.filter(({ check }) => check === "files").map(({ what }) => what);
  if (files.includes(DISK)) return "the database will copy all data from another node";
  const restarts = Object.values(ENGINES).some(({ restartsFor }) => files.some(restartsFor));
  return restarts ? "the database will be restarted" : "the database keeps running if it is synced";
}

/**
 * Returns the reason to refuse the planned repair, or undefined if it is safe.
 *
 * @param dataRisk why the authoritative copy of the data is unclear, if it is
 */
export function objection(
  consequences: readonly Consequence[],
  copies: readonly Copy[],
  dataRisk: string | undefined,
  { replaceServers }: { replaceServers: boolean },
): string | undefined {
  const resized = consequences.filter(({ does }) => does === "resize");
  if (resized.length > 0)
    return refused(
      `${names(resized)} would be stopped and resized, because the flavor was changed outside Pulumi`,
      "To keep the new flavor, put it into the stack file and run `pulumi up --refresh`. To revert it, run `pulumi refresh`, then `pulumi up`",
    );
  const databases = consequences.filter(({ role }) => role === "database");
  const deletesServer = (each: Consequence): boolean => each.does === "delete" || each.does === "replace";
  const deleted = databases.filter(deletesServer);
  if (deleted.length > 0) return refused(`${names(deleted)} would be deleted, with its data`, LOST_DATABASE);
  if (dataRisk !== undefined && databases.length > 0) {
    return refused(`${dataRisk}, and ${names(databases)} would be redeployed`, LOST_DATABASES);
  }
  const withoutDonor = databases.find(
    ({ name, does }) => does === "make" && !copies.some((copy) => copy.synced && copy.name !== name),
  );
  if (withoutDonor)
    return refused(`${withoutDonor.name} would be recreated while no other database is synced`, LOST_DATABASES);
  const servers = consequences.filter((each) => each.role !== "database" && deletesServer(each));
  if (servers.length === 0 || replaceServers) return undefined;
  return refused(`${names(servers)} would be deleted`, `To allow that, run: ${REPAIR} --replace-servers`);
}

function refused(reason: string, hint: string): string {
  return `Repair refused, and nothing was changed: ${reason}. ${hint}`;
}

function names(effects: readonly Consequence[]): string {
  return effects.map(({ name }) => name).join(", ");
}
