import { formatColumns } from "../../core/base/format.ts";
import type { FleetRow } from "./collectRows.ts";
import type { MemberPatchPlan, MemberPreview } from "./changes.ts";
import type { MemberStatus, MemberVerification } from "./inspectMember.ts";

/** The columns after the stack's name, by heading. An empty cell is printed as a hyphen. */
export type FleetColumns<Outcome> = Record<string, (row: FleetRow<Outcome>) => string | number | null | undefined>;

export const STATUS_COLUMNS: FleetColumns<MemberStatus> = {
  HEALTH: formatResult,
  IPV6: ({ ipv6 }) => ipv6 && (ipv6.length > 0 ? "yes" : "no"),
  VERSION: ({ deployedVersion }) => deployedVersion,
  "OLDEST BACKUP": ({ oldestBackup: backup }) => {
    if (!backup?.takenAt) return backup && (backup.error === undefined ? "none yet" : "unknown");
    return `${((Date.now() - Date.parse(backup.takenAt)) / 3_600_000).toFixed(1)} h ago`;
  },
  "CERTIFICATE EXPIRY": ({ nextCertificateExpiry }) => nextCertificateExpiry,
  ALERTS: ({ firingAlerts }) => firingAlerts?.length,
};

export const VERIFY_COLUMNS: FleetColumns<MemberVerification> = {
  RESULT: formatResult,
  DRIFTS: ({ findings }) => findings?.filter(({ severity }) => severity === "drift").length,
  WARNINGS: ({ findings }) => findings?.filter(({ severity }) => severity === "warning").length,
  "NOT CHECKED": ({ findings }) => findings?.filter(({ severity }) => severity === "unknown").length,
};

export const PREVIEW_COLUMNS: FleetColumns<MemberPreview> = {
  RESULT: formatResult,
  RESOURCES: ({ changes = {} }) =>
    Object.entries(changes)
      .map(([operation, count]) => `${operation} ${count}`)
      .join(", "),
  "PLANNED IPV6": ({ ipv6 }) => ipv6?.join(", "),
};

export const PATCH_COLUMNS: FleetColumns<MemberPatchPlan> = {
  RESULT: formatResult,
  SERVERS: ({ servers }) => servers?.length,
  UPDATES: ({ servers }) => servers?.flatMap(({ updates }) => updates).length,
  SECURITY: ({ servers }) => servers?.flatMap(({ updates }) => updates).filter(({ security }) => security).length,
};

/** Formats the details, once for all stacks that share them, and then a table with one row per stack. */
export function formatFleetRows<Outcome>(rows: readonly FleetRow<Outcome>[], columns: FleetColumns<Outcome>): string {
  const stacksByDetails = new Map<string, string[]>();
  for (const { stack, details } of rows) {
    const text = details.join("\n").replace(/^(?=.)/gm, "  ");
    if (text !== "") stacksByDetails.getOrInsert(text, []).push(stack);
  }
  const table = formatColumns([
    ["STACK", ...Object.keys(columns)],
    ...rows.map((row) => [row.stack, ...Object.values(columns).map((format) => String(format(row) ?? "") || "-")]),
  ]);
  return [...[...stacksByDetails].map(([text, stacks]) => `${stacks.join(", ")}:\n${text}\n`), ...table].join("\n");
}

function formatResult({ result, ok }: FleetRow): string {
  return ok ? result : result.toUpperCase();
}
