import { sortUnique } from "../../../core/base/collections.ts";
import { formatUtcMinute } from "../../../core/base/format.ts";
import type { FiringAlert } from "../../alerts/readAlerts.ts";
import { escapeMarkup, renderDocument, renderMetricCard } from "../../shared/html.ts";
import type { MetricHistory, MetricSeries } from "../readMetricHistory.ts";
import { type ClusterStatus, isBackendServerUp } from "../status.ts";
import { describeOutages } from "../outages.ts";
import { formatMetricValue, type PlotLine, renderPlot, type TimePlot } from "./renderPlot.ts";
import { listServerTiles, ROLE_ORDER, ROLE_TITLES, type ServerTile } from "./serverTiles.ts";
import { STATUS_PAGE_STYLES } from "./styles.ts";

/** A section of the text output, which the page shows as a table. */
export interface StatusSection {
  title: string;
  rows: string[][];
  notes?: string[];
}

export interface StatusPage {
  stack: string;
  now: Date;
  status: ClusterStatus;
  sections: StatusSection[];
  /** Undefined if the cluster runs no Prometheus. */
  history: MetricHistory | { error: string } | undefined;
}

export function renderStatusPage({ stack, now, status, sections, history }: StatusPage): string {
  const tiles = listServerTiles(status);
  const problems = listStatusProblems(status, tiles);
  const alerts = status.alerts?.firing ?? [];
  const datacenters = sortUnique(tiles.map(({ datacenter }) => datacenter ?? ""));
  const content = `<header>
<p class="eyebrow">Cluster status · <time>${formatUtcMinute(now)}</time></p>
<h1>${escapeMarkup(stack)} ${renderVerdict(problems, alerts)}</h1>
</header>
<section class="cards" aria-label="Summary">${renderSummaryCards(status, history)}</section>
${renderSection("Alerts", alerts.map(renderAlert).join("\n"))}
${renderSection("Problems", renderProblems(problems, stack))}
${renderSection("Datacenters", renderGrid(datacenters.map((name) => renderDatacenter(name, tiles))))}
${renderHistory(history)}
${renderSection("Details", `<div class="details">${sections.map(renderDetails).join("\n")}</div>`)}`;
  return renderDocument(`Status of ${stack}, ${formatUtcMinute(now)}`, STATUS_PAGE_STYLES, content);
}

function renderSection(title: string, content: string): string {
  return content && `<section><h2>${title}</h2>\n${content}\n</section>`;
}

function renderGrid(panels: string[]): string {
  return `<div class="panels">${panels.join("\n")}</div>`;
}

function renderVerdict(problems: readonly string[], alerts: readonly FiringAlert[]): string {
  if (problems.length > 0 || alerts.some(({ severity, silenced }) => severity === "critical" && !silenced))
    return '<span class="verdict broken">needs attention</span>';
  if (alerts.length === 0) return '<span class="verdict held">no problems found</span>';
  return `<span class="verdict warn">${alerts.every(({ silenced }) => silenced) ? "silenced alerts" : "warnings"}</span>`;
}

function renderSummaryCards(
  { servers, unreachable, vips, alerts }: ClusterStatus,
  history: StatusPage["history"],
): string {
  const firing = alerts?.firing.filter(({ silenced }) => !silenced).length;
  const cards = [
    renderMetricCard(`${servers.length - unreachable.length} of ${servers.length}`, "servers reachable"),
    renderMetricCard(
      `${vips.filter(({ holders }) => holders.length === 1).length} of ${vips.length}`,
      "VIPs with one holder",
    ),
    alerts
      ? renderMetricCard(
          alerts.error === undefined ? String(firing) : "unknown",
          firing === 1 ? "alert firing" : "alerts firing",
        )
      : renderMetricCard("off", "built-in alerts"),
  ];
  if (history && "series" in history) {
    const count = (series?: MetricSeries): number =>
      history.step * (series?.values ?? []).reduce<number>((sum, value) => sum + (value ?? 0), 0);
    const requests = Math.round(count(history.series.requests[0]));
    const errors = count(history.series.errors.find(({ labels }) => labels.code === "5xx"));
    cards.push(renderMetricCard(formatMetricValue(requests), `requests in ${describePeriod(history)}`));
    if (requests > 0)
      cards.push(renderMetricCard(`${formatMetricValue((100 * errors) / requests)}%`, "server errors (5xx)"));
  }
  return cards.join("\n");
}

function renderAlert({ name, severity, silenced, since, summary, command }: FiringAlert): string {
  return `<article class="notice ${silenced ? "muted" : severity === "critical" ? "bad" : "warn"}">
<header><h3>${escapeMarkup(name)}</h3> <span class="tag">${silenced ? "silenced" : escapeMarkup(severity)}</span> <small>since ${formatUtcMinute(since)}</small></header>
<p>${escapeMarkup(summary)}</p>${command && `<code>${escapeMarkup(command)}</code>`}</article>`;
}

function renderProblems(problems: readonly string[], stack: string): string {
  if (problems.length === 0) return "";
  const items = problems.map((problem) => `<li>${escapeMarkup(problem)}</li>`).join("");
  return `<div class="notice bad"><ul>${items}</ul><code>ha-cluster verify --stack ${escapeMarkup(stack)}</code></div>`;
}

function renderDatacenter(name: string, allTiles: readonly ServerTile[]): string {
  const tiles = allTiles.filter(({ datacenter }) => (datacenter ?? "") === name);
  return `<div class="panel"><h3>${escapeMarkup(name || "Unknown datacenter")}</h3>
<ul>${tiles.map(renderServerTile).join("\n")}</ul></div>`;
}

function renderServerTile({ name, role, store, duty, level, problems, notes }: ServerTile): string {
  const tag = duty
    ? `<span class="tag${["active", "writer", "primary"].includes(duty) ? " leader" : ""}">${duty}</span>`
    : "";
  const remarks = [...problems, ...notes].map((text) => `<em>${escapeMarkup(text)}</em>`).join("");
  return `<li class="server ${level}"><div><b>${escapeMarkup(name)}</b><small>${escapeMarkup(store ?? ROLE_TITLES[role])}</small>${remarks}</div>${tag}</li>`;
}

function describePeriod({ start, end }: MetricHistory): string {
  const minutes = Math.round((end - start) / 60);
  return minutes < 120 ? `${minutes} minutes` : `${Math.round(minutes / 60)} hours`;
}

function renderHistory(history: StatusPage["history"]): string {
  if (!history || "error" in history) {
    const reason = history
      ? escapeMarkup(history.error)
      : "This cluster records no metrics. Except on existing hosts, you can set <code>monitoring.alerts</code> to get alerts and plots.";
    return renderSection("Last 24 hours", `<p class="panel faint">${reason}</p>`);
  }
  const title = `Last ${describePeriod(history)} <small>UTC, recorded by ${escapeMarkup(history.reportedBy)}</small>`;
  return renderSection(title, renderGrid(listPlots(history).map((plot) => renderPlot(plot, history))));
}

function listPlots({ series }: MetricHistory): TimePlot[] {
  const toTotal = (list: MetricSeries[]): PlotLine[] =>
    list.map(({ values }) => ({ name: "All services", colour: "lane-0", values }));
  const toRoles = (list: MetricSeries[]): PlotLine[] =>
    ROLE_ORDER.flatMap((role, index) =>
      list
        .filter(({ labels }) => labels.role === role)
        .map(({ values }) => ({ name: ROLE_TITLES[role], colour: `lane-${index}`, values })),
    );
  const errors = series.errors.map(({ labels: { code = "" }, values }) => ({
    name: code,
    colour: code === "5xx" ? "bad" : "faint",
    values,
  }));
  return [
    { title: "Requests", note: "per second", unit: "/s", lines: toTotal(series.requests) },
    { title: "Errors", note: "per second", unit: "/s", lines: errors },
    { title: "Response time", note: "average, in ms", unit: " ms", lines: toTotal(series.responseTime) },
    { title: "CPU", note: "%, busiest server per role", unit: "%", lines: toRoles(series.cpu) },
    { title: "Memory", note: "%, fullest server per role", unit: "%", lines: toRoles(series.memory) },
    { title: "Disk", note: "%, fullest disk per role", unit: "%", lines: toRoles(series.disk) },
    ...listDatabasePlots(series),
  ];
}

function listDatabasePlots(series: MetricHistory["series"]): TimePlot[] {
  const toLines = (list: MetricSeries[], name: string, colour = "lane-1"): PlotLine[] =>
    list.map(({ values }) => ({ name, colour, values }));
  const connections = [...toLines(series.connections, "In use"), ...toLines(series.connectionLimit, "Limit", "bad")];
  const lag = (list: MetricSeries[]): PlotLine[] => toLines(list, "Slowest replica");
  return [
    { title: "Database connections", note: "busiest server", unit: "", lines: connections },
    { title: "Replication lag", note: "in MiB", unit: " MiB", lines: lag(series.lagSize) },
    { title: "Replication lag", note: "in transactions", unit: "", lines: lag(series.lagTransactions) },
    { title: "Database size", note: "in GiB", unit: " GiB", lines: toLines(series.databaseSize, "All databases") },
  ].filter(({ lines }) => lines.length > 0);
}

function renderDetails({ title, rows, notes = [] }: StatusSection): string {
  const body = rows.map((row) => `<tr>${row.map((cell) => `<td>${escapeMarkup(cell)}</td>`).join("")}</tr>`).join("");
  return `<div class="panel"><h3>${escapeMarkup(title)}</h3>${body && `<table>${body}</table>`}${notes.map((note) => `<p>${escapeMarkup(note)}</p>`).join("")}</div>`;
}

/** Lists what the inspection found. Unlike alerts, these need no monitoring and have no delay. */
function listStatusProblems(status: ClusterStatus, tiles: readonly ServerTile[]): string[] {
  const unreachable = status.unreachable.map(({ server }) => server);
  return [
    ...status.vips
      .filter(({ holders }) => holders.length !== 1)
      .map(({ address, holders }) => `The VIP ${address} is held by ${holders.join(" and ") || "no reachable server"}`),
    ...status.backends.flatMap(({ name, singleWriter, servers }) => {
      if (!servers.some(isBackendServerUp)) return `${name} has no ${singleWriter ? "writer" : "healthy server"}`;
      // Backend servers that ha-cluster doesn't manage have no tile.
      return servers
        .filter((server) => server.status.startsWith("DOWN") && !tiles.some((tile) => tile.name === server.name))
        .map((server) => `${server.name}: fails the health check of ${name}`);
    }),
    ...describeOutages(status),
    ...tiles
      .filter(({ name, problems }) => problems.length > 0 && !unreachable.includes(name))
      .map(({ name, problems }) => `${name}: ${problems.join("; ")}`),
    ...(status.storage?.problems ?? []),
    ...status.certificates.flatMap(({ name, expires, daysLeft, problems = [] }) =>
      [...(daysLeft < 0 ? [`expired on ${expires}`] : []), ...problems].map((text) => `Certificate ${name}: ${text}`),
    ),
    ...status.backups.flatMap(({ name, error }) => (error === undefined ? [] : `Backup of ${name}: ${error}`)),
    ...status.backups.flatMap(({ recoveryGaps = [] }) =>
      recoveryGaps.some(({ until }) => until === null) ? "Point-in-time recovery has an open gap" : [],
    ),
    ...(status.alerts?.error === undefined ? [] : [status.alerts.error]),
  ];
}
