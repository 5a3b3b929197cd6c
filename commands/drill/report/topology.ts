import { sortUnique } from "../../../core/base/collections.ts";
import type { ClusterSummary, ServerDescription } from "../../../core/plan/describe.ts";
import type { DrillVip } from "../record.ts";
import { COLOUR_STYLES, escapeMarkup, getBalancerColourClass } from "../../shared/html.ts";

export interface HighlightedServers {
  /** The load balancer that held the VIPs before the fault. */
  activeBeforeFault: string;
  /** The load balancer that held the VIPs after the drill. */
  activeAfterDrill: string | undefined;
  /** The servers affected by the fault. */
  affectedServers: readonly string[];
}

const SVG_WIDTH_PX = 960;
const SVG_MARGIN_PX = 10;
const COLUMN_GAP_PX = 14;
const SERVER_BOX_HEIGHT_PX = 54;
const SERVER_ROW_HEIGHT_PX = SERVER_BOX_HEIGHT_PX + 10;

type NamedServer = [name: string, server: ServerDescription];

/** Renders a standalone SVG of the stack's servers, grouped by datacenter, with the external and internal networks. */
export function renderTopology(
  servers: ClusterSummary["servers"],
  vips: readonly DrillVip[],
  roles: HighlightedServers,
): string {
  const all: NamedServer[] = Object.entries(servers);
  const datacenters = sortUnique(all.map(([, { datacenter }]) => datacenter));
  const balancers = all.filter(([, { role }]) => role === "load-balancer").map(([name]) => name);
  const width = (SVG_WIDTH_PX - 2 * SVG_MARGIN_PX - COLUMN_GAP_PX * (datacenters.length - 1)) / datacenters.length;
  const columns = datacenters.map((datacenter, index) => ({
    datacenter,
    x: SVG_MARGIN_PX + index * (width + COLUMN_GAP_PX),
    balancers: all.filter(([name, server]) => server.datacenter === datacenter && balancers.includes(name)),
    others: all.filter(([name, server]) => server.datacenter === datacenter && !balancers.includes(name)),
  }));
  const [outer, top] = [SVG_MARGIN_PX, 92];
  const upper = Math.max(...columns.map((column) => column.balancers.length)) * SERVER_ROW_HEIGHT_PX;
  const inner = top + 30 + upper;
  const lower = Math.max(...columns.map((column) => column.others.length)) * SERVER_ROW_HEIGHT_PX;
  const bottom = inner + 46 + lower;
  const renderServer = createServerRenderer(balancers, roles, width - 20);
  const frames = columns.map(
    (
      column,
    ) => `<rect class="frame" x="${column.x}" y="${top - 12}" width="${width}" height="${bottom - top + 14}" rx="8"/>
<text class="faint strong" x="${column.x + 10}" y="${top + 8}">${escapeMarkup(column.datacenter)}</text>
${column.balancers.map((server, row) => renderServer(server, column.x + 10, top + 20 + row * SERVER_ROW_HEIGHT_PX)).join("\n")}
${column.others.map((server, row) => renderServer(server, column.x + 10, inner + 44 + row * SERVER_ROW_HEIGHT_PX)).join("\n")}`,
  );
  const addresses = (isInternal: boolean): string =>
    vips
      .filter(({ kind }) => (kind === "internal") === isInternal)
      .map(({ address }) => address)
      .join("   ");
  return `<svg class="report" xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${SVG_WIDTH_PX} ${bottom + 12}" role="img" aria-labelledby="topology-title topology-text">
<title id="topology-title">The machines of the stack</title>
<desc id="topology-text">${escapeMarkup(describeTopology(columns, roles))}</desc>
<style>${COLOUR_STYLES}</style>
${frames.join("\n")}
${renderNetworkBand(outer, "VIPs, external network", addresses(false))}
${renderNetworkBand(inner, "internal VIP, gateway of the servers", addresses(true))}
</svg>
`;
}

function renderNetworkBand(y: number, name: string, addresses: string): string {
  return `<rect class="box" x="${SVG_MARGIN_PX}" y="${y}" width="${SVG_WIDTH_PX - 2 * SVG_MARGIN_PX}" height="34" rx="6"/>
<text class="strong" x="${SVG_MARGIN_PX + 12}" y="${y + 22}">${name}</text>
<text class="mono" x="${SVG_WIDTH_PX - SVG_MARGIN_PX - 12}" y="${y + 22}" text-anchor="end">${escapeMarkup(addresses)}</text>`;
}

function createServerRenderer(balancers: readonly string[], roles: HighlightedServers, width: number) {
  return ([name, { role, internal, external }]: NamedServer, x: number, y: number): string => {
    const index = balancers.indexOf(name);
    const notes = [
      ...(name === roles.activeBeforeFault ? ["active before"] : []),
      ...(name === roles.activeAfterDrill ? ["active after"] : []),
      ...(roles.affectedServers.includes(name) ? ["affected"] : []),
    ];
    const stripe =
      index < 0
        ? ""
        : `<rect class="${getBalancerColourClass(index)}" x="${x}" y="${y}" width="6" height="${SERVER_BOX_HEIGHT_PX}" rx="2"/>`;
    return `<rect class="box${roles.affectedServers.includes(name) ? " hit" : ""}" x="${x}" y="${y}" width="${width}" height="${SERVER_BOX_HEIGHT_PX}" rx="5"/>${stripe}
<text class="strong mono" x="${x + 16}" y="${y + 21}">${escapeMarkup(name)}</text>
<text class="small ${roles.affectedServers.includes(name) ? "bad" : "ok"} strong" x="${x + width - 10}" y="${y + 21}" text-anchor="end">${notes.join(", ")}</text>
<text class="faint small" x="${x + 16}" y="${y + 41}">${escapeMarkup((external ? [external.ipv4, internal] : [role.replace("-", " "), internal]).join(" · "))}</text>`;
  };
}

function describeTopology(
  columns: { datacenter: string; balancers: NamedServer[]; others: NamedServer[] }[],
  roles: HighlightedServers,
): string {
  const lists = columns.map(
    ({ datacenter, balancers, others }) =>
      `${datacenter}: ${[...balancers, ...others].map(([name, { role }]) => `${name} (${role})`).join(", ")}`,
  );
  return [
    ...lists,
    `${roles.activeBeforeFault} was active before the fault`,
    `${roles.activeAfterDrill ?? "no load balancer"} is active after the drill`,
    `the fault affected ${roles.affectedServers.join(", ")}`,
  ].join(". ");
}
