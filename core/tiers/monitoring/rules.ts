import { CHECK_INTERVAL, HEARTBEAT_ALERT, OUTAGE_CHECK_INTERVAL, SCRAPE_JOBS as JOBS } from "./monitoring.ts";
import { INTEGRATIONS, type ReceiverName } from "./receivers.ts";

/*
 * Every expression keeps the `customer` label, so that one Prometheus can watch many clusters, and drops the labels of
 * the load balancer that saw the fault. Consequences of a fault are left out with `unless`. Unlike Alertmanager's
 * inhibition, that needs no set-up elsewhere, and restarts their delay when the cause ends.
 *
 * Each alert is a message, so a condition that usually affects all servers at once is one alert that lists them.
 */

export interface AlertRule {
  expr: string;
  /** Longer than a healthy rollout keeps the condition true. */
  for: string;
  severity: "critical" | "warning";
  /** In `summary` and `command`, `<name>` stands for the value of that label. */
  summary: string;
  command: string;
}

const byServer = (expr: string, ...labels: string[]): string =>
  `max by (${["customer", "datacenter", "server", ...labels].join(", ")}) (${expr})`;

const SERVER_UP = "ha_cluster:server_up";
const SERVER_NEW = "ha_cluster:server_new";
const DATACENTER_DOWN = "ha_cluster:datacenter_down";
const HEALTHY = "ha_cluster:healthy";
const FAILOVER_AGE = "ha_cluster:failover_age_seconds";
const DISK_FREE = "ha_cluster:disk_free_ratio";
const QUEUED = "ha_cluster:queued_requests";
const UPDATES_OVERDUE = "ha_cluster:security_updates_overdue";
const RECEIVER_FAILING = "ha_cluster:receiver_failing";
const BACKEND_UP = "ha_cluster:backend_up";
const BACKEND_DOWN = "ha_cluster:backend_down";
const PROBE_UP = "ha_cluster:probe_up";
const PROBE_CHECKED = "ha_cluster:probe_checked";

const HAPROXY = `job="${JOBS.haproxy}",proxy!~"metrics([.]servers)?"`;
/** HAProxy before 2.4 has no `state`. */
const BACKEND_STATUS = `haproxy_backend_status{${HAPROXY},state=~"UP|"}`;
const URL_STATUS = `probe_http_status_code{job="${JOBS.url}"}`;

const selectFailedDeliveries = (range: string, matcher = ""): string =>
  `sum by (customer, server, integration) (increase(alertmanager_notifications_failed_total{job="${JOBS.alertmanager}"${matcher}}[${range}]))`;

const OUTAGE_RECORDING_RULES: Record<string, string> = {
  [BACKEND_UP]: `max by (customer, proxy) (${BACKEND_STATUS})`,
  // A backend that has never worked is still being built, for up to an hour. One sample doesn't show that it worked,
  // because HAProxy starts with all servers up.
  [BACKEND_DOWN]: `${BACKEND_UP} == 0 and on (customer, proxy) (sum_over_time(${BACKEND_STATUS}[1h]) > 1 or count_over_time(${BACKEND_STATUS}[1h] offset 1h))`,
  [PROBE_UP]: `probe_success{job="${JOBS.vip}"} or (${URL_STATUS} > bool 0) * (${URL_STATUS} < bool 500)`,
  // A probe counts from its first success on, because its target may be new, or out of this load balancer's reach.
  // A VIP on the load balancers' own network counts after 15 minutes in any case.
  [PROBE_CHECKED]: `${PROBE_UP} and (${PROBE_UP} == 1 or count_over_time(${PROBE_CHECKED}[1h]) or count_over_time(probe_success{job="${JOBS.vip}",floating=""}[15m] offset 15m))`,
};

/** Selects the addresses and URLs that can't raise an alert, because no probe has ever reached them. */
export const UNCHECKED_PROBES = `max by (endpoint, url) (${PROBE_UP}) unless on (endpoint, url) ${PROBE_CHECKED}`;

const RECORDING_RULES: Record<string, string> = {
  [SERVER_UP]: byServer(`up{job="${JOBS.node}"}`, "role"),
  // The load balancers learn of a server before it is set up. It has an hour to answer for the first time.
  [SERVER_NEW]: `${SERVER_UP} and max_over_time(${SERVER_UP}[3h]) == 0 unless count_over_time(${SERVER_UP}[2h] offset 1h)`,
  [DATACENTER_DOWN]: `count by (customer, datacenter) (${SERVER_UP} unless ${SERVER_NEW}) > 1 unless on (customer, datacenter) ${SERVER_UP} == 1`,
  [HEALTHY]: byServer("ha_cluster_healthy", "role"),
  [FAILOVER_AGE]: `time() - ${byServer("ha_cluster_failover_timestamp_seconds")}`,
  // As in df, blocks that are reserved for root don't count.
  [DISK_FREE]: byServer(
    `node_filesystem_avail_bytes{job="${JOBS.node}"} / (node_filesystem_size_bytes - node_filesystem_free_bytes + node_filesystem_avail_bytes)`,
    "mountpoint",
  ),
  [QUEUED]: byServer(
    `ha_cluster_queued_requests or label_replace(haproxy_backend_current_queue{${HAPROXY}}, "server", "$1", "instance", "(.*)")`,
  ),
  [UPDATES_OVERDUE]: `time() - (${byServer("ha_cluster_security_updates_since_timestamp_seconds")} != 0) > 7 * 86400`,
  // When one Alertmanager fails, the next one tries, so a message is lost only if all fail. The heartbeat counts as a
  // webhook, but is too rare to fail three times in this range.
  [RECEIVER_FAILING]: `max by (customer, integration) (${selectFailedDeliveries("3m")}) > 2.9 and count by (customer, integration) (${selectFailedDeliveries("3m")} > 0) >= on (customer) group_left count by (customer) (up{job="${JOBS.alertmanager}"} == 1)`,
};

const UNLESS_SERVER_ALERTS = `unless on (customer, server) (${SERVER_UP} == 0 or ${HEALTHY} == 0)`;
const UNLESS_BACKEND_DOWN = `unless on (customer, server) (haproxy_server_status{${HAPROXY}} and on (customer, proxy) ${BACKEND_DOWN})`;
const UNLESS_MAINTENANCE = "unless on (customer, proxy) ha_cluster_maintenance";
const WRITER_BACKENDS = '"database|.+[.]writer"';
const VIP_HOLDERS = `sum by (customer, vip) (${byServer("ha_cluster_vip_held", "vip")})`;
const CLOCK_OFFSET = byServer(`node_time_seconds{job="${JOBS.node}"} - timestamp(node_time_seconds)`);

const selectResponseRate = (matcher: string): string =>
  `sum by (customer, proxy) (rate(haproxy_backend_http_responses_total{${HAPROXY}${matcher}}[2m]))`;

const byName = (expr: string): string => `max by (customer, name) (${expr})`;

/** A template that prints a check's message. As a label of the alert, a changing message would restart its delay. */
function quoteProblem(check: string, key: "server" | "name", label: string = key): string {
  const server = key === "name" ? ' on {{ . | first | label "server" }}' : "";
  return `{{ with printf "ha_cluster_problem{check='${check}',customer='%s',${key}='%s'}" $labels.customer $labels.${label} | query }}${server}: {{ . | first | label "text" }}{{ end }}`;
}

/** A template that lists the servers for which a recording rule is positive. */
function listAffectedServers(record: string): string {
  return `{{ range $index, $each := printf "${record}{customer='%s'} > 0" $labels.customer | query | sortByLabel "server" }}{{ if $index }}, {{ end }}{{ $each.Labels.server }}{{ end }}`;
}

const DESCRIBE_FAILED_REQUEST = `{{ with printf "probe_http_status_code{customer='%s',proxy='%s'} and ${PROBE_CHECKED} == 0" $labels.customer $labels.proxy | query | sortByLabel "endpoint" }}{{ with first . }}: {{ .Labels.url }} at {{ .Labels.endpoint }} {{ if .Value }}answers with status {{ .Value }}{{ else }}doesn't answer{{ end }}{{ end }}{{ end }}`;

const VERIFY = "ha-cluster verify";
const SHOW_DISK_USAGE = "ha-cluster ssh <server> sudo du -xh -d 3 -t 100M <mountpoint>";

/** Longer than a failover, and short enough for a message within two minutes. */
const OUTAGE_DELAY = "45s";

const OUTAGE_RULES: Record<string, AlertRule> = {
  BackendDown: {
    expr: `${BACKEND_DOWN}{proxy!~${WRITER_BACKENDS}}`,
    for: OUTAGE_DELAY,
    severity: "critical",
    summary: "No server of <proxy> passes its health check",
    command: VERIFY,
  },
  NoWriter: {
    expr: `${BACKEND_DOWN}{proxy=~${WRITER_BACKENDS}}`,
    for: OUTAGE_DELAY,
    severity: "critical",
    summary: "No server of <proxy> accepts writes. Find the cause before you restart anything",
    command: VERIFY,
  },
  VipUnreachable: {
    // The holder of a VIP can always reach it.
    expr: `min by (customer, vip, family) (max by (customer, vip, family, endpoint) (${PROBE_CHECKED}{job="${JOBS.vip}"} unless (${PROBE_CHECKED} == 1 and on (customer, server, vip) ha_cluster_vip_held == 1))) == 0`,
    for: OUTAGE_DELAY,
    severity: "critical",
    summary: "The <family> VIP <vip> accepts no connections on at least one of its ports",
    command: VERIFY,
  },
  ServiceDown: {
    // If this load balancer can't even connect, the fault may be its own.
    expr: `min by (customer, proxy) (${PROBE_CHECKED}{job="${JOBS.url}"} and on (customer, server, endpoint) ${PROBE_UP}{job="${JOBS.vip}"} == 1) == 0 unless ${BACKEND_UP} == 0 ${UNLESS_MAINTENANCE}`,
    for: OUTAGE_DELAY,
    severity: "critical",
    summary: `The service <proxy> is down${DESCRIBE_FAILED_REQUEST}`,
    command: "ha-cluster logs --since 15m",
  },
};

const AVAILABILITY_RULES: Record<string, AlertRule> = {
  DatacenterDown: {
    expr: DATACENTER_DOWN,
    for: "3m",
    severity: "critical",
    summary: "None of the {{ $value }} servers in <datacenter> answers",
    command: "ha-cluster status",
  },
  ServerDown: {
    // A server that is rebooted, resized or replaced on purpose says so first; see monitoring-push.sh.
    expr: `${SERVER_UP} == 0 unless ${SERVER_NEW} unless on (customer, datacenter) ${DATACENTER_DOWN} unless on (customer, server) last_over_time(ha_cluster_planned_stop[12m]) == 1`,
    for: "3m",
    severity: "critical",
    summary: "<server> is down, or its node exporter doesn't answer",
    command: VERIFY,
  },
  ServerUnhealthy: {
    expr: `${HEALTHY}{role=~"load-balancer|app-server"} == 0 ${UNLESS_BACKEND_DOWN}`,
    for: "5m",
    severity: "warning",
    summary: `<server> is unhealthy${quoteProblem("health", "server")}`,
    command: VERIFY,
  },
  ReplicaDown: {
    expr: `${HEALTHY}{role=~"database|witness|store"} == 0`,
    for: "5m",
    severity: "critical",
    summary: `<server> is not a working member of its cluster${quoteProblem("health", "server")}`,
    command: VERIFY,
  },
  ReplicaStuck: {
    expr: byServer('ha_cluster_problem{check="stuck"}'),
    for: "1m",
    severity: "warning",
    summary: `<server> held back the database's writes${quoteProblem("stuck", "server")}`,
    command: "ha-cluster ssh <server> sudo journalctl -p warning --since -30m",
  },
  StorageNotRedundant: {
    expr: `${HEALTHY}{role="storage"} == 0`,
    for: "10m",
    severity: "critical",
    summary: `The shared storage is degraded on <server>${quoteProblem("health", "server")}`,
    command: VERIFY,
  },
  HaproxyDown: {
    expr: `${byServer(`label_replace(up{job="${JOBS.haproxy}"}, "server", "$1", "instance", "(.*)")`)} == 0 ${UNLESS_SERVER_ALERTS}`,
    for: "5m",
    severity: "critical",
    summary: "HAProxy on <server> doesn't answer",
    command: VERIFY,
  },
  BackendServerDown: {
    // A writer backend shows healthy replicas as DOWN.
    expr: `max by (customer, server, proxy) (haproxy_server_status{${HAPROXY},proxy!~".+[.]writer",state="DOWN"} == 1 or haproxy_server_status{${HAPROXY},state=""} == 0) ${UNLESS_SERVER_ALERTS} unless on (customer, proxy) ${BACKEND_DOWN}`,
    for: "5m",
    severity: "warning",
    summary: "<server> fails the health check of <proxy>",
    command: VERIFY,
  },
  ServerEjected: {
    // The average keeps the alert firing while a server returns for a few seconds, and is ejected again.
    expr: `max by (customer, server) (avg_over_time(haproxy_server_status{${HAPROXY},state="MAINT"}[3m])) > 0.5 ${UNLESS_SERVER_ALERTS}`,
    for: "1m",
    severity: "warning",
    summary: "<server> is out of rotation, because it fails or delays requests that its peers serve",
    command: VERIFY,
  },
  WorkerCrashing: {
    expr: `sum by (customer, group, name) (${byServer("ha_cluster_worker_crashing", "group", "name")}) > 0`,
    for: "5m",
    severity: "critical",
    summary: "The worker <name> of <group> is in a crash loop on {{ $value }} of its servers",
    command: "ha-cluster logs --group <group> --since 15m",
  },
  WorkerNotRunning: {
    expr: "max by (customer, group, name) (ha_cluster_worker_started) == 0",
    for: "5m",
    severity: "critical",
    summary: "No server of <group> runs the worker <name>",
    command: VERIFY,
  },
  GatewayUnreachable: {
    expr: `${byServer("ha_cluster_gateway_reachable", "family")} == 0`,
    for: "2m",
    severity: "critical",
    summary: "<server> can't reach its <family> gateway",
    command: VERIFY,
  },
};

const VIP_RULES: Record<string, AlertRule> = {
  VipNotHeld: {
    // A load balancer that sends no metrics may be the holder.
    expr: `${VIP_HOLDERS} == 0 unless on (customer) ${SERVER_UP}{role="load-balancer"} == 0`,
    for: "3m",
    severity: "critical",
    summary: "No load balancer holds the VIP <vip>",
    command: VERIFY,
  },
  VipHeldTwice: {
    expr: `${VIP_HOLDERS} > 1`,
    for: "3m",
    severity: "critical",
    summary: "{{ $value }} load balancers hold the VIP <vip>, so VRRP is not passing between them",
    command: "ha-cluster status",
  },
  Failover: {
    // A Prometheus that was down at the time stays silent, because it missed DatacenterDown. Of two standbys that take
    // over at once, only the one that keeps the VIPs counts.
    expr: `min_over_time(${FAILOVER_AGE}[15m]) < 150 and on (customer, server) ha_cluster_vip_held == 1 unless on (customer) (${DATACENTER_DOWN} or max_over_time(ALERTS{alertname="DatacenterDown",alertstate="firing"}[20m]))`,
    for: "2m",
    severity: "warning",
    summary: "<server> took over the VIPs, because the active load balancer failed",
    command: VERIFY,
  },
};

const CAPACITY_RULES: Record<string, AlertRule> = {
  HighErrorRate: {
    expr: `(${selectResponseRate(',code="5xx"')} > 0.05) / ${selectResponseRate("")} > 0.05 unless ${BACKEND_UP} == 0 ${UNLESS_MAINTENANCE} unless on (customer, proxy) ALERTS{alertname="ServiceDown",alertstate="firing"}`,
    for: "5m",
    severity: "critical",
    summary: "{{ $value | humanizePercentage }} of the requests to <proxy> fail with a 5xx status",
    command: "ha-cluster logs --since 15m",
  },
  RequestsQueued: {
    expr: `sum by (customer) (${QUEUED} and min_over_time(${QUEUED}[3m]) > 0)`,
    for: "2m",
    severity: "warning",
    summary: `{{ $value }} requests wait on ${listAffectedServers(QUEUED)}, because the application can't keep up`,
    command: "ha-cluster logs --since 15m",
  },
  DatabaseConnectionsHigh: {
    // Automatically sized applications may use up to 90%; see planDatabaseShare.ts.
    expr: `${byServer("ha_cluster_database_connections / ha_cluster_database_connection_limit")} > 0.9`,
    for: "2m",
    severity: "warning",
    summary:
      "{{ $value | humanizePercentage }} of the database connections on <server> are in use. Look for slow queries, or raise max_connections",
    command: "ha-cluster logs --slow-queries --since 15m",
  },
  DiskAlmostFull: {
    expr: `${DISK_FREE} < 0.1 or ${byServer(`node_filesystem_files_free{job="${JOBS.node}"} / node_filesystem_files`, "mountpoint")} < 0.1`,
    for: "5m",
    severity: "critical",
    summary: "<mountpoint> on <server> has {{ $value | humanizePercentage }} of its space or inodes left",
    command: SHOW_DISK_USAGE,
  },
  DatabaseDiskFull: {
    expr: byServer('ha_cluster_problem{check="reserve"}'),
    for: "1m",
    severity: "critical",
    summary: `The database on <server> is out of disk space${quoteProblem("reserve", "server")}`,
    command: "ha-cluster ssh <server> sudo du -xh -d 3 -t 100M /var",
  },
  DiskFillingUp: {
    // The delay is longer than the range, so a single jump, such as a new release, is not reported.
    expr: `${DISK_FREE} < 0.4 and predict_linear(${DISK_FREE}[20m], 12 * 3600) < 0`,
    for: "30m",
    severity: "warning",
    summary: "<mountpoint> on <server> has {{ $value | humanizePercentage }} left, and will be full within 12 hours",
    command: SHOW_DISK_USAGE,
  },
  OutOfMemory: {
    expr: `${byServer(`increase(node_vmstat_oom_kill{job="${JOBS.node}"}[15m])`)} > 0`,
    for: "1m",
    severity: "warning",
    summary: "The kernel of <server> killed a process for lack of memory",
    command: "ha-cluster ssh <server> sudo journalctl -k -g oom",
  },
  ClockDrift: {
    // Relative to the median, because Prometheus's own clock may be the wrong one.
    expr: `abs(${CLOCK_OFFSET} - on (customer) group_left quantile by (customer) (0.5, ${CLOCK_OFFSET})) > 2`,
    for: "10m",
    severity: "warning",
    summary: "The clock of <server> is {{ $value | humanizeDuration }} apart from the other servers",
    command: "ha-cluster ssh <server> timedatectl",
  },
};

const MAINTENANCE_RULES: Record<string, AlertRule> = {
  BackupFailing: {
    expr: `${byName("ha_cluster_backup_failing")} == 1`,
    for: "15m",
    severity: "warning",
    summary: `Backups of <name> fail${quoteProblem("backup", "name")}`,
    command: "ha-cluster backup now",
  },
  BackupRepositoryDamaged: {
    expr: `${byName("ha_cluster_backup_repository_damaged")} == 1`,
    for: "1m",
    severity: "critical",
    summary: `The backup repository is damaged, so new backups may be unreadable. Its check fails${quoteProblem("repository", "name")}`,
    command: VERIFY,
  },
  BackupStale: {
    expr: `${byName("ha_cluster_backup_due_timestamp_seconds")} < time()`,
    for: "2h",
    severity: "critical",
    summary: "The backup of <name> is more than two hours overdue",
    command: "ha-cluster backup now",
  },
  RecoveryGap: {
    // After a change of backup node, there is a gap until the previous one has uploaded its log. A check that runs
    // meanwhile stands for ten minutes.
    expr: `${byName("ha_cluster_recovery_gap")} == 1`,
    for: "20m",
    severity: "warning",
    summary: `Point-in-time recovery of <name> has a gap${quoteProblem("gap", "name")}`,
    command: "ha-cluster backup now",
  },
  TestRestoreFailed: {
    expr: `${byName("ha_cluster_test_restore_failed_timestamp_seconds")} > ${byName("max_over_time(ha_cluster_test_restore_passed_timestamp_seconds[1d])")}`,
    for: "1m",
    severity: "critical",
    summary: `The test restore of <name> failed${quoteProblem("test-restore", "name")}`,
    command: "ha-cluster backup check",
  },
  // Only the server that ran a job knows of the run, so the ranges remember servers that have gone since.
  JobFailed: {
    expr: `max by (customer, group, name) (ha_cluster_job_failed_timestamp_seconds > time() - 86400) >= max by (customer, group, name) (max_over_time(ha_cluster_job_ended_timestamp_seconds[25h]))`,
    for: "2m",
    severity: "warning",
    summary: `The last run of the job <name> failed${quoteProblem("job", "name")}`,
    command: "ha-cluster logs --group <group> --since yesterday",
  },
  JobMissed: {
    // A run that is still going skips the next ones, which is tolerated for six hours.
    expr: `time() - max by (customer, group, name) (max_over_time(ha_cluster_job_due_timestamp_seconds[25h])) > 6 * 3600 * max by (customer, group, name) (ha_cluster_job_running) + 120`,
    for: "10m",
    severity: "warning",
    summary: "No server of <group> has started the job <name>, which was due {{ $value | humanizeDuration }} ago",
    command: "ha-cluster logs --group <group> --since yesterday",
  },
  CertificateRenewalFailing: {
    expr: `${byName("ha_cluster_certificate_renewal_failing")} == 1`,
    for: "1h",
    severity: "warning",
    summary: `The certificate <name> is not being issued or renewed${quoteProblem("renewal", "name")}`,
    command: VERIFY,
  },
  CertificateExpiring: {
    // ACME renews with a third of the lifetime left.
    expr: "min by (customer, name) (ha_cluster_certificate_expiry_timestamp_seconds - time() < clamp_max(ha_cluster_certificate_lifetime_seconds / 4, 30 * 86400))",
    for: "15m",
    severity: "critical",
    summary:
      "The certificate <name> {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}",
    command: "ha-cluster status",
  },
  SecurityUpdatesPending: {
    expr: `count by (customer) (${UPDATES_OVERDUE})`,
    for: "15m",
    severity: "warning",
    summary: `Security updates have been pending for more than a week on ${listAffectedServers(UPDATES_OVERDUE)}`,
    command: "ha-cluster patch",
  },
  MetricsStale: {
    expr: `${byServer(`${SERVER_UP} == 1 unless on (customer, server) (node_time_seconds - ignoring (collector) ha_cluster_collected_timestamp_seconds{collector="health"} < 300 and node_time_seconds - ignoring (collector) ha_cluster_collected_timestamp_seconds{collector="slow"} < 1800)`)} or ${byServer(`up{job=~"${JOBS.vip}|${JOBS.alertmanager}"} == 0`)} unless on (customer, server) ${SERVER_UP} == 0`,
    for: "10m",
    severity: "warning",
    summary: "A monitoring service or timer on <server> has stopped reporting, so faults can go unnoticed",
    command: VERIFY,
  },
  NotificationsFailing: {
    // This alert goes to the failing receiver too, which keeps it firing until a delivery succeeds. It is critical,
    // because the receivers that still work may get nothing else.
    expr: `max_over_time(${RECEIVER_FAILING}[3m]) or label_replace(min by (customer) (ha_cluster_mail_server_failing) == 1, "integration", "email", "", "")`,
    for: "30s",
    severity: "critical",
    summary: `The load balancers can't deliver <integration> notifications${quoteProblem("receiver", "name", "integration")}`,
    command: "ha-cluster alerts test",
  },
  HeartbeatFailing: {
    expr: `min by (customer) (${selectFailedDeliveries("5m", ',integration="webhook"')}) > 0 unless on (customer) max_over_time(${RECEIVER_FAILING}{integration="webhook"}[10m])`,
    for: "15m",
    severity: "warning",
    summary: "The load balancers' calls to the heartbeat URL fail",
    command: "ha-cluster alerts test",
  },
};

const OTHER_RULES = { ...AVAILABILITY_RULES, ...VIP_RULES, ...CAPACITY_RULES, ...MAINTENANCE_RULES };

export const ALERT_RULES = { ...OUTAGE_RULES, ...OTHER_RULES };

interface RuleGroup {
  name: string;
  interval: string;
  rules: { expr: string }[];
}

/**
 * Builds the groups of a Prometheus rule file. Without `receivers`, there is no heartbeat, and they are the same for
 * every cluster.
 */
export function buildRuleGroups(receivers?: readonly ReceiverName[]): RuleGroup[] {
  return [
    {
      name: "ha-cluster-outages",
      interval: OUTAGE_CHECK_INTERVAL,
      rules: buildRules(OUTAGE_RECORDING_RULES, OUTAGE_RULES),
    },
    {
      name: "ha-cluster",
      interval: CHECK_INTERVAL,
      rules: [...buildRules(RECORDING_RULES, OTHER_RULES), ...(receivers ? [buildHeartbeatRule(receivers)] : [])],
    },
  ];
}

function buildRules(recordingRules: Record<string, string>, alertRules: Record<string, AlertRule>): RuleGroup["rules"] {
  const expandLabels = (text: string): string => text.replaceAll(/<(\w+)>/g, "{{ $$labels.$1 }}");
  const records = Object.entries(recordingRules).map(([record, expr]) => ({ record, expr }));
  const alerts = Object.entries(alertRules).map(([alert, { severity, summary, command, ...condition }]) => ({
    alert,
    ...condition,
    labels: { severity },
    annotations: { summary: expandLabels(summary), command: expandLabels(command) },
  }));
  return [...records, ...alerts];
}

/** The heartbeat stops when every receiver fails. It needs a stored sample, so also when Prometheus can't scrape or write. */
function buildHeartbeatRule(receivers: readonly ReceiverName[]): { alert: string; expr: string } {
  const integrations = receivers.map((name) => INTEGRATIONS[name]).join("|");
  const failing = `ALERTS{alertname="NotificationsFailing",alertstate="firing",integration=~"${integrations}"}`;
  return {
    alert: HEARTBEAT_ALERT,
    expr: `max by (customer) (up) == 1 unless count by (customer) (${failing}) == ${receivers.length}`,
  };
}
