import { escapeMarkup, formatCoordinate } from "../../shared/html.ts";
import type { MetricRange } from "../readMetricHistory.ts";

export interface PlotLine {
  name: string;
  /** The name of a CSS variable in commands/shared/html.ts. */
  colour: string;
  values: (number | null)[];
}

export interface TimePlot {
  title: string;
  note: string;
  unit: string;
  lines: PlotLine[];
}

const [WIDTH, HEIGHT, LEFT, RIGHT, TOP, BOTTOM] = [300, 136, 38, 296, 8, 114];

export function formatMetricValue(value: number): string {
  if (value > 0 && value < 0.01) return "<0.01";
  return value.toLocaleString("en", { notation: "compact", maximumSignificantDigits: value < 100 ? 2 : 3 });
}

/** Renders a line chart whose legend gives each line's latest and highest value. */
export function renderPlot({ title, note, unit, lines }: TimePlot, range: MetricRange): string {
  const drawn = lines.filter(({ values }) => values.some((value) => value !== null));
  const ceiling = unit === "%" ? 100 : roundUpAxis(Math.max(0, ...drawn.map(findPeak)));
  const toY = (value: number): string => formatCoordinate(BOTTOM - ((BOTTOM - TOP) * value) / ceiling);
  const grid = [0, ceiling / 2, ceiling].map(
    (value) =>
      `<path class="grid" d="M${LEFT} ${toY(value)}H${RIGHT}"/><text class="faint" x="${LEFT - 6}" y="${toY(value)}" dy="4" text-anchor="end">${formatMetricValue(value)}</text>`,
  );
  const format = (value: number | null = null): string =>
    value === null ? "–" : escapeMarkup(formatMetricValue(value) + unit);
  const legend = drawn.map(
    (line) =>
      `<li><i style="background: var(--${line.colour})"></i><span>${escapeMarkup(line.name)}</span> <b>${format(line.values.at(-1))}</b> <small>peak ${format(findPeak(line))}</small></li>`,
  );
  return `<figure class="panel plot"><figcaption><h3>${title}</h3> <small>${note}</small></figcaption>
<svg viewBox="0 0 ${WIDTH} ${HEIGHT}" role="img" aria-label="${title} over time">
${grid.join("")}${renderClockAxis(range)}
${drawn.map((line) => renderPlotLine(line, toY, drawn.length === 1)).join("\n")}
</svg>
<ul>${legend.join("") || '<li class="faint">No data in this period</li>'}</ul></figure>`;
}

function findPeak({ values }: PlotLine): number {
  return Math.max(...values.map((value) => value ?? 0));
}

function roundUpAxis(peak: number): number {
  if (peak === 0) return 1;
  const magnitude = 10 ** Math.max(-1, Math.floor(Math.log10(peak)));
  return magnitude * ([1, 2, 3, 4, 6, 8].find((factor) => factor * magnitude >= peak) ?? 10);
}

/** Leaves a gap where data is missing, because a line across it would hide an outage. */
function renderPlotLine({ colour, values }: PlotLine, toY: (value: number) => string, isFilled: boolean): string {
  let [line, area] = ["", ""];
  for (const [index, value] of values.entries()) {
    if (value === null) continue;
    const x = formatCoordinate(LEFT + ((RIGHT - LEFT) * index) / (values.length - 1));
    const point = `${x} ${toY(value)}`;
    const [isFirst, isLast] = [index - 1, index + 1].map((neighbour) => typeof values[neighbour] !== "number");
    line += isFirst ? `M${point}h0` : `L${point}`;
    area += `${isFirst ? `M${x} ${BOTTOM}` : ""}L${point}${isLast ? `V${BOTTOM}Z` : ""}`;
  }
  return `<g style="color: var(--${colour})">${isFilled ? `<path class="area" d="${area}"/>` : ""}<path class="line" d="${line}"/></g>`;
}

function renderClockAxis({ start, end }: MetricRange): string {
  const interval = 60 * ([1, 2, 5, 10, 15, 30, 60, 120, 180].find((minutes) => end - start <= minutes * 60 * 5) ?? 360);
  let ticks = "";
  for (let time = Math.ceil(start / interval) * interval; time <= end; time += interval) {
    const x = Math.round(LEFT + ((RIGHT - LEFT) * (time - start)) / (end - start));
    const label = new Date(time * 1000).toISOString().slice(11, 16);
    if (x <= WIDTH - 16)
      ticks += `<path class="grid" d="M${x} ${BOTTOM}v4"/><text class="faint" x="${x}" y="${BOTTOM + 17}" text-anchor="middle">${label}</text>`;
  }
  return ticks;
}
