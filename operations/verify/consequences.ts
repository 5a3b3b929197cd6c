import type { Role } from "../../core/plan/servers";
import { ENGINES } from "../../core/tiers/database/engines";
import { SILENT } from "./checks/services";
import type { Copy } from "./databaseCopies";
import { DISK, type Finding, LOST_DATABASE, LOST_DATABASES, REPAIR } from "./finding";
import type { Deployed } from "../../clients/pulumi/deployed";
import type { Step } from "../../clients/pulumi/previewSteps";
import { COMMAND, INSTANCE, machineOf, roleOf, typeOf } from "../../clients/pulumi/resources";

/** What a run of Pulumi does to one server. */
export interface Consequence {
  name: string;
  role: Role;
  does: "delete" | "replace" | "make" | "resize" | "push";
}

/** Those of a preview's steps that servers feel, each server once. */
export function consequences(steps: readonly Step[], { machines }: Deployed): Consequence[] {
  const felt = new Map<string, Consequence>();
  for (const { op, urn, diffReasons = [] } of steps) {
    const role = roleOf(urn);
    const resized = op === "update" && typeOf(urn) === INSTANCE && diffReasons.includes("flavorName");
    const does = resized ? "resize" : effect(op, typeOf(urn));
    if (role === undefined || does === undefined) continue;
    const id = machineOf({ urn, type: typeOf(urn) });
    const name = machines.find((machine) => machine.id === id)?.name ?? id;
    const before = felt.get(id)?.does;
    felt.set(id, { name, role, does: before === undefined ? does : stronger(before, does) });
  }
  return [...felt.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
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

/** In words, before it is done: what is stopped, deleted or made anew, and every database that is touched. */
export function announced(consequences: readonly Consequence[], findings: readonly Finding[]): string[] {
  return consequences.flatMap(({ name, role, does }) => {
    switch (does) {
      case "delete":
        return [`${name} is deleted, with everything on its disk`];
      case "replace":
        return [`${name} is deleted, with everything on its disk, and made anew`];
      case "make":
        return [`${name} is made anew: it is gone`];
      case "resize":
        return [`${name} is stopped, and gets another flavor`];
      case "push":
        return role === "database" ? [`${name} is pushed to: ${pushed(name, findings)}`] : [];
      default:
        return does satisfies never;
    }
  });
}

/** What a push does to a database. */
function pushed(name: string, findings: readonly Finding[]): string {
  const own = findings.filter(({ where }) => where === name);
  if (own.some(({ check, found }) => check === "databases" && found.endsWith(SILENT))) return "it is started";
  const files = own.filter(({ check }) => check === "files").map(({ what }) => what);
  if (files.includes(DISK)) return "it copies all data from another";
  const restarts = Object.values(ENGINES).some(({ restartsFor }) => files.some(restartsFor));
  return restarts ? "it is restarted" : "it goes on, if it is synced";
}

/** Why this must not be done, or not without being asked for; undefined where it may. */
export function objection(
  consequences: readonly Consequence[],
  copies: readonly Copy[],
  why: string | undefined,
  { replaceServers }: { replaceServers: boolean },
): string | undefined {
  const resized = consequences.filter(({ does }) => does === "resize");
  if (resized.length > 0)
    return refused(
      `${names(resized)} would be stopped, and lose the flavor that somebody gave it`,
      "Write that flavor into the stack file, then pulumi up --refresh; or have it back by pulumi refresh, then pulumi up",
    );
  const databases = consequences.filter(({ role }) => role === "database");
  const ends = (each: Consequence): boolean => each.does === "delete" || each.does === "replace";
  const lost = databases.filter(ends);
  if (lost.length > 0) return refused(`${names(lost)} would be deleted, with its data`, LOST_DATABASE);
  if (why !== undefined && databases.length > 0) {
    return refused(`${why}, and ${names(databases)} would be pushed to`, LOST_DATABASES);
  }
  const alone = databases.find(
    ({ name, does }) => does === "make" && !copies.some((copy) => copy.synced && copy.name !== name),
  );
  if (alone) return refused(`${alone.name} would be made anew, and no other database is synced`, LOST_DATABASES);
  const servers = consequences.filter((each) => each.role !== "database" && ends(each));
  if (servers.length === 0 || replaceServers) return undefined;
  return refused(`${names(servers)} would be deleted`, `if that is meant: ${REPAIR} --replace-servers`);
}

function refused(what: string, way: string): string {
  return `nothing repaired, nothing touched: ${what}. ${way}`;
}

function names(all: readonly Consequence[]): string {
  return all.map(({ name }) => name).join(", ");
}
