import { describeLockHolder } from "../../clients/ssh/lock/lockSession.ts";
import { formatColumns, formatUtcMinute } from "../../core/base/format.ts";
import { describeOutages } from "./outages.ts";
import type { StatusSection } from "./page/renderStatusPage.ts";
import {
  type BackendStatus,
  type BackupStatus,
  type ClusterServerStatus,
  type ClusterStatus,
  isBackendServerUp,
  type StorageStatus,
} from "./status.ts";
import { formatAlerts } from "../alerts/formatAlerts.ts";
import { describeRecoveryGap } from "../backup/recoveryGaps.ts";
import { describeMaintenance } from "../verify/checks/maintenance.ts";

/** Formats the output of `ha-cluster status`. */
export function formatStatus(stackName: string, status: ClusterStatus, now: Date): string {
  const problems = status.servers.flatMap((server) => server.problems.map((text) => [server.name, text]));
  const sections = [...formatStatusSection("Server problems", problems), ...listStatusSections(status, now)];
  const outages = describeOutages(status);
  return [
    `Stack ${stackName}`,
    ...(outages.length > 0 ? [outages.join("\n")] : []),
    ...(status.operation ? [`Locked by ${describeLockHolder(status.operation)}`] : []),
    ...(status.alerts ? [formatAlerts(status.alerts)] : []),
    ...sections.map(({ title, rows, notes = [] }) =>
      [title, ...(rows.length === 0 ? [] : formatColumns(rows)), ...notes].join("\n  "),
    ),
    ...(status.unreachable.length === 0 ? [] : [`For causes and fixes, run: ha-cluster verify --stack ${stackName}`]),
  ].join("\n\n");
}

/** Lists the sections that the text and the HTML page have in common. */
export function listStatusSections(status: ClusterStatus, now: Date): StatusSection[] {
  const { vips, reportedBy, backends, databases, certificates, backups, unreachable } = status;
  const isComplete = unreachable.length === 0;
  const noHolder = isComplete ? "NO HOLDER" : "no reachable holder";
  const sections = [
    formatStatusSection(
      "Services in maintenance",
      (status.maintenance ?? []).map((each) => [each.service, describeMaintenance(each)]),
    ),
    formatStatusSection(
      "Hosts",
      status.servers.filter(({ role }) => role === "host").map((host) => describeHost(host, status)),
    ),
    formatStatusSection(
      "VIPs",
      vips.map(({ address, floatingIp, holders }) => [
        floatingIp === undefined ? address : `${floatingIp} (${address})`,
        holders.length > 1 ? `CONFLICT: ${holders.join(", ")}` : (holders[0] ?? noHolder),
      ]),
    ),
    reportedBy === null
      ? ["Backends: unknown, because HAProxy could not be queried on any load balancer"]
      : formatStatusSection(`Backends (reported by ${reportedBy})`, backends.map(formatBackendRow)),
    formatStatusSection(
      "Workers",
      (status.workers ?? []).map(({ group, name, singleton, servers }) => [
        group,
        name,
        `${singleton && servers.length > 1 ? "CONFLICT: " : ""}${servers.join(", ") || "NOT RUNNING"}`,
      ]),
    ),
    formatStatusSection(
      "Databases",
      databases.map(({ server, role, state }) => [server, role, state]),
    ),
    status.storage ? formatStorageSection(status.storage) : [],
    formatStatusSection(
      "Certificates",
      certificates.flatMap(({ name, expires, daysLeft, problems = [] }) => [
        [name, daysLeft < 0 ? `EXPIRED on ${expires}` : `expires on ${expires}, in ${daysLeft} days`],
        ...problems.map((text) => [name, `PROBLEM: ${text}`]),
      ]),
    ),
    backups.length === 0
      ? [`Last backup: ${isComplete ? "backups are not configured" : "none reported by the reachable servers"}`]
      : formatStatusSection(
          "Last backup",
          backups.map((backup) => [backup.name, describeBackup(backup, now)]),
        ),
    formatStatusSection(
      "Gaps in point-in-time recovery",
      backups.flatMap(({ name, recoveryGaps = [] }) => recoveryGaps.map((gap) => [name, describeRecoveryGap(gap)])),
    ),
    formatStatusSection(
      "Last successful test restore",
      backups.flatMap(({ name, testedAt }) =>
        testedAt === undefined ? [] : [[name, testedAt === null ? "none yet" : formatPastTime(testedAt, now)]],
      ),
    ),
  ];
  return sections.flat().map((section) => (typeof section === "string" ? { title: section, rows: [] } : section));
}

function formatStatusSection(title: string, rows: string[][]): StatusSection[] {
  return rows.length === 0 ? [] : [{ title, rows }];
}

function describeHost({ name, datacenter }: ClusterServerStatus, { servers, unreachable }: ClusterStatus): string[] {
  const isUp = (server: string): boolean => !unreachable.some((each) => each.server === server);
  const guests = servers.filter((each) => each.datacenter === datacenter && each.name !== name);
  return [
    name,
    isUp(name) ? "up" : "UNREACHABLE",
    `${guests.filter((each) => isUp(each.name)).length}/${guests.length} servers up`,
  ];
}

function formatStorageSection({ vip, servers, totalBytes, freeBytes, problems }: StorageStatus): StatusSection {
  const toGiB = (bytes: number): string => (bytes / 2 ** 30).toFixed(1);
  const space = totalBytes === null ? "" : `, ${toGiB(freeBytes!)} of ${toGiB(totalBytes)} GiB free`;
  const rows = servers.map(({ server, role, state }) => [server, role, state]);
  return { title: `Storage (${vip}${space})`, rows, notes: problems.map((text) => `PROBLEM: ${text}`) };
}

function formatBackendRow({ name, singleWriter, servers }: BackendStatus): string[] {
  const up = servers.filter(isBackendServerUp);
  if (singleWriter) return [name, "writer", up.map((server) => server.name).join(", ") || "NONE"];
  const others = servers.filter((server) => !up.includes(server)).map((server) => `${server.name} ${server.status}`);
  return [name, `${up.length}/${servers.length} up`, others.join(", ")];
}

function describeBackup({ takenAt, error }: BackupStatus, now: Date): string {
  if (takenAt === null) return error === undefined ? "none yet" : `unknown: ${error}`;
  return formatPastTime(takenAt, now);
}

function formatPastTime(time: string, now: Date): string {
  const hours = (now.getTime() - Date.parse(time)) / 3_600_000;
  return `${formatUtcMinute(time)}, ${hours.toFixed(1)} hours ago`;
}
