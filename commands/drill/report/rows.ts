import type { DrillMetrics } from "../figures.ts";
import { formatMilliseconds } from "../../shared/html.ts";

export interface MetricRow {
  label: string;
  value: string;
  /** A short explanation of the metric for first-time readers. */
  meaning: string;
}

/** Formats the metrics of a drill as table rows. A metric that was not measured is shown as `–`. */
export function buildMetricRows(figures: DrillMetrics): MetricRow[] {
  const { ipv4, ipv6, writes } = figures;
  const formatTime = (value: number | undefined): string => (value === undefined ? "–" : formatMilliseconds(value));
  const formatFailures = (family: DrillMetrics["ipv4"]): string =>
    family ? `${family.failed} of ${family.sent}` : "–";
  return [
    ...(writes
      ? [
          {
            label: "Gap writes",
            value: formatTime(writes.longest),
            meaning: "longest time without an acknowledged write",
          },
          {
            label: "Lost writes",
            value: `${writes.lost ?? "?"} of ${writes.acknowledged}`,
            meaning:
              writes.lost === undefined
                ? "the writes could not be read back"
                : "acknowledged, but missing after the drill",
          },
        ]
      : []),
    { label: "Gap IPv4", value: formatTime(ipv4?.longest), meaning: "longest time between two successful requests" },
    { label: "Gap IPv6", value: formatTime(ipv6?.longest), meaning: "longest time between two successful requests" },
    { label: "Failed IPv4", value: formatFailures(ipv4), meaning: "new connections, HTTP and HTTPS" },
    { label: "Failed IPv6", value: formatFailures(ipv6), meaning: "new connections, HTTP and HTTPS" },
    {
      label: "Gap gateway",
      value: formatTime(figures.gateway),
      meaning: "longest outage of outbound pings from an internal server",
    },
    {
      label: "Gap internal VIP",
      value: formatTime(figures.internalVip),
      meaning: "longest outage of pings to the internal VIP",
    },
    {
      label: "Two masters",
      value: formatTime(figures.splitBrainMs),
      meaning: "a VIP was on more than one load balancer",
    },
    {
      label: "IPv4/IPv6 split",
      value: formatTime(figures.familiesSplitMs),
      meaning: "IPv4 and IPv6 VIPs on different load balancers",
    },
    {
      label: "Recovery",
      value: formatTime(figures.heal),
      meaning: "from reverting the fault until the cluster was healthy",
    },
  ];
}
