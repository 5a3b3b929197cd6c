import type { DeployedCluster, DeployedMachine } from "../../clients/pulumi/deployed.ts";
import { buildShowDatabaseWriterCommand } from "../../clients/ssh/balancers/haproxyStats.ts";
import { holdsVip } from "../../clients/ssh/balancers/vipHolders.ts";
import { type LockHolder, parseLockHolder } from "../../clients/ssh/lock/lockSession.ts";
import type { Role } from "../../core/plan/servers.ts";
import { ServerFiles, filesOf } from "../../core/state/ServerFiles.ts";
import { databaseBackendOf, detectDeployedDatabaseEngine } from "../../core/tiers/database/engines.ts";
import { STORAGE_SETTINGS_FILE } from "../../core/tiers/storage/storage.ts";
import { findStoreOfServer, isWriterBackend } from "../../core/tiers/store/stores.ts";
import type { AlertStatus } from "../alerts/readAlerts.ts";
import { parseRecoveryGaps, type RecoveryGap } from "../backup/recoveryGaps.ts";
import { checkAcmeCertificates } from "../verify/checks/acme.ts";
import { getCertificateExpiries } from "../verify/checks/certificates.ts";
import { checkDaemons, SYSTEMD_ACTIVE_STATE } from "../verify/checks/daemons.ts";
import { listServicesInMaintenance, type ServiceMaintenance } from "../verify/checks/maintenance.ts";
import { checkNfsMount, checkStorage } from "../verify/checks/storage.ts";
import { getLastTestRestores } from "../verify/checks/testRestores.ts";
import { type InspectedServer, isMaster } from "../verify/checks/vrrp.ts";
import { checkWorkers, listWorkerStatuses, type WorkerStatus } from "../verify/checks/jobsAndWorkers.ts";
import { type InspectionSsh, inspectServers, type UnreachableServer } from "../verify/gather/machine.ts";
import { formatDrbdState, summarizeStorageCluster } from "../verify/storageCluster.ts";

/** The output of `ha-cluster status --json`, documented in docs/alerts-and-json.md. */
export interface ClusterStatus {
  /** Absent without `monitoring.alerts`. */
  alerts?: AlertStatus;
  servers: ClusterServerStatus[];
  /** The operation that holds the lock, if any. */
  operation?: Omit<LockHolder, "id">;
  /** Absent if no service is in maintenance. */
  maintenance?: ServiceMaintenance[];
  /** Each VIP with the reachable load balancers that hold it. There should be exactly one. */
  vips: { address: string; floatingIp?: string; holders: string[] }[];
  /** The load balancer that `backends` and the database writer were read from: the active one, if it is reachable. */
  reportedBy: string | null;
  backends: BackendStatus[];
  /** Absent if no reachable server has background workers. */
  workers?: WorkerStatus[];
  databases: DatabaseStatus[];
  /** The status of the shared storage. Absent if the stack has none. */
  storage?: StorageStatus;
  /** `problems` is present if an ACME certificate was not issued, renewed or copied to every load balancer. */
  certificates: { name: string; expires: string; daysLeft: number; problems?: string[] }[];
  backups: BackupStatus[];
  unreachable: { server: string; reason: string }[];
}

export interface BackendStatus {
  name: string;
  /** Whether only one server is meant to be up, because the servers elect a writer. */
  singleWriter: boolean;
  /** The backend's servers, each with its HAProxy status: UP, DOWN, DRAIN or MAINT. */
  servers: { name: string; status: string }[];
}

export interface DatabaseStatus {
  server: string;
  role: "writer" | "replica" | "witness" | "unknown";
  /** The database node's health: `healthy`, or a description of its problems. */
  state: string;
}

export interface StorageStatus {
  vip: string;
  /** `state` is `unreachable`, a data node's DRBD connection and disk states, or `online` or `offline`. */
  servers: { server: string; role: "primary" | "secondary" | "quorum" | "unknown"; state: string }[];
  /** The size of the shared file system. Null, like `freeBytes`, if no reachable server has mounted it. */
  totalBytes: number | null;
  freeBytes: number | null;
  /** One message per problem of the storage or its NFS clients. Empty if they are healthy. */
  problems: string[];
}

export interface BackupStatus {
  /** What was backed up: `database`, `database NAME` for an additional database, `storage`, or a data store. */
  name: string;
  /** When the newest backup was taken, in RFC 3339 format. Null if there is none, or if `error` is set. */
  takenAt: string | null;
  /** When the last successful test restore started. Null if there was none, and absent if no server reports it. */
  testedAt?: string | null;
  /** Only on the entry `database`, although they apply to all databases. Absent if there are none. */
  recoveryGaps?: RecoveryGap[];
  error?: string;
}

export interface StatusObservations {
  inspections: readonly InspectedServer[];
  unreachable: readonly UnreachableServer[];
  /** The database server that HAProxy has pinned writes to, for database engines that do not elect a primary. */
  recordedWriter?: string;
}

const DAY_MS = 86_400_000;

/** Inspects all servers over SSH. Unlike `verify`, it neither queries the cloud nor runs a Pulumi preview. */
export async function gatherStatus(fleet: InspectionSsh, deployed: DeployedCluster): Promise<ClusterStatus> {
  const provisioned = deployed.machines.filter(({ commands }) => Object.keys(commands).length > 0);
  const observations = await inspectServers(fleet, provisioned, "status");
  const [reporter, backend] = [chooseBalancerToQuery(observations.inspections), getDatabaseBackendName(deployed)];
  const recorded =
    reporter && backend ? await fleet.run(reporter.machine.name, buildShowDatabaseWriterCommand(backend)) : undefined;
  return summarizeStatus(deployed, { ...observations, recordedWriter: recorded?.stdout.trim() }, new Date());
}

export function summarizeStatus(
  { machines, floatingIps = {} }: DeployedCluster,
  observations: StatusObservations,
  now: Date,
): ClusterStatus {
  const { inspections, unreachable, recordedWriter } = observations;
  const vips = machines.flatMap(({ files }) => new ServerFiles(files).vipAddresses);
  const reporter = chooseBalancerToQuery(inspections);
  const backends = reporter ? listBackends(reporter) : [];
  const findLook = (name: string): InspectedServer | undefined =>
    inspections.find(({ machine }) => machine.name === name);
  const writer = findDatabaseWriter(backends, getDatabaseBackendName({ machines }), recordedWriter);
  const holder = inspections
    .map(({ facts }) => parseLockHolder(facts.runtimeStatusFiles.get("operation")))
    .find(Boolean);
  const workers = listWorkerStatuses(inspections);
  const maintenance = listServicesInMaintenance(machines, inspections);
  return {
    servers: listServerStatuses(machines, inspections),
    ...(holder && { operation: { command: holder.command, who: holder.who, since: holder.since } }),
    ...(maintenance.length > 0 && { maintenance }),
    vips: [...new Set(vips)].map((address) => ({
      address,
      ...(address in floatingIps && { floatingIp: floatingIps[address] }),
      holders: inspections.filter(({ facts }) => holdsVip(facts.addresses, address)).map(({ machine }) => machine.name),
    })),
    reportedBy: reporter?.machine.name ?? null,
    backends,
    ...(workers.length > 0 && { workers }),
    databases: machines
      .filter(({ role }) => role === "database" || role === "witness")
      .map(({ name, role }) => {
        const state = describeDatabaseState(findLook(name));
        if (role === "witness") return { server: name, role, state };
        const isReplica = state === "healthy" && writer !== undefined;
        return { server: name, role: name === writer ? "writer" : isReplica ? "replica" : "unknown", state };
      }),
    ...summarizeStorageStatus(machines, inspections),
    certificates: summarizeCertificates(machines, inspections, now),
    backups: listBackups(inspections),
    unreachable: machines
      .filter(({ name }) => !findLook(name))
      .map(({ name }) => ({
        server: name,
        reason: unreachable.find((server) => server.name === name)?.reason ?? "not provisioned yet; run pulumi up",
      })),
  };
}

function summarizeCertificates(
  machines: DeployedCluster["machines"],
  inspections: readonly InspectedServer[],
  now: Date,
): ClusterStatus["certificates"] {
  const findings = checkAcmeCertificates(inspections, now);
  return Object.entries(getCertificateExpiries(machines, inspections)).map(([name, expires]) => {
    const problems = findings.filter(({ what }) => what === name).map(({ where, found }) => `${where}: ${found}`);
    const daysLeft = Math.floor(Date.parse(expires) / DAY_MS) - Math.floor(now.getTime() / DAY_MS);
    return { name, expires, daysLeft, ...(problems.length > 0 && { problems }) };
  });
}

function summarizeStorageStatus(
  machines: DeployedCluster["machines"],
  inspections: readonly InspectedServer[],
): Pick<ClusterStatus, "storage"> {
  const vip = filesOf(...machines).readSettings(STORAGE_SETTINGS_FILE)["VIP"];
  if (vip === undefined) return {};
  const cluster = summarizeStorageCluster(machines, inspections);
  const servers = cluster.nodes.map((node): StorageStatus["servers"][number] => {
    const { name: server, isDataNode, drbd, pacemaker } = node;
    if (!node.isInspected) return { server, role: isDataNode ? "unknown" : "quorum", state: "unreachable" };
    if (!isDataNode) return { server, role: "quorum", state: pacemaker?.hasQuorum ? "online" : "offline" };
    const role = drbd?.role === "Primary" ? "primary" : drbd ? "secondary" : "unknown";
    return { server, role, state: formatDrbdState(node) };
  });
  const { totalBytes = null, freeBytes = null } = cluster.nodes.find(({ capacity }) => capacity)?.capacity ?? {};
  const problems = [
    ...checkStorage(cluster),
    ...inspections.flatMap(({ machine, facts }) => checkNfsMount(machine, facts)),
  ]
    .filter(({ severity }) => severity === "drift")
    .map(({ where, what, found }) => `${where} ${what}: ${found}`);
  return { storage: { vip, servers, totalBytes, freeBytes, problems } };
}

function chooseBalancerToQuery(inspectedServers: readonly InspectedServer[]): InspectedServer | undefined {
  const candidates = inspectedServers.filter(({ facts }) => facts.backends.length > 0);
  return candidates.find(isMaster) ?? candidates[0];
}

export function isBackendServerUp({ status }: { status: string }): boolean {
  return /^(UP|no check)/.test(status);
}

function listBackends({ facts }: InspectedServer): BackendStatus[] {
  const servers = facts.backends.filter(({ server }) => server !== "BACKEND");
  return [...new Set(servers.map(({ backend }) => backend))].map((name) => ({
    name,
    singleWriter: isWriterBackend(name),
    servers: servers.filter(({ backend }) => backend === name).map(({ server, status }) => ({ name: server, status })),
  }));
}

/** The name of the HAProxy backend for database writes, if the cluster has a database. */
function getDatabaseBackendName({ machines }: Pick<DeployedCluster, "machines">): string | undefined {
  const engine = detectDeployedDatabaseEngine(machines.flatMap(({ files }) => files))?.name;
  return engine === undefined ? undefined : databaseBackendOf({ engine });
}

/** Finds the database server that HAProxy sends writes to: the pinned server if it is up, else the first that is. */
function findDatabaseWriter(backends: BackendStatus[], backend?: string, recordedWriter?: string): string | undefined {
  const up = backends.find(({ name }) => name === backend)?.servers.filter(({ status }) => status.startsWith("UP"));
  return (up?.find(({ name }) => name === recordedWriter) ?? up?.[0])?.name;
}

function describeDatabaseState(inspected: InspectedServer | undefined): string {
  if (!inspected) return "unreachable";
  const { machine, facts } = inspected;
  if (machine.role === "witness") return facts.storeProblems.join("; ") || "healthy";
  const state = detectDeployedDatabaseEngine(machine.files)?.engine.parseStatus(facts.database);
  const problems = state?.problems.map(({ what, found }) => `${what}: ${found}`) ?? ["not responding"];
  return problems.concat(facts.diskReserveProblem ?? []).join("; ") || "healthy";
}

/** Lists the newest backup of each database and data store, from the first node that can read the repository. */
function listBackups(inspectedServers: readonly InspectedServer[]): BackupStatus[] {
  const backups = new Map<string, BackupStatus>();
  for (const { machine, facts } of inspectedServers.filter((inspected) => inspected.facts.backup.size > 0)) {
    const tier = findStoreOfServer(machine)?.title ?? machine.role;
    const known = backups.get(tier);
    if (known && known.error === undefined) continue;
    const error = facts.backup.get("trouble") ?? known?.error ?? `the ${tier} is not responding`;
    backups.set(tier, { name: tier, takenAt: null, error });
    for (const [key, seconds] of facts.backup) {
      if (!key.startsWith("newest")) continue;
      const name = key.replace("newest", tier).replace("-", " ");
      backups.set(name, { name, takenAt: Number(seconds) > 0 ? new Date(Number(seconds) * 1000).toISOString() : null });
    }
  }
  const tested = getLastTestRestores(inspectedServers);
  const recoveryGaps = parseRecoveryGaps(inspectedServers.map(({ facts }) => facts.backup));
  return [...backups.values()].map((backup) => ({
    ...backup,
    ...(backup.name === "database" && recoveryGaps.length > 0 && { recoveryGaps }),
    ...(backup.name in tested && { testedAt: tested[backup.name] }),
  }));
}

export interface ClusterServerStatus {
  name: string;
  role: Role;
  /** The name of the store, if the server runs one. */
  store?: string;
  /** Null if the stack outputs don't list the server, which can happen after a failed `pulumi up`. */
  datacenter: string | null;
  /** Stopped daemons, crashing workers, and what the health check of a store, witness or host reports. */
  problems: string[];
}

export function listServerStatuses(
  machines: readonly DeployedMachine[],
  inspections: readonly InspectedServer[],
): ClusterServerStatus[] {
  return machines.map((machine) => {
    const { name, role, datacenter = null } = machine;
    const store = findStoreOfServer(machine)?.title;
    const facts = inspections.find((inspected) => inspected.machine.name === name)?.facts;
    const stopped = (facts ? checkDaemons(machine, facts) : [])
      .filter(({ expected }) => expected === SYSTEMD_ACTIVE_STATE)
      .map(({ what, found }) => `${what} is not running (${found})`);
    const workers = (facts ? checkWorkers({ machine, facts }) : []).map(({ what, found }) => `${what} is ${found}`);
    const problems = [...stopped, ...workers, ...(facts?.storeProblems ?? [])];
    return { name, role, ...(store && { store }), datacenter, problems };
  });
}
