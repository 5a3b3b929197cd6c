import { formatColumns, formatUtcMinute } from "../../core/base/format.ts";
import type { AlertSilence, AlertStatus } from "./readAlerts.ts";

/** Formats the output of `ha-cluster alerts`, which is also a section of `ha-cluster status`. */
export function formatAlerts({ firing, silences, notChecked, error }: AlertStatus): string {
  if (error !== undefined) return `Alerts: UNKNOWN. ${error}`;
  const lines = [
    firing.length === 0 ? "Alerts: none firing" : "Alerts",
    ...firing.flatMap(({ name, severity, silenced, since, summary, command }) => [
      `  ${(silenced ? "silenced" : severity.toUpperCase()).padEnd(8)}  ${name}, since ${formatUtcMinute(since)}`,
      ...[summary, command && `Run: ${command}`].filter(Boolean).map((text) => `${" ".repeat(12)}${text}`),
    ]),
  ];
  if (notChecked)
    lines.push(
      "",
      "Not checked, because the load balancers have never had a good answer there. Monitor these from outside:",
      ...notChecked.map(({ endpoint, url }) => `  ${url ? `${url} at ` : ""}${endpoint}`),
    );
  if (silences.length > 0)
    lines.push("", "Silences", ...formatColumns(silences.map(formatSilenceRow)).map((line) => `  ${line}`));
  return lines.join("\n");
}

export function shortenSilenceId(id: string): string {
  return id.slice(0, 8);
}

function formatSilenceRow({ id, matchers, until, author, comment }: AlertSilence): string[] {
  return [shortenSilenceId(id), matchers.join(" "), `until ${formatUtcMinute(until)}`, `${author}: ${comment}`];
}
