import { HEARTBEAT_ALERT, MONITORING_PORTS, TEST_ALERT } from "../../core/tiers/monitoring/monitoring.ts";
import { UNCHECKED_PROBES } from "../../core/tiers/monitoring/rules.ts";
import { buildGetCommand, type MonitoringAccess, queryBalancers, readJsonResponses } from "./monitoringAccess.ts";

/** The output of `ha-cluster alerts --json`, documented in docs/alerts-and-json.md. */
export interface AlertStatus {
  /** The most urgent alert comes first. Alerts that another one explains (inhibits) are left out. */
  firing: FiringAlert[];
  silences: AlertSilence[];
  /** The addresses and URLs that no probe has reached yet, and that therefore raise no alert. Absent if there are none. */
  notChecked?: UncheckedProbe[];
  /** Set if no load balancer answered, in which case the empty lists mean nothing. */
  error?: string;
}

export interface UncheckedProbe {
  /** An `address:port`. */
  endpoint: string;
  /** Absent if the port has no HTTP service. */
  url?: string;
}

export interface FiringAlert {
  name: string;
  severity: string;
  server: string | null;
  summary: string;
  /** What to run next. */
  command: string;
  since: string;
  silenced: boolean;
  labels: Record<string, string>;
}

export interface AlertSilence {
  id: string;
  /** In Alertmanager's notation, such as `server=acme-db-dc1`. */
  matchers: string[];
  until: string;
  author: string;
  comment: string;
}

interface AlertmanagerAlert {
  fingerprint: string;
  labels: Record<string, string>;
  annotations: Record<string, string>;
  startsAt: string;
  status: { silencedBy: string[] };
}

export interface AlertmanagerSilence {
  id: string;
  matchers: { name: string; value: string; isRegex: boolean; isEqual: boolean }[];
  endsAt: string;
  createdBy: string;
  comment: string;
  status: { state: string };
}

interface UncheckedProbeResponse {
  data: { result: { metric: UncheckedProbe }[] };
}

export const LIST_SILENCES_COMMAND = buildGetCommand(MONITORING_PORTS.alertmanager, "/api/v2/silences");

/** Merges the alerts of all load balancers, because one that has just started or is cut off knows only some. */
export async function readAlerts(access: MonitoringAccess): Promise<AlertStatus> {
  const { answers, errors } = await queryBalancers(access, (balancer) =>
    readJsonResponses<[AlertmanagerAlert[], AlertmanagerSilence[], UncheckedProbeResponse]>(access, balancer, [
      // Without Prometheus, Alertmanager's empty list would look like a healthy cluster.
      `${buildGetCommand(MONITORING_PORTS.prometheus, "/-/ready")} >/dev/null`,
      buildGetCommand(MONITORING_PORTS.alertmanager, "/api/v2/alerts?inhibited=false"),
      LIST_SILENCES_COMMAND,
      buildGetCommand(MONITORING_PORTS.prometheus, `/api/v1/query?query=${encodeURIComponent(UNCHECKED_PROBES)}`),
    ]),
  );
  if (answers.length === 0) return { firing: [], silences: [], error: describeMonitoringOutage(errors) };
  const alerts = new Map(answers.flatMap(([list]) => list).map((alert) => [alert.fingerprint, alert]));
  const active = answers.flatMap(([, list]) => list).filter(({ status }) => status.state === "active");
  const rank = ({ silenced, severity }: FiringAlert): number => (silenced ? 2 : severity === "critical" ? 0 : 1);
  const notChecked = mergeUncheckedProbes(answers.map(([, , { data }]) => data.result.map(({ metric }) => metric)));
  return {
    firing: [...alerts.values()]
      .map(toFiringAlert)
      .filter(({ name }) => name !== HEARTBEAT_ALERT && name !== TEST_ALERT)
      .sort((a, b) => rank(a) - rank(b) || a.since.localeCompare(b.since) || a.summary.localeCompare(b.summary)),
    silences: [...new Map(active.map((silence) => [silence.id, toAlertSilence(silence)])).values()],
    ...(notChecked.length > 0 && { notChecked }),
  };
}

/** Keeps the probes that no load balancer checks. A port is left out if one of its URLs is listed. */
function mergeUncheckedProbes(lists: UncheckedProbe[][]): UncheckedProbe[] {
  const toKey = ({ endpoint, url = "" }: UncheckedProbe): string => `${endpoint} ${url}`;
  const probes = lists[0]!.filter((probe) => lists.every((list) => list.map(toKey).includes(toKey(probe))));
  return probes
    .filter(({ endpoint, url }) => url ?? !probes.some((other) => other.endpoint === endpoint && other.url))
    .sort((a, b) => toKey(a).localeCompare(toKey(b)));
}

export function describeMonitoringOutage(errors: readonly string[]): string {
  return `Monitoring does not answer on any load balancer (${errors[0]}). Find the cause with \`ha-cluster verify\`.`;
}

function toFiringAlert({ labels, annotations, startsAt, status }: AlertmanagerAlert): FiringAlert {
  return {
    name: labels.alertname ?? "",
    severity: labels.severity ?? "warning",
    server: labels.server ?? null,
    summary: annotations.summary ?? "",
    command: annotations.command ?? "",
    since: startsAt,
    silenced: status.silencedBy.length > 0,
    labels,
  };
}

export function toAlertSilence({ id, matchers, endsAt, createdBy, comment }: AlertmanagerSilence): AlertSilence {
  return {
    id,
    matchers: matchers
      .filter(({ value, isEqual }) => isEqual || value !== HEARTBEAT_ALERT)
      .map(
        ({ name, value, isEqual, isRegex }) =>
          `${name}${isEqual ? "=" : "!"}${isRegex ? "~" : isEqual ? "" : "="}${value}`,
      ),
    until: endsAt,
    author: createdBy,
    comment,
  };
}
