import {
  CHECK_INTERVAL,
  OUTAGE_CHECK_INTERVAL,
  FLOATING_IP_TARGETS_FILE,
  formatNodeMetricsPath,
  MONITORING_PORTS as PORTS,
  SCRAPE_JOBS,
} from "./monitoring.ts";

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
  vips: readonly ProbedEndpoint[];
}

/** An `address:port` on which a VIP serves clients. */
export interface ProbedEndpoint {
  address: string;
  endpoint: string;
  /** Whether the address is a floating IP, which some clouds don't let the cluster itself reach. */
  isFloating?: boolean;
  requests?: readonly { service: string; scheme: string; host?: string; path: string }[];
}

interface ScrapeTarget {
  endpoint: string;
  labels: Record<string, string>;
}

/** Debian's configuration of the blackbox exporter has the same `tcp_connect`. */
export const PROBE_MODULES = {
  tcp_connect: { prober: "tcp", timeout: "3s" },
  // A redirect would leave the probed address. Certificates have their own alerts, and may come from a private CA.
  url: {
    prober: "http",
    http: {
      follow_redirects: false,
      tls_config: { insecure_skip_verify: true },
      headers: { "User-Agent": "ha-cluster-probe" },
    },
  },
};

/** The HAProxy metrics that the rules and `status --html` need. */
const KEPT_HAPROXY_METRICS =
  "haproxy_(server_status|frontend_(http_re.*|denied_connections_total)|backend_(status|current_queue|http_re.*|.*_time_average_seconds))";

const toTarget = (port: number) => (server: MonitoredServer) => ({
  endpoint: `${server.internal}:${port}`,
  labels: buildServerLabels(server),
});

/** Builds the `scrape_configs` of a load balancer. All watch the same things, so they raise identical alerts. */
export function buildInternalScrapeConfigs(
  cluster: MonitoredCluster,
  self: MonitoredServer,
  isRouted: boolean,
): object[] {
  const { customer, servers, balancers } = cluster;
  const keep = (regex: string) => ({
    metric_relabel_configs: [{ source_labels: ["__name__"], regex, action: "keep" }],
  });
  return [
    buildJob(customer, SCRAPE_JOBS.node, servers.map(toTarget(PORTS.node))),
    { ...buildHaproxyJob(cluster), ...keep(KEPT_HAPROXY_METRICS) },
    {
      ...buildProbeJob(customer, listInternalProbes(cluster, self)),
      ...keep("probe_(success|http_status_code)"),
      ...(isRouted && { file_sd_configs: [{ files: [FLOATING_IP_TARGETS_FILE] }] }),
    },
    {
      ...buildJob(customer, SCRAPE_JOBS.alertmanager, balancers.map(toTarget(PORTS.alertmanager))),
      ...keep("alertmanager_notifications_.*"),
    },
  ];
}

/** Builds the content of a `file_sd_configs` file that probes these VIPs. */
export function buildProbeTargetGroups(cluster: MonitoredCluster, self: MonitoredServer): object[] {
  return buildTargetGroups(cluster.customer, SCRAPE_JOBS.vip, listInternalProbes(cluster, self));
}

/**
 * Connects from every load balancer, because the result depends on the path. Requests URLs only from this one, because
 * the answer doesn't, and each request is work for the application.
 */
function listInternalProbes({ balancers, vips }: MonitoredCluster, self: MonitoredServer): ScrapeTarget[] {
  const own = toTarget(PORTS.blackbox)(self);
  const requests = vips.flatMap((vip) =>
    (vip.requests ?? []).map(({ service, scheme, host, path }) =>
      buildProbe(own, vip, {
        job: SCRAPE_JOBS.url,
        proxy: service,
        url: `${scheme}://${host ?? vip.endpoint}${path}`,
        __param_module: "url",
        __param_target: `${scheme}://${vip.endpoint}${path}`,
        ...(host !== undefined && { __param_hostname: host }),
      }),
    ),
  );
  return [
    ...balancers.map(toTarget(PORTS.blackbox)).flatMap((from) => vips.map((vip) => buildProbe(from, vip))),
    ...requests,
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
  const exporter = { endpoint: blackboxEndpoint, labels: { server: blackboxEndpoint } };
  return [
    ...(targets.length > 0 ? [buildJob(cluster.customer, SCRAPE_JOBS.node, targets)] : []),
    buildHaproxyJob(cluster),
    buildProbeJob(
      cluster.customer,
      cluster.vips.map((vip) => buildProbe(exporter, vip)),
    ),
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
  return buildJob(customer, SCRAPE_JOBS.haproxy, targets, OUTAGE_CHECK_INTERVAL);
}

function buildProbe(
  exporter: ScrapeTarget,
  { address, endpoint, isFloating }: ProbedEndpoint,
  labels = {},
): ScrapeTarget {
  return {
    endpoint: exporter.endpoint,
    labels: {
      ...exporter.labels,
      vip: address,
      family: address.includes(":") ? "IPv6" : "IPv4",
      endpoint,
      ...(isFloating && { floating: "true" }),
      __param_module: "tcp_connect",
      __param_target: endpoint,
      ...labels,
    },
  };
}

function buildProbeJob(customer: string, probes: ScrapeTarget[]): object {
  return { ...buildJob(customer, SCRAPE_JOBS.vip, probes, OUTAGE_CHECK_INTERVAL), metrics_path: "/probe" };
}

/** The name is unique for each cluster, but the `job` label is not, so one set of rules covers all clusters. */
function buildJob(customer: string, job: string, targets: ScrapeTarget[], interval = CHECK_INTERVAL): object {
  return {
    job_name: `${job}-${customer}`,
    scrape_interval: interval,
    static_configs: buildTargetGroups(customer, job, targets),
  };
}

function buildTargetGroups(customer: string, job: string, targets: ScrapeTarget[]): object[] {
  return targets.map(({ endpoint, labels }) => ({ targets: [endpoint], labels: { job, customer, ...labels } }));
}
