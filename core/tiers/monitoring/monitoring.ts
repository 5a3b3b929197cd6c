/** The folder of all monitoring files on a server, except secrets and systemd units. */
export const MONITORING_DIR = "/etc/ha-cluster/monitoring";

export const PROMETHEUS_CONFIG_FILE = `${MONITORING_DIR}/prometheus.yml`;

/** Prometheus, Alertmanager's API and the blackbox exporter listen only on 127.0.0.1. */
export const MONITORING_PORTS = { prometheus: 9090, alertmanager: 9093, gossip: 9094, node: 9100, blackbox: 9115 };

/** The values of the `job` label. */
export const SCRAPE_JOBS = {
  node: "ha-cluster-node",
  haproxy: "ha-cluster-haproxy",
  vip: "ha-cluster-vip",
  alertmanager: "ha-cluster-alertmanager",
};

/** The alert that always fires, and goes only to `monitoring.alerts.heartbeat`. */
export const HEARTBEAT_ALERT = "Heartbeat";

/** The alert that an operator sends to test the receivers. */
export const TEST_ALERT = "TestAlert";

/** Whether a server with these files runs Prometheus and Alertmanager. */
export function hasAlerts(files: readonly { path: string }[]): boolean {
  return files.some(({ path }) => path === PROMETHEUS_CONFIG_FILE);
}
