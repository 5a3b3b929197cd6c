import { MONITORING_PORTS } from "../../core/tiers/monitoring/monitoring.ts";
import {
  buildGetCommand,
  type MonitoringAccess,
  queryBalancers,
  readJsonResponses,
} from "../alerts/monitoringAccess.ts";
import { describeMonitoringOutage } from "../alerts/readAlerts.ts";

/** In Unix seconds. */
export interface MetricRange {
  start: number;
  end: number;
  step: number;
}

export interface MetricSeries {
  labels: Record<string, string>;
  /** One value per step of the range, or null where there is no data. */
  values: (number | null)[];
}

export type PlottedMetric = keyof ReturnType<typeof buildPlotQueries>;

export interface MetricHistory extends MetricRange {
  reportedBy: string;
  series: Record<PlottedMetric, MetricSeries[]>;
}

interface PrometheusRangeResponse {
  data: { result: { metric: Record<string, string>; values: [time: number, value: string][] }[] };
}

const DAY_SECONDS = 86_400;
const POINTS_PER_PLOT = 288;
const QUERY_TIMEOUT_SECONDS = 15;

/** Reads the last day, or as much of it as was recorded, from the Prometheus server that has the fewest gaps. */
export async function readMetricHistory(
  access: MonitoringAccess,
  now: Date,
): Promise<MetricHistory | { error: string }> {
  const end = Math.floor(now.getTime() / 1000);
  const day = { start: end - DAY_SECONDS, end, step: 60 };
  const { answers, errors } = await queryBalancers(access, async (balancer) => {
    const values = (await queryRanges(access, balancer, ["sum(up)"], day))[0]?.[0]?.values ?? [];
    const start =
      day.start +
      day.step *
        Math.max(
          0,
          values.findIndex((value) => value !== null),
        );
    return { balancer, start, scrapes: values.reduce<number>((sum, value) => sum + (value ?? 0), 0) };
  });
  for (const { balancer, start } of answers.sort((a, b) => b.scrapes - a.scrapes)) {
    const step = Math.max(1, Math.ceil((end - start) / POINTS_PER_PLOT));
    const range = { start: end - step * POINTS_PER_PLOT, end, step };
    // A rate needs two scrapes, and the windows overlap so that no burst falls between them.
    const queries = buildPlotQueries(`${step + 75}s`);
    try {
      const results = await queryRanges(access, balancer, Object.values(queries), range);
      const series = Object.fromEntries(Object.keys(queries).map((name, index) => [name, results[index]]));
      return { ...range, reportedBy: balancer, series: series as MetricHistory["series"] };
    } catch (error) {
      errors.unshift((error as Error).message);
    }
  }
  return { error: describeMonitoringOutage(errors) };
}

function buildPlotQueries(window: string) {
  // The frontends also count the probes of the VIPs.
  const services = 'proxy!~"metrics.*"';
  const backendRate = `sum by (instance, proxy) (rate(haproxy_backend_http_responses_total{${services}}[${window}]))`;
  const backendTime = `avg_over_time(haproxy_backend_response_time_average_seconds[${window}])`;
  const cpuRate = (modes: string) =>
    `sum by (role, instance) (rate(node_cpu_seconds_total{mode=~"${modes}"}[${window}]))`;
  return {
    requests: `sum(rate(haproxy_backend_http_responses_total{${services}}[${window}]))`,
    errors: `sum by (code) (rate(haproxy_backend_http_responses_total{${services},code=~"[45]xx"}[${window}]))`,
    // Weighted by traffic, because a standby load balancer keeps reporting the average of its last requests.
    responseTime: `1000 * sum(${backendRate} * on (instance, proxy) ${backendTime}) / sum(${backendRate})`,
    // A share of all modes, because the idle rate alone drops beside a gap, which would look like a peak.
    cpu: `100 * max by (role) (1 - ${cpuRate("idle")} / ${cpuRate(".+")})`,
    memory: "100 * max by (role) (1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes)",
    // As in df and the alerts, blocks that are reserved for root don't count.
    disk: "100 * max by (role) (1 - node_filesystem_avail_bytes / (node_filesystem_size_bytes - node_filesystem_free_bytes + node_filesystem_avail_bytes))",
    connections: `max(max_over_time(ha_cluster_database_connections[${window}]))`,
    connectionLimit: "min(ha_cluster_database_connection_limit)",
    // Each database engine reports only one of these two.
    lagSize: `max(max_over_time(ha_cluster_database_lag_bytes[${window}])) / 2^20`,
    lagTransactions: `max(max_over_time(ha_cluster_database_lag_transactions[${window}]))`,
    databaseSize: "max(ha_cluster_database_size_bytes) / 2^30",
  };
}

async function queryRanges(
  access: MonitoringAccess,
  balancer: string,
  queries: string[],
  { start, end, step }: MetricRange,
): Promise<MetricSeries[][]> {
  const path = `/api/v1/query_range?start=${start}&end=${end}&step=${step}&query=`;
  const commands = queries.map((query) =>
    buildGetCommand(MONITORING_PORTS.prometheus, path + encodeURIComponent(query), QUERY_TIMEOUT_SECONDS),
  );
  return (await readJsonResponses<PrometheusRangeResponse[]>(access, balancer, commands)).map(({ data }) =>
    data.result.map(({ metric, values }) => {
      const byTime = new Map(values);
      const numbers = Array.from({ length: (end - start) / step + 1 }, (_, index) =>
        Number(byTime.get(start + index * step)),
      );
      return { labels: metric, values: numbers.map((value) => (Number.isFinite(value) ? Math.max(0, value) : null)) };
    }),
  );
}
