import type { RequestAttempt } from "../traffic/gap.ts";
import { ipFamilyOfUrl, type BalancerStateHistory, type DrillRecord, type DrillVip } from "../record.ts";
import { convertSamplesToTimeSpans } from "../spans.ts";
import { COLOUR_STYLES, escapeMarkup, formatCoordinate, getBalancerColourClass } from "../../shared/html.ts";
import { listDrillEvents, summarizeDrill } from "./events.ts";

const SVG_WIDTH_PX = 960;
const LEFT_MARGIN_PX = 150;
const RIGHT_MARGIN_PX = 14;
const TOP_MARGIN_PX = 46;
/** How many milliseconds before the fault the timeline starts. */
const SHOWN_BEFORE_FAULT_MS = 3000;

interface TimeScale {
  from: number;
  to: number;
  x: (at: number) => number;
}

/** Renders a standalone SVG timeline of a drill: request results by IP family, and the VIPs of each load balancer. */
export function renderTimeline(record: DrillRecord): string {
  const { startedAt, healed } = record;
  const timestamps = [...record.attempts, ...record.balancerSamples.flatMap(({ samples }) => samples.slice(0, 1))].map(
    ({ at }) => at,
  );
  const from = timestamps.reduce((earliest, at) => Math.min(earliest, at), startedAt);
  const scale = createTimeScale(
    Math.max(startedAt - SHOWN_BEFORE_FAULT_MS, from),
    Math.max(record.endedAt, healed + 1000),
  );
  const rows: string[] = [];
  let y = TOP_MARGIN_PX;
  const addRow = (height: number, draw: (y: number) => string): void => {
    rows.push(draw(y));
    y += height;
  };
  for (const { name, unit, attempts, height } of listTrafficCharts(record))
    if (attempts.length > 0) addRow(height + 20, (at) => renderTrafficChart(attempts, name, unit, at, height, scale));
  addRow(26, (at) => `<text class="strong" x="10" y="${at + 14}">VIP ownership</text>${renderLegend(at + 14)}`);
  for (const [index, lane] of record.balancerSamples.entries()) {
    const role = lane.machine === record.active ? "active before" : "standby before";
    addRow(48, (at) => renderBalancerRow(lane, index, role, record.vips, at, scale));
  }
  const bottom = y + 4;
  const text = [summarizeDrill(record), ...listDrillEvents(record).map(({ when, what }) => `${when} ${what}`)].join(
    ". ",
  );
  return `<svg class="report" xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${SVG_WIDTH_PX} ${bottom + 28}" role="img" aria-labelledby="timeline-title timeline-text">
<title id="timeline-title">${escapeMarkup(`${record.fault.name}: requests and VIPs over time`)}</title>
<desc id="timeline-text">${escapeMarkup(text)}</desc>
<style>${COLOUR_STYLES}</style>
<rect class="shade" x="${formatCoordinate(scale.x(startedAt))}" y="${TOP_MARGIN_PX - 10}" width="${formatCoordinate(scale.x(healed) - scale.x(startedAt))}" height="${bottom - TOP_MARGIN_PX + 10}"/>
${rows.join("\n")}
${renderTimeMarker(scale.x(startedAt), "mark", "bad", "fault", bottom)}
${renderTimeMarker(scale.x(healed), "healed", "ok", "reverted", bottom)}
${renderTimeAxis(scale, startedAt, bottom)}
</svg>
`;
}

function createTimeScale(from: number, to: number): TimeScale {
  const width = SVG_WIDTH_PX - LEFT_MARGIN_PX - RIGHT_MARGIN_PX;
  return { from, to, x: (at) => LEFT_MARGIN_PX + (width * (Math.min(Math.max(at, from), to) - from)) / (to - from) };
}

function listTrafficCharts(
  record: DrillRecord,
): { name: string; unit: string; attempts: RequestAttempt[]; height: number }[] {
  const internal = record.vips.find(({ kind }) => kind === "internal")?.address;
  const attemptsForFamily = (which: "ipv4" | "ipv6"): RequestAttempt[] =>
    record.attempts.filter(({ url }) => ipFamilyOfUrl(url) === which);
  const { writes } = record;
  return [
    ...(writes ? [{ name: "Writes", unit: `to ${writes.tier}`, attempts: writes.attempts, height: 54 }] : []),
    { name: "IPv4 requests", unit: "from outside", attempts: attemptsForFamily("ipv4"), height: 54 },
    { name: "IPv6 requests", unit: "from outside", attempts: attemptsForFamily("ipv6"), height: 54 },
    {
      name: "Outbound pings",
      unit: "through the gateway",
      attempts: record.pings.filter(({ url }) => url !== internal),
      height: 48,
    },
  ];
}

/** Renders requests over time as stacked SVG columns, with the failed share on top of the successful share. */
function renderTrafficChart(
  attempts: readonly RequestAttempt[],
  name: string,
  unit: string,
  y: number,
  height: number,
  scale: TimeScale,
): string {
  // Draw fewer chart columns when there are few requests, because an empty column would look like an outage.
  const columns = Array.from({ length: Math.min(200, Math.ceil(attempts.length / 2)) }, () => ({ ok: 0, failed: 0 }));
  const width = (scale.to - scale.from) / columns.length;
  for (const { at, ok } of attempts) {
    const column = columns[Math.floor((at - scale.from) / width)];
    if (column) column[ok ? "ok" : "failed"]++;
  }
  const bar = (index: number, below: number, amount: number): string => {
    if (amount === 0) return "";
    const total = columns[index]!.ok + columns[index]!.failed;
    const bottom = y + height * (1 - below / total);
    const [left, right] = [scale.x(scale.from + index * width), scale.x(scale.from + (index + 1) * width)];
    return `M${formatCoordinate(left)} ${formatCoordinate(bottom)}H${formatCoordinate(right)}V${formatCoordinate(bottom - (amount / total) * height)}H${formatCoordinate(left)}Z`;
  };
  const failed = attempts.filter(({ ok }) => !ok).length;
  return `<text class="strong" x="10" y="${y + 14}">${name}</text>
<text class="faint small" x="10" y="${y + 31}">${unit}</text>
<text class="small ${failed > 0 ? "bad" : "faint"}" x="10" y="${y + 47}">${failed} of ${attempts.length} failed</text>
<path class="ok" d="${columns.map(({ ok }, index) => bar(index, 0, ok)).join("")}"/>
<path class="bad" d="${columns.map((each, index) => bar(index, each.ok, each.failed)).join("")}"/>
<path class="grid" d="M${LEFT_MARGIN_PX} ${formatCoordinate(y + height + 0.5)}H${SVG_WIDTH_PX - RIGHT_MARGIN_PX}"/>`;
}

const VIP_KINDS: DrillVip["kind"][] = ["ipv4", "ipv6", "internal"];

function renderLegend(y: number): string {
  return `<text class="faint small" x="${LEFT_MARGIN_PX}" y="${y}">Top to bottom: IPv4, IPv6, internal. Grey: no data from the server. Red line: HAProxy is not responding.</text>`;
}

function renderBalancerRow(
  lane: BalancerStateHistory,
  index: number,
  role: string,
  vips: readonly DrillVip[],
  y: number,
  scale: TimeScale,
): string {
  const spans = convertSamplesToTimeSpans(lane, scale.from, scale.to);
  const box = ({ from, to }: { from: number; to: number }, top: number, height: number, style: string): string =>
    `<rect class="${style}" x="${formatCoordinate(scale.x(from))}" y="${formatCoordinate(top)}" width="${formatCoordinate(Math.max(0.6, scale.x(to) - scale.x(from)))}" height="${height}"/>`;
  const bars = VIP_KINDS.flatMap((kind, row) => {
    const addresses = vips.filter((vip) => vip.kind === kind).map(({ address }) => address);
    return spans
      .filter(({ sample }) => addresses.some((address) => sample?.heldVips.includes(address)))
      .map((span) => box(span, y + 1 + row * 11, 9, getBalancerColourClass(index)));
  });
  const silent = spans.filter(({ sample }) => !sample).map((span) => box(span, y + 1, 31, "silent"));
  const down = spans.filter(({ sample }) => sample && !sample.haproxy).map((span) => box(span, y + 35, 4, "bad"));
  return `<text class="mono" x="10" y="${y + 14}">${escapeMarkup(truncateHostName(lane.machine))}</text>
<text class="faint small" x="10" y="${y + 31}">${role}</text>
${[...silent, ...bars, ...down].join("")}
<path class="grid" d="M${LEFT_MARGIN_PX} ${formatCoordinate(y + 42.5)}H${SVG_WIDTH_PX - RIGHT_MARGIN_PX}"/>`;
}

function renderTimeMarker(x: number, line: string, colour: string, name: string, bottom: number): string {
  return `<path class="${line}" d="M${formatCoordinate(x)} ${TOP_MARGIN_PX - 14}V${bottom}"/>
<text class="${colour} strong" x="${formatCoordinate(x)}" y="${TOP_MARGIN_PX - 22}" text-anchor="middle">${name}</text>`;
}

function renderTimeAxis(scale: TimeScale, faultStart: number, y: number): string {
  const seconds = (scale.to - scale.from) / 1000;
  const step = [1, 2, 5, 10, 20, 50].find((each) => seconds / each <= 16) ?? 100;
  const ticks: string[] = [];
  for (
    let each = Math.ceil((scale.from - faultStart) / 1000 / step) * step;
    faultStart + each * 1000 <= scale.to;
    each += step
  ) {
    const x = formatCoordinate(scale.x(faultStart + each * 1000));
    ticks.push(
      `<path class="grid" d="M${x} ${y}v5"/><text class="faint small" x="${x}" y="${y + 18}" text-anchor="middle">${each} s</text>`,
    );
  }
  return ticks.join("\n");
}

/** Truncates a long host name at the start, because host names differ at the end. */
function truncateHostName(name: string): string {
  return name.length <= 17 ? name : `…${name.slice(-16)}`;
}
