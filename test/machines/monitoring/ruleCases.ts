/** Series in promtool's notation, without the `customer` label. A value `a+b` starts at a and grows by b each minute. */
export type Series = Record<string, string>;

export interface RuleCase {
  /** The only alert that may fire. */
  alert: string;
  /** The minute at which it must be firing. Faults begin at minute 2. */
  minute: number;
  /** The faulty values of all series that match each pattern. */
  fault: Series;
  labels: Record<string, string>;
  summary: string;
}

const SERVERS = {
  lb1: "load-balancer",
  lb2: "load-balancer",
  db1: "database",
  db2: "database",
  app1: "app-server",
  storage1: "storage",
};
const DAY = 86_400;
const LONG_AGO = `${-100 * DAY}`;

function formatProbe(vip: string, port: number): string {
  const [family, host] = vip.includes(":") ? ["IPv6", `[${vip}]`] : ["IPv4", vip];
  return `vip="${vip}",family="${family}",endpoint="${host}:${port}"`;
}

function describeServer(name: string, role: string): Series {
  const target = `instance="${name}",datacenter="dc${name.at(-1)!}",role="${role}"`;
  const ofJob = (job: string, series: Series): [string, string][] =>
    Object.entries(series).map(([key, value]) => {
      const [metric, labels = ""] = key.split(/ (.*)/);
      return [
        `${metric!}{job="ha-cluster-${job}",${target},${job === "haproxy" ? "" : `server="${name}",`}${labels}}`,
        value,
      ];
    });
  const common = ofJob("node", {
    up: "1",
    ha_cluster_healthy: "1",
    node_time_seconds: "0+60",
    ha_cluster_planned_stop: "0",
    node_vmstat_oom_kill: "3",
    'node_filesystem_size_bytes mountpoint="/"': "1000",
    'node_filesystem_free_bytes mountpoint="/"': "390",
    'node_filesystem_avail_bytes mountpoint="/"': "390",
    'node_filesystem_files mountpoint="/"': "100",
    'node_filesystem_files_free mountpoint="/"': "80",
    'ha_cluster_collected_timestamp_seconds collector="health"': "0+60",
    'ha_cluster_collected_timestamp_seconds collector="slow"': "-600+60",
    ha_cluster_security_updates_since_timestamp_seconds: name === "db1" ? `${-DAY}` : "0",
    'ha_cluster_problem check="health",text="broken"': "_",
    ...(role === "database" && {
      ha_cluster_database_connections: "180",
      ha_cluster_database_connection_limit: "200",
      'ha_cluster_backup_failing name="database"': "0",
      'ha_cluster_problem check="backup",name="database",text="refused"': "_",
      'ha_cluster_problem check="reserve",name="database",text="writes are refused"': "_",
      'ha_cluster_problem check="stuck",name="database",text="its disk hung"': "_",
      'ha_cluster_recovery_gap name="database"': "0",
      'ha_cluster_backup_repository_damaged name="database"': "0",
      'ha_cluster_problem check="repository",name="database",text="pack 80d3: does not exist"': "_",
      'ha_cluster_backup_due_timestamp_seconds name="database"': `${DAY}`,
      // A test failed on db1, and a later one passed on db2.
      'ha_cluster_test_restore_failed_timestamp_seconds name="database"': name === "db1" ? "-200" : LONG_AGO,
      'ha_cluster_test_restore_passed_timestamp_seconds name="database"': name === "db2" ? "-100" : LONG_AGO,
    }),
    ...(role === "app-server" && {
      ha_cluster_queued_requests: "0",
      'ha_cluster_worker_started group="app",name="mail"': "1",
      'ha_cluster_worker_crashing group="app",name="mail"': "0",
      'ha_cluster_job_running group="app",name="mail"': "0",
      'ha_cluster_job_due_timestamp_seconds group="app",name="mail"': "60+60",
      'ha_cluster_job_ended_timestamp_seconds group="app",name="mail"': "0+60",
      'ha_cluster_job_failed_timestamp_seconds group="app",name="mail"': "-60",
    }),
  });
  if (role !== "load-balancer") return Object.fromEntries(common);
  return Object.fromEntries([
    ...common,
    ...ofJob("node", {
      'ha_cluster_vip_held vip="2001:db8::1"': name === "lb2" ? "1" : "0",
      ha_cluster_failover_timestamp_seconds: LONG_AGO,
      'ha_cluster_gateway_reachable family="ipv4"': "1",
      ha_cluster_mail_server_failing: "0",
      'ha_cluster_maintenance proxy="web"': "_",
      'ha_cluster_problem check="receiver",name="email",text="Login denied"': "_",
      'ha_cluster_certificate_renewal_failing name="www"': "0",
      'ha_cluster_certificate_lifetime_seconds name="www"': `${45 * DAY}`,
      'ha_cluster_certificate_expiry_timestamp_seconds name="www"': `${15 * DAY}`,
    }),
    ...ofJob("vip", {
      up: "1",
      [`probe_success ${formatProbe("2001:db8::1", 80)}`]: "1",
      [`probe_success ${formatProbe("2001:db8::1", 443)}`]: "1",
      [`probe_success ${formatProbe("203.0.113.1", 443)},floating="true"`]: "1",
    }),
    ...ofJob("url", {
      [`probe_http_status_code ${formatProbe("2001:db8::1", 443)},proxy="web",url="https://www/"`]: "404",
      [`probe_http_status_code ${formatProbe("203.0.113.1", 443)},proxy="web",url="https://www/",floating="true"`]:
        "200",
    }),
    ...ofJob("alertmanager", {
      up: "1",
      'alertmanager_notifications_failed_total integration="email"': "1",
      'alertmanager_notifications_failed_total integration="webhook"': "0",
    }),
    ...ofJob("haproxy", {
      up: "1",
      'haproxy_server_status proxy="web",server="app1",state="DOWN"': "0",
      'haproxy_server_status proxy="web",server="app1",state="MAINT"': "0",
      'haproxy_server_status proxy="database.writer",server="db1",state="DOWN"': "1",
      'haproxy_server_status proxy="database.readers",server="db2",state="DOWN"': "0",
      'haproxy_backend_status proxy="web",state="UP"': "1",
      'haproxy_backend_status proxy="database.writer",state="UP"': "1",
      'haproxy_backend_current_queue proxy="web"': "0",
      'haproxy_backend_http_responses_total proxy="web",code="2xx"': "0+600",
      'haproxy_backend_http_responses_total proxy="web",code="5xx"': "0+6",
    }),
  ]);
}

export const HEALTHY_CLUSTER: Series = Object.fromEntries(
  Object.entries(SERVERS).flatMap(([name, role]) => Object.entries(describeServer(name, role))),
);

const on = (server: keyof typeof SERVERS) => ({ server, datacenter: `dc${server.at(-1)!}` });
const withRole = (server: keyof typeof SERVERS) => ({ ...on(server), role: SERVERS[server] });
const unhealthy = (server: string): Series => ({ [`healthy.*${server}`]: "0", [`problem.*${server}.*health`]: "1" });
const [VIP, DATABASE, JOB] = [{ vip: "2001:db8::1" }, { name: "database" }, { group: "app", name: "mail" }];
const DB2_FAILS_CHECK = { 'server_status.*lb1.*server="db2"': "1" };
const TAKEOVER = { "held.*lb1": "1", "failover.*lb1": "120" };
const ROOT_DISK = { ...on("db1"), mountpoint: "/" };

const WEB = { proxy: "web" };

const CASES: [string, number, Series, RuleCase["labels"], string][] = [
  [
    "BackendDown",
    12,
    {
      "backend_status.*web": "0",
      "server_status.*web.*DOWN": "1",
      status_code: "503",
      "5xx": "200+200",
      ...unhealthy("app1"),
    },
    WEB,
    "No server of web passes its health check",
  ],
  [
    "NoWriter",
    3,
    { "backend_status.*writer": "0" },
    { proxy: "database.writer" },
    "No server of database.writer accepts writes. Find the cause before you restart anything",
  ],
  [
    "VipUnreachable",
    3,
    { "(success|status_code).*lb1.*:1]:443": "0" },
    { ...VIP, family: "IPv6" },
    "The IPv6 VIP 2001:db8::1 accepts no connections on at least one of its ports",
  ],
  [
    "VipUnreachable",
    70,
    { floating: "0" },
    { vip: "203.0.113.1", family: "IPv4" },
    "The IPv4 VIP 203.0.113.1 accepts no connections on at least one of its ports",
  ],
  [
    "ServiceDown",
    12,
    { status_code: "500", "5xx": "200+200" },
    WEB,
    "The service web is down: https://www/ at 203.0.113.1:443 answers with status 500",
  ],
  [
    "ServiceDown",
    3,
    { "status_code.*IPv6": "0" },
    WEB,
    "The service web is down: https://www/ at [2001:db8::1]:443 doesn't answer",
  ],
  [
    "DatacenterDown",
    16,
    { "^up.*dc2": "0", dc2: "_", ...TAKEOVER, ...DB2_FAILS_CHECK },
    { datacenter: "dc2" },
    "None of the 2 servers in dc2 answers",
  ],
  [
    "ServerDown",
    8,
    { "^up.*db2": "0", 'instance="db2"': "_", ...DB2_FAILS_CHECK },
    withRole("db2"),
    "db2 is down, or its node exporter doesn't answer",
  ],
  ["ServerUnhealthy", 8, unhealthy("app1"), withRole("app1"), "app1 is unhealthy: broken"],
  [
    "ReplicaDown",
    8,
    { ...unhealthy("db2"), ...DB2_FAILS_CHECK },
    withRole("db2"),
    "db2 is not a working member of its cluster: broken",
  ],
  [
    "ReplicaStuck",
    4,
    { "problem.*db1.*stuck": "1" },
    { datacenter: "dc1", server: "db1" },
    "db1 held back the database's writes: its disk hung",
  ],
  [
    "StorageNotRedundant",
    13,
    unhealthy("storage1"),
    withRole("storage1"),
    "The shared storage is degraded on storage1: broken",
  ],
  ["HaproxyDown", 8, { "^up.*haproxy.*lb1": "0" }, on("lb1"), "HAProxy on lb1 doesn't answer"],
  [
    "BackendServerDown",
    8,
    DB2_FAILS_CHECK,
    { server: "db2", proxy: "database.readers" },
    "db2 fails the health check of database.readers",
  ],
  [
    "ServerEjected",
    5,
    { 'server_status.*lb1.*"MAINT"': "1" },
    { server: "app1" },
    "app1 is out of rotation, because it fails or delays requests that its peers serve",
  ],
  ["WorkerCrashing", 8, { worker_crashing: "1" }, JOB, "The worker mail of app is in a crash loop on 1 of its servers"],
  ["WorkerNotRunning", 8, { worker_started: "0" }, JOB, "No server of app runs the worker mail"],
  [
    "GatewayUnreachable",
    5,
    { "gateway.*lb1": "0" },
    { ...on("lb1"), family: "ipv4" },
    "lb1 can't reach its ipv4 gateway",
  ],
  ["VipNotHeld", 6, { vip_held: "0" }, VIP, "No load balancer holds the VIP 2001:db8::1"],
  [
    "VipHeldTwice",
    6,
    { vip_held: "1" },
    VIP,
    "2 load balancers hold the VIP 2001:db8::1, so VRRP is not passing between them",
  ],
  [
    "Failover",
    5,
    { ...TAKEOVER, "held.*lb2": "0" },
    on("lb1"),
    "lb1 took over the VIPs, because the active load balancer failed",
  ],
  ["HighErrorRate", 9, { "5xx": "200+200" }, { proxy: "web" }, "25% of the requests to web fail with a 5xx status"],
  [
    "RequestsQueued",
    8,
    { queued_requests: "10+5", "current_queue.*lb2": "7" },
    {},
    "47 requests wait on app1, lb2, because the application can't keep up",
  ],
  [
    "DatabaseConnectionsHigh",
    5,
    { "database_connections.*db1": "190" },
    on("db1"),
    "95% of the database connections on db1 are in use. Look for slow queries, or raise max_connections",
  ],
  ["DiskAlmostFull", 40, { "(avail|free)_bytes.*db1": "50" }, ROOT_DISK, "/ on db1 has 5% of its space or inodes left"],
  ["DiskAlmostFull", 8, { "files_free.*db1": "2" }, ROOT_DISK, "/ on db1 has 2% of its space or inodes left"],
  [
    "DatabaseDiskFull",
    4,
    { "problem.*db1.*reserve": "1" },
    { datacenter: "dc1", server: "db1" },
    "The database on db1 is out of disk space: writes are refused",
  ],
  [
    "DiskFillingUp",
    42,
    { "(avail|free)_bytes.*db1": "380-2" },
    ROOT_DISK,
    "/ on db1 has 30% left, and will be full within 12 hours",
  ],
  ["OutOfMemory", 4, { "oom_kill.*app1": "4" }, on("app1"), "The kernel of app1 killed a process for lack of memory"],
  ["ClockDrift", 13, { "node_time.*db1": "125+60" }, on("db1"), "The clock of db1 is 5s apart from the other servers"],
  [
    "BackupFailing",
    18,
    { backup_failing: "1", "problem.*db1.*backup": "1" },
    DATABASE,
    "Backups of database fail on db1: refused",
  ],
  [
    "BackupRepositoryDamaged",
    4,
    { "repository_damaged.*db1": "1", "problem.*db1.*repository": "1" },
    DATABASE,
    "The backup repository is damaged, so new backups may be unreadable. Its check fails on db1: pack 80d3: does not exist",
  ],
  ["BackupStale", 123, { backup_due: "0" }, DATABASE, "The backup of database is more than two hours overdue"],
  ["RecoveryGap", 23, { "recovery_gap.*db1": "1" }, DATABASE, "Point-in-time recovery of database has a gap"],
  ["TestRestoreFailed", 4, { "restore_failed.*db1": "100" }, DATABASE, "The test restore of database failed"],
  ["JobFailed", 5, { job_failed: "120+60" }, JOB, "The last run of the job mail failed"],
  ["JobMissed", 16, { job_due: "120" }, JOB, "No server of app has started the job mail, which was due 14m 0s ago"],
  [
    "CertificateRenewalFailing",
    63,
    { "renewal_failing.*lb2": "1" },
    { name: "www" },
    "The certificate www is not being issued or renewed",
  ],
  [
    "CertificateExpiring",
    20,
    { expiry: `${10 * DAY + 1200}` },
    { name: "www" },
    "The certificate www expires in 10d 0h 0m 0s",
  ],
  [
    "SecurityUpdatesPending",
    18,
    { "updates_since.*db": `${-8 * DAY}` },
    {},
    "Security updates have been pending for more than a week on db1, db2",
  ],
  [
    "MetricsStale",
    18,
    { "collected.*db1.*health": "60" },
    on("db1"),
    "A monitoring service or timer on db1 has stopped reporting, so faults can go unnoticed",
  ],
  [
    "NotificationsFailing",
    6,
    { "notifications_failed.*email": "3+2" },
    { integration: "email" },
    "The load balancers can't deliver email notifications",
  ],
  [
    "NotificationsFailing",
    3,
    { mail_server_failing: "1", "problem.*lb1.*receiver": "1" },
    { integration: "email" },
    "The load balancers can't deliver email notifications on lb1: Login denied",
  ],
  [
    "HeartbeatFailing",
    18,
    { "notifications_failed.*webhook": "1+0.5" },
    {},
    "The load balancers' calls to the heartbeat URL fail",
  ],
];

export const RULE_CASES = CASES.map(([alert, minute, fault, labels, summary]): RuleCase => ({
  alert,
  minute,
  fault,
  labels,
  summary,
}));
