import type { Role } from "../../core/plan/servers.ts";
import { type ServerUpdateStatus, needsPatching, type RebootPolicy } from "./facts.ts";
import type { PatchTarget } from "./order.ts";

export interface PlannedPatch extends PatchTarget {
  facts: ServerUpdateStatus;
  /** Whether this is an application server whose group has no other. */
  isOnlyServer?: boolean;
}

/** How many updates are listed per server without `--list`. The rest are only counted. */
const MAX_LISTED_UPDATES = 6;

/** Formats the plan that is shown before patching: what happens to each server, in order. */
export function formatPatchPlan(
  servers: readonly PlannedPatch[],
  active: string | undefined,
  rebootPolicy: RebootPolicy,
  listAll: boolean,
): string {
  const affected = servers.filter(({ facts }) => needsPatching(facts, rebootPolicy));
  return [
    ...servers.flatMap((server, index) =>
      formatServerPlan(server, index + 1, server.name === active, rebootPolicy, listAll),
    ),
    "",
    ...(affected.length === 0
      ? ["nothing to do"]
      : [
          `Servers are patched one at a time, in this order. The cluster must be healthy before each one, and the first failure stops the run.`,
          `Impact on clients: ${describeClientImpact(affected)}`,
        ]),
  ].join("\n");
}

/** The output of `ha-cluster patch --dry-run --json`. */
export interface PatchPlanJson {
  version: 1;
  /** The servers that need patching, in order. */
  servers: ({ name: string } & Pick<ServerUpdateStatus, "updates" | "rebootReasons">)[];
  /** The plan as `patch` prints it. */
  summary: string;
}

export function formatPatchPlanJson(
  servers: readonly PlannedPatch[],
  active: string | undefined,
  rebootPolicy: RebootPolicy,
): string {
  const plan: PatchPlanJson = {
    version: 1,
    servers: servers
      .filter(({ facts }) => needsPatching(facts, rebootPolicy))
      .map(({ name, facts: { updates, rebootReasons } }) => ({ name, updates, rebootReasons })),
    summary: formatPatchPlan(servers, active, rebootPolicy, false),
  };
  return JSON.stringify(plan, undefined, 2);
}

function formatServerPlan(
  { name, facts }: PlannedPatch,
  position: number,
  active: boolean,
  rebootPolicy: RebootPolicy,
  listAll: boolean,
): string[] {
  const { updates, heldPackages: held, partlyInstalled, daemonsNeedingRestart: stale, rebootReasons: reboot } = facts;
  const security = updates.filter((each) => each.security).length;
  const indent = (text: string): string => `       ${text}`;
  const lines = [
    ...(updates.length === 0 ? [] : [indent(formatTruncatedList(updates.map(formatPackageUpdate), listAll))]),
    ...(partlyInstalled.length === 0
      ? []
      : [indent(`partly installed by an earlier update: ${partlyInstalled.join(", ")}`)]),
    ...(stale.length === 0 ? [] : [indent(`will restart to load updated files or settings: ${stale.join(", ")}`)]),
    ...(facts.requiredRestarts ?? []).map((purpose) => indent(`will restart to ${purpose}`)),
    ...held.map(({ name: what, installed, candidate, why }) =>
      indent(`held back: ${what} ${installed}, although ${candidate} is available (${why})`),
    ),
    ...(facts.unavailableSources ?? []).map((source) =>
      indent(`warning: no updates from ${source}, because apt-get update fails for it; fix or remove that source`),
    ),
    ...reboot.map((why) => indent(`reboot ${rebootPolicy === "never" ? "required, but skipped" : "required"}: ${why}`)),
  ];
  return [
    `${String(position).padStart(3)}  ${name}${active ? " (active)" : ""}: ${summarizeServerPlan(facts, security, rebootPolicy)}`,
    ...lines,
  ];
}

function summarizeServerPlan(facts: ServerUpdateStatus, security: number, rebootPolicy: RebootPolicy): string {
  if (!needsPatching(facts, rebootPolicy)) return "nothing to do, skipped";
  const { updates, rebootReasons: reboot } = facts;
  const count =
    updates.length === 0
      ? "no updates"
      : `${updates.length} ${updates.length === 1 ? "update" : "updates"} (${security} security)`;
  const willReboot = rebootPolicy === "always" || (rebootPolicy === "needed" && reboot.length > 0);
  const rebootNote =
    rebootPolicy === "needed" && updates.length > 0 ? "reboots if the updates require it" : "no reboot";
  return `${count}; ${willReboot ? "REBOOTS" : rebootNote}`;
}

function formatPackageUpdate({ name, from, to }: ServerUpdateStatus["updates"][number]): string {
  return from === undefined ? `${name} ${to} (new)` : `${name} ${from} → ${to}`;
}

function formatTruncatedList(items: readonly string[], listAll: boolean): string {
  if (listAll || items.length <= MAX_LISTED_UPDATES) return items.join(", ");
  return `${items.slice(0, MAX_LISTED_UPDATES).join(", ")} and ${items.length - MAX_LISTED_UPDATES} more (--list)`;
}

const CLIENT_IMPACT_BY_ROLE: Record<Role, string | undefined> = {
  "load-balancer":
    "the active load balancer hands over its VIPs and drains for up to 60 s, so only longer downloads and WebSocket connections are dropped",
  database: "when the database writer stops, its sessions end and clients must reconnect",
  witness: undefined,
  store:
    "when the active server of a store stops, clients must reconnect; with two datacenters and no witness, a single-writer store is UNAVAILABLE while either server is down",
  storage: "when the storage primary stops, access to shared folders pauses until NFS runs on the other data node",
  "app-server": undefined,
  host: "all servers of a host hand over and stop with it, so clients of a writer there must reconnect",
};

function describeClientImpact(servers: readonly PlannedPatch[]): string {
  const impacts = servers.flatMap(({ name, role, isOnlyServer }) =>
    isOnlyServer
      ? `${name} is the only server of its group, so its application is DOWN while it restarts`
      : (CLIENT_IMPACT_BY_ROLE[role] ?? []),
  );
  const items = [...new Set(impacts)];
  return items.length === 0 ? "none, because the other servers keep serving" : items.join("; ");
}
