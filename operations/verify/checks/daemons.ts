import type { Role } from "../../../core/plan/servers";
import { DATABASE_PASSWORD_FILE } from "../../../core/render/app/environment";
import { type Daemon, READS_NO_FILES } from "../../../core/tiers/daemon";
import { deployedEngine } from "../../../core/tiers/database/engines";
import { CONNECTIVITY_MONITOR } from "../../../core/tiers/elected/elected";
import { type Finding, createRedeployFinding } from "../finding";
import type { DeployedMachine } from "../../../clients/pulumi/deployed";
import type { MachineFacts, UnitFacts } from "../gather/facts";
import { FIREWALL_FILE, managesFile } from "./network";
import { deployedStore } from "../../../core/tiers/store/stores";
import { deployedWitness } from "../../../core/tiers/database/witness";
import { AGENT_DAEMON } from "../../../core/tiers/app/agent";

const FIREWALL_DAEMON: Daemon = {
  unit: "nftables.service",
  runs: "boot",
  configPaths: READS_NO_FILES,
  since: "unit",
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
  return { unit: "app.service", runs: "always", configPaths, since: "main" };
}

const SYSTEMD_UNIT_FOLDER = "/etc/systemd/system";
const RELAY_UNIT = "ha-cluster-relay.service";
const RELEASE_SOCKET = "app-release.socket";

const DAEMONS_BY_ROLE: Record<Role, Daemon[]> = {
  "load-balancer": [
    { unit: "haproxy.service", runs: "always", configPaths: /^\/etc\/haproxy\//, since: "worker" },
    { unit: "keepalived.service", runs: "always", configPaths: /^\/etc\/keepalived\//, since: "unit" },
    {
      unit: RELAY_UNIT,
      runs: "boot",
      configPaths: READS_NO_FILES,
      since: "unit",
      requiresFile: `${SYSTEMD_UNIT_FOLDER}/${RELAY_UNIT}`,
    },
    FIREWALL_DAEMON,
  ],
  database: [CONNECTIVITY_MONITOR, FIREWALL_DAEMON],
  witness: [FIREWALL_DAEMON],
  store: [CONNECTIVITY_MONITOR, FIREWALL_DAEMON],
  "app-server": [
    {
      unit: RELEASE_SOCKET,
      runs: "always",
      configPaths: /\/app-release\.socket$/,
      since: "unit",
      requiresFile: `${SYSTEMD_UNIT_FOLDER}/${RELEASE_SOCKET}`,
    },
    AGENT_DAEMON,
    FIREWALL_DAEMON,
  ],
};

/** The systemd state expected of a long-running daemon. */
export const UNIT_ACTIVE = "active";

/** Tolerance for comparing times: file times have the resolution of a kernel tick, and process start times of 10 ms. */
const TIME_TOLERANCE_SECONDS = 0.1;

/** Lists every daemon that may run on the server, including those that run only if a certain file is deployed. */
export function listDaemons({ id, role, files }: Pick<DeployedMachine, "id" | "role" | "files">): Daemon[] {
  const workers = files.flatMap(({ path }): Daemon[] => {
    const [, unit] = /^\/etc\/systemd\/system\/(app-worker-[^/]+\.service)$/.exec(path) ?? [];
    return unit === undefined ? [] : [{ unit, runs: "always", configPaths: READS_NO_FILES, since: "main" }];
  });
  const tier = deployedStore({ id, role }) ?? deployedEngine(files)?.engine;
  const roleDaemons =
    role === "app-server" ? [getApplicationDaemon(files)] : (tier?.daemons ?? [deployedWitness(files) ?? []].flat());
  return [...roleDaemons, ...DAEMONS_BY_ROLE[role], ...workers];
}

/** Checks that each daemon is running, is enabled at boot, and has loaded the current version of its files. */
export function checkDaemons(machine: DeployedMachine, facts: MachineFacts): Finding[] {
  return listDaemons(machine)
    .filter((daemon) => daemon.requiresFile === undefined || managesFile(machine, daemon.requiresFile))
    .flatMap((daemon) => checkDaemon(machine, facts, daemon));
}

function checkDaemon(machine: DeployedMachine, facts: MachineFacts, daemon: Daemon): Finding[] {
  const createFinding = (finding: { expected: string; found: string }): Finding =>
    createRedeployFinding("config", { check: "daemons", where: machine.name, what: daemon.unit, ...finding });
  const unit = facts.units.get(daemon.unit);
  if (!unit?.loaded) return [createFinding({ expected: "installed", found: "not installed" })];
  const findings: Finding[] = [];
  if (unit.enabled !== "enabled") {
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
  if (daemon.runs === "boot") return findings;
  if (unit.active !== UNIT_ACTIVE) return [...findings, createFinding({ expected: UNIT_ACTIVE, found: unit.active })];

  const loadedAt = getConfigLoadTime(daemon, unit, facts);
  if (loadedAt === undefined)
    return [...findings, createFinding({ expected: "responding", found: "active but not responding" })];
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

function getConfigLoadTime(daemon: Daemon, unit: UnitFacts, facts: MachineFacts): number | undefined {
  switch (daemon.since) {
    case "main":
      return facts.started.get(unit.mainPid);
    case "worker":
      return facts.worker === undefined ? undefined : facts.started.get(facts.worker);
    case "unit":
      return unit.changed;
    default:
      return daemon.since satisfies never;
  }
}

function formatUnixTime(seconds: number): string {
  return new Date(seconds * 1000).toISOString().slice(0, 19).replace("T", " ");
}
