import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import type { BackendStatus, ClusterStatus } from "../status/status.ts";
import type { Finding } from "../verify/finding.ts";
import { findStackLock, type StackOutcome } from "./collectRows.ts";
import type { FleetMember } from "./fleetMember.ts";

/** The output of `ha-cluster status --json`. */
export type StatusJson = ClusterStatus & {
  lastUp?: DeployedCluster["last"];
};

export interface MemberStatus extends StackOutcome {
  ipv6: string[];
  deployedVersion: string | null;
  /** Of the latest backups of each database and store, the oldest. One that is missing counts as the oldest. */
  oldestBackup: ClusterStatus["backups"][number] | null;
  nextCertificateExpiry: string | null;
  /** Null if alerts are not configured, or cannot be read. */
  firingAlerts: string[] | null;
}

export async function readMemberStatus(member: FleetMember): Promise<MemberStatus> {
  return summarizeMemberStatus(await member.readCliJson<StatusJson>(["status"]));
}

export function summarizeMemberStatus(status: StatusJson): MemberStatus {
  const { vips, lastUp, backups, certificates, alerts } = status;
  const firing = alerts?.firing.filter(({ silenced }) => !silenced) ?? [];
  const details = [...listProblems(status), ...firing.map(({ name, summary }) => `${name}: ${summary}`)];
  return {
    result: details.length === 0 ? "healthy" : classifyProblems(status),
    ok: details.length === 0,
    details,
    ipv6: vips.map(({ address }) => address).filter((address) => address.includes(":")),
    deployedVersion: lastUp?.by.version ?? null,
    oldestBackup: [...backups].sort((a, b) => (a.takenAt ?? "").localeCompare(b.takenAt ?? ""))[0] ?? null,
    nextCertificateExpiry: certificates.map(({ expires }) => expires).sort()[0] ?? null,
    firingAlerts: alerts && alerts.error === undefined ? firing.map(({ name }) => name) : null,
  };
}

function classifyProblems({ reportedBy, unreachable, vips, backends, operation }: StatusJson): string {
  const hasUnheldVip = vips.some(({ holders }) => holders.length === 0);
  if (unreachable.length > 0 && reportedBy === null) return "unreachable";
  if (unreachable.length === 0 && hasUnheldVip) return "down";
  if (backends.some(({ servers }) => !servers.some(isServerUp))) return "down";
  return operation ? "locked" : "degraded";
}

function listProblems(status: StatusJson): string[] {
  const { operation, lastUp, unreachable, vips, backends, databases, storage, certificates, backups, alerts } = status;
  return [
    operation && `${operation.who} has been running ${operation.command} since ${operation.since}`,
    !operation && lastUp?.ended === false && `pulumi up ${lastUp.number} by ${lastUp.by.who} has not finished`,
    ...unreachable.map(({ server, reason }) => `${server}: ${reason}`),
    ...status.servers.flatMap(({ name, problems }) => problems.map((text) => `${name}: ${text}`)),
    ...vips.map(
      ({ address, holders }) =>
        holders.length !== 1 && `VIP ${address} is held by ${holders.join(" and ") || "no reachable server"}`,
    ),
    ...backends.flatMap(listBackendProblems),
    ...databases.map(({ server, state }) => !["healthy", "unreachable"].includes(state) && `${server}: ${state}`),
    ...(storage?.problems ?? []),
    ...certificates.flatMap(({ name, expires, daysLeft, problems = [] }) =>
      [...(daysLeft < 0 ? [`expired on ${expires}`] : []), ...problems].map((text) => `certificate ${name}: ${text}`),
    ),
    ...backups.map(({ name, error }) => error && `backup of ${name}: ${error}`),
    backups.some(({ recoveryGaps }) => recoveryGaps?.some(({ until }) => until === null)) &&
      "point-in-time recovery has an open gap",
    alerts?.error && `alerts: ${alerts.error}`,
  ].filter((problem) => typeof problem === "string");
}

function listBackendProblems({ name, singleWriter, servers }: BackendStatus): string[] {
  const upCount = servers.filter(isServerUp).length;
  if (singleWriter) return upCount === 1 ? [] : [`backend ${name} has ${upCount} writers`];
  return servers
    .filter((server) => !isServerUp(server))
    .map((server) => `backend ${name}: ${server.name} is ${server.status}`);
}

function isServerUp({ status }: BackendStatus["servers"][number]): boolean {
  return /^(UP|no check)/.test(status);
}

export interface MemberVerification extends StackOutcome {
  findings: Finding[];
}

const RESULT_BY_EXIT_CODE = ["passed", "drift", "incomplete", "warnings"];

export async function verifyMember(member: FleetMember, isStrict = false): Promise<MemberVerification> {
  member.checkCloudLogin();
  const args = ["verify", ...(isStrict ? ["--strict"] : [])];
  const { exitCode, findings } = await member.readCliJson<{ exitCode: number; findings: Finding[] }>(args);
  const details = findings.map(
    ({ severity, where, what, found, hint }) => `${severity}: ${where}, ${what}: ${found}\n  → ${hint}`,
  );
  const result = findStackLock(details.join("\n"))?.result ?? RESULT_BY_EXIT_CODE[exitCode]!;
  return { result, ok: exitCode === 0, details, findings };
}
