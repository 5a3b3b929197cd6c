import type { Role } from "../../../core/plan/servers.ts";
import { ACME_SHARE_SERVICE, ACME_TIMER } from "../../../core/tiers/balancer/render/acme.ts";
import { DATABASE_PASSWORD_FILE } from "../../../core/tiers/app/render/environment.ts";
import { CHECKER_SERVICE } from "../../../core/tiers/balancer/render/checker.ts";
import { OUTLIERS_SERVICE } from "../../../core/tiers/balancer/render/outliers.ts";
import { TICKLE_SERVICE } from "../../../core/tiers/app/render/tickle.ts";
import { type Daemon, NO_CONFIG_FILES_PATTERN } from "../../../core/tiers/daemon.ts";
import { detectDeployedDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import { DISK_RESERVE_DAEMON } from "../../../core/tiers/database/reserve/reserve.ts";
import { CONNECTIVITY_MONITOR, DISK_MONITOR } from "../../../core/tiers/elected/elected.ts";
import { type Finding, createRedeployFinding } from "../finding.ts";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import type { MachineFacts, SystemdUnitStatus } from "../gather/facts.ts";
import { isSingletonWorker } from "./jobsAndWorkers.ts";
import { findStoreOfServer } from "../../../core/tiers/store/stores.ts";
import { detectWitnessDaemon } from "../../../core/tiers/database/witness.ts";
import { HAPROXY_AGENT_DAEMON } from "../../../core/tiers/app/agent.ts";
import { CATCH_UP_DAEMON } from "../../../core/tiers/app/catchUp.ts";
import { PROXY_UNIT } from "../../../core/tiers/app/proxy/proxyFiles.ts";
import { STORAGE_SERVICES } from "../../../core/tiers/storage/storage.ts";
import { ACCESS_LOG_SERVICE } from "../../../core/tiers/balancer/plan/accessLog.ts";
import { MONITORING_UNITS } from "../../../core/tiers/monitoring/monitoring.ts";
import { FIREWALL_FILE, ServerFiles, filesOf } from "../../../core/state/ServerFiles.ts";
import { HOST_SERVICE } from "../../../core/tiers/compact/render/hostFiles.ts";

const FIREWALL_DAEMON: Daemon = {
  unit: "nftables.service",
  runMode: "boot",
  configPaths: NO_CONFIG_FILES_PATTERN,
  configLoadedAtStartOf: "unit",
  requiresFile: FIREWALL_FILE,
};

/**
 * Returns the application's systemd service and the files whose change requires a restart. An application that reads
 * the database password from a file needs no restart when only the password's environment variable changes.
 */
function getApplicationDaemon(files: DeployedMachine["files"]): Daemon {
  const configPaths = files.some(({ path }) => path === DATABASE_PASSWORD_FILE)
    ? /\/(app\.service|ha-cluster\/app\.env|environment)$/
    : /\/(app\.service|app\.env|environment)$/;
  return { unit: "app.service", runMode: "always", configPaths, configLoadedAtStartOf: "main" };
}

const SYSTEMD_UNIT_FOLDER = "/etc/systemd/system";
const RELAY_UNIT = "ha-cluster-relay.service";
const APP_RELEASE_SOCKET_UNIT = "app-release.socket";

const DAEMONS_BY_ROLE: Record<Role, Daemon[]> = {
  "load-balancer": [
    { unit: "haproxy.service", runMode: "always", configPaths: /^\/etc\/haproxy\//, configLoadedAtStartOf: "worker" },
    {
      unit: "keepalived.service",
      runMode: "always",
      configPaths: /^\/etc\/keepalived\//,
      configLoadedAtStartOf: "unit",
    },
    {
      unit: RELAY_UNIT,
      runMode: "boot",
      configPaths: NO_CONFIG_FILES_PATTERN,
      configLoadedAtStartOf: "unit",
      requiresFile: `${SYSTEMD_UNIT_FOLDER}/${RELAY_UNIT}`,
    },
    ...[CHECKER_SERVICE, OUTLIERS_SERVICE, ACME_TIMER, ACME_SHARE_SERVICE].map((unit): Daemon => ({
      unit,
      runMode: "always",
      configPaths: NO_CONFIG_FILES_PATTERN,
      configLoadedAtStartOf: "unit",
      requiresFile: `${SYSTEMD_UNIT_FOLDER}/${unit}`,
    })),
    FIREWALL_DAEMON,
  ],
  database: [CONNECTIVITY_MONITOR, DISK_RESERVE_DAEMON, FIREWALL_DAEMON],
  witness: [FIREWALL_DAEMON],
  host: [{ ...FIREWALL_DAEMON, unit: HOST_SERVICE, runMode: "always" }, FIREWALL_DAEMON],
  store: [CONNECTIVITY_MONITOR, DISK_MONITOR, FIREWALL_DAEMON],
  storage: [
    ...STORAGE_SERVICES.map((name): Daemon => ({
      unit: `${name}.service`,
      runMode: "always",
      configPaths: NO_CONFIG_FILES_PATTERN,
      configLoadedAtStartOf: "unit",
    })),
    FIREWALL_DAEMON,
  ],
  "app-server": [
    {
      unit: APP_RELEASE_SOCKET_UNIT,
      runMode: "always",
      configPaths: /\/app-release\.socket$/,
      configLoadedAtStartOf: "unit",
      requiresFile: `${SYSTEMD_UNIT_FOLDER}/${APP_RELEASE_SOCKET_UNIT}`,
    },
    HAPROXY_AGENT_DAEMON,
    CATCH_UP_DAEMON,
    {
      unit: TICKLE_SERVICE,
      runMode: "always",
      configPaths: NO_CONFIG_FILES_PATTERN,
      configLoadedAtStartOf: "unit",
      requiresFile: `${SYSTEMD_UNIT_FOLDER}/${TICKLE_SERVICE}`,
    },
    {
      unit: PROXY_UNIT,
      runMode: "always",
      configPaths: /^\/etc\/app\/(nginx(-shared)?\.conf|haproxy\.cfg)$/,
      configLoadedAtStartOf: "main",
      requiresFile: `${SYSTEMD_UNIT_FOLDER}/${PROXY_UNIT}`,
    },
    FIREWALL_DAEMON,
  ],
};

/** The systemd state expected of a long-running daemon. */
export const SYSTEMD_ACTIVE_STATE = "active";

/** Tolerance for comparing times: file times have the resolution of a kernel tick, and process start times of 10 ms. */
const TIME_TOLERANCE_SECONDS = 0.1;

/** Lists every daemon that may run on the server, including those that run only if a certain file is deployed. */
export function listDaemons({ id, role, files }: Pick<DeployedMachine, "id" | "role" | "files">): Daemon[] {
  const optionalDaemons = files.flatMap(({ path }): Daemon[] => {
    const [, appUnit, worker] =
      /^\/etc\/systemd\/system\/(app-worker-([^/]+)\.service|app-election-[^/]+\.service|app-job-[^/]+\.timer)$/.exec(
        path,
      ) ?? [];
    if (worker !== undefined && isSingletonWorker({ files }, worker)) return [];
    const unit =
      appUnit ?? [...MONITORING_UNITS, ACCESS_LOG_SERVICE].find((name) => path === `${SYSTEMD_UNIT_FOLDER}/${name}`);
    return unit === undefined
      ? []
      : [{ unit, runMode: "always", configPaths: NO_CONFIG_FILES_PATTERN, configLoadedAtStartOf: "unit" }];
  });
  const tier = findStoreOfServer({ id, role }) ?? detectDeployedDatabaseEngine(files)?.engine;
  const roleDaemons =
    role === "app-server"
      ? [getApplicationDaemon(files)]
      : (tier?.daemons ?? [detectWitnessDaemon(new ServerFiles(files)) ?? []].flat());
  return [...roleDaemons, ...DAEMONS_BY_ROLE[role], ...optionalDaemons];
}

/** Checks that each daemon is running, is enabled at boot, and has loaded the current version of its files. */
export function checkDaemons(machine: DeployedMachine, facts: MachineFacts): Finding[] {
  return listDaemons(machine)
    .filter((daemon) => daemon.requiresFile === undefined || filesOf(machine).has(daemon.requiresFile))
    .flatMap((daemon) => checkDaemon(machine, facts, daemon));
}

function checkDaemon(machine: DeployedMachine, facts: MachineFacts, daemon: Daemon): Finding[] {
  const createFinding = (finding: { expected: string; found: string }): Finding =>
    createRedeployFinding("config", { check: "daemons", where: machine.name, what: daemon.unit, ...finding });
  const unit = facts.units.get(daemon.unit);
  if (!unit?.loaded) return [createFinding({ expected: "installed", found: "not installed" })];
  const findings: Finding[] = [];
  // The proxy's unit is never enabled, because app.service starts it through `Wants=`.
  if (unit.enabled !== "enabled" && daemon.unit !== PROXY_UNIT) {
    findings.push(createFinding({ expected: "enabled, so that it starts at boot", found: unit.enabled }));
  }
  if (unit.needsDaemonReload) {
    findings.push(
      createFinding({
        expected: "systemd has loaded the current unit file",
        found: "the unit file changed without a daemon-reload",
      }),
    );
  }
  if (daemon.runMode === "boot") return findings;
  // A worker may exit by design, so it isn't stopped while systemd restarts it. checkWorkers reports failing exits.
  if (daemon.unit.startsWith("app-worker-") && unit.active.endsWith("activating")) return findings;
  if (unit.active !== SYSTEMD_ACTIVE_STATE)
    return [...findings, createFinding({ expected: SYSTEMD_ACTIVE_STATE, found: unit.active })];

  const loadedAt = getConfigLoadTime(daemon, unit, facts);
  if (loadedAt === undefined)
    return [...findings, createFinding({ expected: "responding", found: "active but not responding" })];
  // checkRequiredRestarts reports these. A finding here would keep `patch` from restarting the daemon.
  if (facts.requiredRestarts) return findings;
  for (const { path } of machine.files.filter((file) => daemon.configPaths.test(file.path))) {
    const file = facts.files.get(path);
    if (file?.state !== "present" || file.changed <= loadedAt + TIME_TOLERANCE_SECONDS) continue;
    findings.push(
      createFinding({
        expected: `has loaded ${path}, changed at ${formatUnixTime(file.changed)}`,
        found: `last loaded its files at ${formatUnixTime(loadedAt)}`,
      }),
    );
  }
  return findings;
}

function getConfigLoadTime(daemon: Daemon, unit: SystemdUnitStatus, facts: MachineFacts): number | undefined {
  switch (daemon.configLoadedAtStartOf) {
    case "main":
      return facts.processStartTimes.get(unit.mainPid);
    case "worker":
      return facts.haproxyWorkerPid === undefined ? undefined : facts.processStartTimes.get(facts.haproxyWorkerPid);
    case "unit":
      return unit.startedOrReloadedAt;
    default:
      return daemon.configLoadedAtStartOf satisfies never;
  }
}

function formatUnixTime(seconds: number): string {
  return new Date(seconds * 1000).toISOString().slice(0, 19).replace("T", " ");
}
