/**
 * Builds a day of metrics for `promtool tsdb create-blocks-from openmetrics`. The active load balancer serves 9
 * successful requests and 1 failed one per second, in 40 ms. Nothing is recorded between 7 and 6 hours before `end`.
 */
export function buildRecordedDay(end: number): string {
  const [active, standby] = ['instance="dev-lb-dc1",proxy="web"', 'instance="dev-lb-dc2",proxy="web"'];
  const node = 'role="database",instance="dev-db-dc1"';
  const counters = {
    [`haproxy_backend_http_responses_total{${active},code="2xx"}`]: 9,
    [`haproxy_backend_http_responses_total{${active},code="5xx"}`]: 1,
    [`haproxy_backend_http_responses_total{${standby},code="2xx"}`]: 0,
    'haproxy_backend_http_responses_total{proxy="metrics.dev-db-dc1",code="2xx"}': 100,
    [`node_cpu_seconds_total{${node},mode="idle",cpu="0"}`]: 0.5,
    [`node_cpu_seconds_total{${node},mode="user",cpu="0"}`]: 0.5,
    [`node_cpu_seconds_total{${node},mode="idle",cpu="1"}`]: 1,
  };
  const gauges = {
    [`up{${node},customer="dev"}`]: 1,
    [`haproxy_backend_response_time_average_seconds{${active}}`]: 0.04,
    [`haproxy_backend_response_time_average_seconds{${standby}}`]: 9,
    [`node_memory_MemTotal_bytes{${node}}`]: 100,
    [`node_memory_MemAvailable_bytes{${node}}`]: 40,
    [`node_filesystem_size_bytes{${node}}`]: 125,
    [`node_filesystem_free_bytes{${node}}`]: 45,
    [`node_filesystem_avail_bytes{${node}}`]: 20,
    [`ha_cluster_database_connections{${node}}`]: 30,
    [`ha_cluster_database_connection_limit{${node}}`]: 197,
    [`ha_cluster_database_lag_bytes{${node}}`]: 2 ** 21,
    [`ha_cluster_database_size_bytes{${node}}`]: 3 * 2 ** 30,
  };
  const lines: string[] = [];
  for (let time = end - 86_700; time <= end; time += 60) {
    if (Math.floor((end - time) / 3600) === 6) continue;
    for (const [series, rate] of Object.entries(counters)) lines.push(`${series} ${rate * time} ${time}`);
    for (const [series, value] of Object.entries(gauges)) lines.push(`${series} ${value} ${time}`);
  }
  return `${lines.join("\n")}\n# EOF\n`;
}
