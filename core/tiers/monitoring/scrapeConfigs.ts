import { formatNodeMetricsPath, MONITORING_PORTS as PORTS, SCRAPE_JOBS } from "./monitoring";

export interface MonitoredServer {
  hostname: string;
  role: string;
  datacenter: string;
  internal: string;
}

export interface MonitoredCluster {
  customer: string;
  servers: readonly MonitoredServer[];
  /** The load balancers, each with the `address:port` at which Prometheus reaches HAProxy's metrics. */
  balancers: readonly (MonitoredServer & { endpoint: string })[];
  /** Each VIP, with an `address:port` on which it serves clients. */
  vips: readonly { address: string; endpoint: string }[];
}

interface ScrapeTarget {
  endpoint: string;
  labels: Record<string, string>;
}

/** The module of that name in Debian's configuration of the blackbox exporter does the same as ours. */
export const PROBE_MODULE = "tcp_connect";

/** The HAProxy metrics that the rules and `status --html` need. */
const KEPT_HAPROXY_METRICS =
  "haproxy_(server_status|frontend_(http_re.*|denied_connections_total)|backend_(status|current_queue|http_re.*|.*_time_average_seconds))";

/** Builds the `scrape_configs` of the load balancers. All scrape the same targets, so they raise identical alerts. */
export function buildInternalScrapeConfigs(cluster: MonitoredCluster): object[] {
  const { customer, servers, balancers } = cluster;
  const toTarget = (port: number) => (server: MonitoredServer) => ({
    endpoint: `${server.internal}:${port}`,
    labels: buildServerLabels(server),
  });
  const keep = (regex: string) => ({
    metric_relabel_configs: [{ source_labels: ["__name__"], regex, action: "keep" }],
  });
  return [
    buildJob(customer, SCRAPE_JOBS.node, servers.map(toTarget(PORTS.node))),
    { ...buildHaproxyJob(cluster), ...keep(KEPT_HAPROXY_METRICS) },
    buildProbeJob(cluster, balancers.map(toTarget(PORTS.blackbox))),
    {
      ...buildJob(customer, SCRAPE_JOBS.alertmanager, balancers.map(toTarget(PORTS.alertmanager))),
      ...keep("alertmanager_notifications_.*"),
    },
  ];
}

/**
 * Builds the `scrape_configs` for an operator's own Prometheus. It scrapes each server through every load balancer, so
 * that the loss of one hides nothing.
 */
export function buildExternalScrapeConfigs(cluster: MonitoredCluster, blackboxEndpoint: string): object[] {
  const targets = cluster.servers.flatMap((server) =>
    cluster.balancers.map(({ endpoint, hostname: via }) => ({
      endpoint,
      labels: { ...buildServerLabels(server), via, __metrics_path__: formatNodeMetricsPath(server.hostname) },
    })),
  );
  return [
    ...(targets.length > 0 ? [buildJob(cluster.customer, SCRAPE_JOBS.node, targets)] : []),
    buildHaproxyJob(cluster),
    buildProbeJob(cluster, [{ endpoint: blackboxEndpoint, labels: { server: blackboxEndpoint } }]),
  ];
}

function buildServerLabels({ hostname, datacenter, role }: MonitoredServer): Record<string, string> {
  return { instance: hostname, server: hostname, datacenter, role };
}

/** These targets have no `server` label, because HAProxy uses it for the servers of its backends. */
function buildHaproxyJob({ customer, balancers }: MonitoredCluster): object {
  const targets = balancers.map(({ endpoint, hostname, datacenter, role }) => ({
    endpoint,
    labels: { instance: hostname, datacenter, role },
  }));
  return buildJob(customer, SCRAPE_JOBS.haproxy, targets);
}

function buildProbeJob({ customer, vips }: MonitoredCluster, exporters: ScrapeTarget[]): object {
  const targets = exporters.flatMap(({ endpoint, labels }) =>
    vips.map(({ address: vip, endpoint: target }) => ({
      endpoint,
      labels: { ...labels, vip, family: vip.includes(":") ? "IPv6" : "IPv4", __param_target: target },
    })),
  );
  return {
    ...buildJob(customer, SCRAPE_JOBS.vip, targets),
    metrics_path: "/probe",
    params: { module: [PROBE_MODULE] },
  };
}

/** The name is unique for each cluster, but the `job` label is not, so one set of rules covers all clusters. */
function buildJob(customer: string, job: string, targets: ScrapeTarget[]): object {
  return {
    job_name: `${job}-${customer}`,
    scrape_interval: "30s",
    static_configs: targets.map(({ endpoint, labels }) => ({
      targets: [endpoint],
      labels: { job, customer, ...labels },
    })),
  };
}
