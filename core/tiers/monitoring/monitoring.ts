import type { z } from "zod";
import type { ReceiverName } from "./receivers.ts";
import type { monitoringSchema } from "./schema.ts";

/** The folder of the monitoring configuration. The daemons could not read it in /etc/ha-cluster, which is private. */
export const MONITORING_DIR = "/etc/prometheus/ha-cluster";

export const PROMETHEUS_CONFIG_FILE = `${MONITORING_DIR}/prometheus.yml`;

/** The probe targets of a routed cluster's floating IPs, which no bundle contains. */
export const FLOATING_IP_TARGETS_FILE = `${MONITORING_DIR}/floating-ips.json`;

/** Prometheus listens on 127.0.0.1, the others on the internal address, and Alertmanager's API on both. */
export const MONITORING_PORTS = { prometheus: 9090, alertmanager: 9093, gossip: 9094, node: 9100, blackbox: 9115 };

/** The values of the `job` label. */
export const SCRAPE_JOBS = {
  node: "ha-cluster-node",
  haproxy: "ha-cluster-haproxy",
  vip: "ha-cluster-vip",
  url: "ha-cluster-url",
  alertmanager: "ha-cluster-alertmanager",
};

/** How often metrics are scraped and rules are evaluated. monitoring-push.sh waits for the first of these. */
export const CHECK_INTERVAL = "30s";
export const OUTAGE_CHECK_INTERVAL = "15s";

/** The alert that fires while alerts can be delivered, and goes only to `monitoring.alerts.heartbeat`. */
export const HEARTBEAT_ALERT = "Heartbeat";

/** The alert that an operator sends to test the receivers. */
export const TEST_ALERT = "TestAlert";

/** Whether a server with these files runs Prometheus and Alertmanager. */
export function hasAlerts(files: readonly { path: string }[]): boolean {
  return files.some(({ path }) => path === PROMETHEUS_CONFIG_FILE);
}

/** The HAProxy backend that forwards an external Prometheus to the node exporters. haproxy-state.sh knows this name. */
export const NODE_METRICS_BACKEND = "metrics.servers";

export const formatNodeMetricsPath = (hostname: string): string => `/servers/${hostname}/metrics`;

export interface MonitoringSpec extends Omit<z.output<typeof monitoringSchema>, "alerts" | "exposeServers"> {
  exposeServers?: true;
  /** Set if there are alerts. The receivers' settings are among the secrets. */
  receivers?: ReceiverName[];
}

export function needsNodeExporters({ receivers, exposeServers }: MonitoringSpec): boolean {
  return receivers !== undefined || exposeServers === true;
}

/** The units that run continuously. */
export const MONITORING_UNITS = [
  "ha-cluster-metrics-health.timer",
  "ha-cluster-metrics-slow.timer",
  "prometheus-node-exporter.service",
  "prometheus-blackbox-exporter.service",
  "prometheus-alertmanager.service",
  "prometheus.service",
];
