import type { ClusterSummary } from "../../../core/plan/describe.ts";
import type { DrillMetrics } from "../figures.ts";
import type { FailoverGuaranteeResult } from "../guarantees.ts";
import type { DrillResult } from "../runTrial.ts";
import { escapeMarkup, formatMilliseconds, renderDocument, renderMetricCard } from "../../shared/html.ts";
import { listDrillEvents } from "./events.ts";
import { buildMetricRows } from "./rows.ts";
import { renderTimeline } from "./timeline.ts";
import { renderTopology } from "./topology.ts";

export interface DrillReport {
  stack: string;
  /** The date of the drill, formatted for display. */
  date: string;
  servers: ClusterSummary["servers"];
  result: DrillResult;
  figures: DrillMetrics;
  guarantees: FailoverGuaranteeResult[];
  /** Seconds between VRRP advertisements. */
  advertInterval: number;
}

/** Renders the report as a self-contained HTML page, without scripts or external resources. */
export function renderDrillReport(report: DrillReport): string {
  const { stack, date, servers, result, figures, guarantees, advertInterval } = report;
  const { record, finalHealth } = result;
  const areGuaranteesMet = guarantees.every((guarantee) => guarantee.isMet);
  const roles = {
    activeBeforeFault: record.active,
    activeAfterDrill: finalHealth.active,
    affectedServers: record.affectedServers,
  };
  const content = `<header>
<p class="eyebrow">Failover drill · stack ${escapeMarkup(stack)} · <time>${escapeMarkup(date)}</time></p>
<h1>${escapeMarkup(record.fault.name)} <span class="verdict ${areGuaranteesMet ? "held" : "broken"}">${areGuaranteesMet ? "all guarantees met" : "guarantees not met"}</span></h1>
<p class="lead">${escapeMarkup(formatAsSentence(record.fault.description))} VRRP advertisement interval: ${advertInterval} s.</p>
</header>
<section class="cards" aria-label="Key metrics">
${renderMetricCards(figures)}
</section>
<div class="columns">
<section aria-labelledby="promised"><h2 id="promised">Guarantees</h2>
<ul class="pledges">
${guarantees.map(renderGuarantee).join("\n")}
</ul>
${finalHealth.problems.length === 0 ? "" : `<p><strong>Problems after the drill:</strong></p><ul>${finalHealth.problems.map((problem) => `<li>${escapeMarkup(problem)}</li>`).join("")}</ul>`}
</section>
<section aria-labelledby="measured"><h2 id="measured">Measurements</h2>
<table><thead class="hidden"><tr><th scope="col">Metric</th><th scope="col">Value</th></tr></thead><tbody>
${buildMetricRows(figures).map(renderMetricRow).join("\n")}
</tbody></table>
${record.maxSendDelayMs > 100 ? `<p class="faint">The machine that ran the drill was busy and sent requests up to ${Math.round(record.maxSendDelayMs)} ms late. The measurements may be off by that much.</p>` : ""}
</section>
</div>
<section aria-labelledby="over-time"><h2 id="over-time">Timeline</h2>
<div class="scroll" role="region" aria-label="Timeline" tabindex="0">${renderTimeline(record)}</div>
</section>
<section aria-labelledby="where"><h2 id="where">Topology</h2>
<div class="scroll" role="region" aria-label="Topology" tabindex="0">${renderTopology(servers, record.vips, roles)}</div>
</section>
<section aria-labelledby="what"><h2 id="what">Events</h2>
<ol class="events">
${listDrillEvents(record)
  .map(({ when, what }) => `<li><span>${escapeMarkup(when)}</span> ${escapeMarkup(what)}</li>`)
  .join("\n")}
</ol>
</section>`;
  return renderDocument(`Drill ${record.fault.name}, stack ${stack}, ${date}`, PAGE_STYLES, content);
}

function formatAsSentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}

function renderMetricCards({ ipv4, ipv6, writes, heal }: DrillMetrics): string {
  const families = [
    { name: "IPv4", figures: ipv4 },
    { name: "IPv6", figures: ipv6 },
  ].flatMap(({ name, figures }) => (figures ? [{ name, figures }] : []));
  return [
    ...(writes ? [renderMetricCard(formatMilliseconds(writes.longest), "longest write outage")] : []),
    ...families.map(({ name, figures }) =>
      renderMetricCard(formatMilliseconds(figures.longest), `longest gap ${name}`),
    ),
    ...families.map(({ name, figures }) =>
      renderMetricCard(String(figures.failed), `of ${figures.sent} failed, ${name}`),
    ),
    renderMetricCard(formatMilliseconds(heal), "recovery time"),
  ].join("\n");
}

function renderGuarantee({ text, isMet }: FailoverGuaranteeResult): string {
  return `<li class="${isMet ? "held" : "broken"}"><span class="hidden">${isMet ? "met:" : "not met:"}</span> ${escapeMarkup(text)}</li>`;
}

function renderMetricRow({ label: what, value, meaning }: ReturnType<typeof buildMetricRows>[number]): string {
  return `<tr><th scope="row">${escapeMarkup(what)}<small>${escapeMarkup(meaning)}</small></th><td>${escapeMarkup(value)}</td></tr>`;
}

const PAGE_STYLES = `
.pledges { list-style: none; padding: 0; margin: 0; } .pledges li { padding: .4rem 0 .4rem 1.8rem; position: relative; border-bottom: 1px solid var(--line); }
.pledges li::before { position: absolute; left: .2rem; font-weight: 700; } .pledges .held::before { content: "✓"; color: var(--ok); } .pledges .broken::before { content: "✗"; color: var(--bad); }
table { border-collapse: collapse; width: 100%; } th { text-align: left; font-weight: 500; } small { display: block; font-weight: 400; font-size: .82rem; }
th, td { padding: .4rem 0; border-bottom: 1px solid var(--line); vertical-align: top; } td { text-align: right; white-space: nowrap; font-variant-numeric: tabular-nums; font-weight: 600; }
.scroll { overflow-x: auto; border: 1px solid var(--line); border-radius: .6rem; padding: .6rem; } .scroll:focus-visible { outline: 3px solid var(--lane-0); outline-offset: 2px; }
.scroll svg { display: block; width: 100%; min-width: 720px; height: auto; }
.events { list-style: none; padding: 0; margin: 0; } .events li { display: flex; gap: 1rem; padding: .25rem 0; border-bottom: 1px solid var(--line); overflow-wrap: anywhere; }
.events span { flex: none; width: 5rem; text-align: right; color: var(--faint); font-variant-numeric: tabular-nums; }
.hidden { position: absolute; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%); white-space: nowrap; }
@media print { .scroll { overflow: visible; } }
`;
