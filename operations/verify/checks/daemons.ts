import type { Role } from "../../../core/plan/servers";
import { DATABASE_PASSWORD_FILE } from "../../../core/render/app/environment";
import { type Daemon, NOTHING } from "../../../core/tiers/daemon";
import { deployedEngine } from "../../../core/tiers/database/engines";
import { ELECTED_WATCH } from "../../../core/tiers/elected/elected";
import { type Finding, pushable } from "../finding";
import type { DeployedMachine } from "../../../clients/pulumi/deployed";
import type { MachineFacts, UnitFacts } from "../gather/facts";
import { FIREWALL, owns } from "./network";
import { deployedStore } from "../../../core/tiers/store/stores";
import { deployedWitness } from "../../../core/tiers/database/witness";
import { AGENT } from "../../../core/tiers/app/agent";

const FIREWALL_DAEMON: Daemon = {
  unit: "nftables.service",
  runs: "boot",
  reads: NOTHING,
  since: "unit",
  with: FIREWALL,
};

/**
 * An application that reads the database password from a file needs no restart when only the password variable changes.
 */
function application(files: DeployedMachine["files"]): Daemon {
  const reads = files.some(({ path }) => path === DATABASE_PASSWORD_FILE)
    ? /\/(app\.service|ha-cluster\/app\.env|environment)$/
    : /\/(app\.service|app\.env|environment)$/;
  return { unit: "app.service", runs: "always", reads, since: "main" };
}

const UNITS = "/etc/systemd/system";
const RELAY_UNIT = "ha-cluster-relay.service";
const RELEASE_SOCKET = "app-release.socket";

const DAEMONS: Record<Role, Daemon[]> = {
  "load-balancer": [
    { unit: "haproxy.service", runs: "always", reads: /^\/etc\/haproxy\//, since: "worker" },
    { unit: "keepalived.service", runs: "always", reads: /^\/etc\/keepalived\//, since: "unit" },
    { unit: RELAY_UNIT, runs: "boot", reads: NOTHING, since: "unit", with: `${UNITS}/${RELAY_UNIT}` },
    FIREWALL_DAEMON,
  ],
  database: [ELECTED_WATCH, FIREWALL_DAEMON],
  witness: [FIREWALL_DAEMON],
  store: [ELECTED_WATCH, FIREWALL_DAEMON],
  "app-server": [
    {
      unit: RELEASE_SOCKET,
      runs: "always",
      reads: /\/app-release\.socket$/,
      since: "unit",
      with: `${UNITS}/${RELEASE_SOCKET}`,
    },
    AGENT,
    FIREWALL_DAEMON,
  ],
};

/** The systemd state expected of a long-running daemon. */
export const ACTIVE = "active";

/** Tolerance for comparing times: file times have the resolution of a kernel tick, and process start times of 10 ms. */
const GRAIN_SECONDS = 0.1;

/**
 * Lists every daemon that may run on the server. {@link Daemon.with} limits some to servers that have a certain file.
 */
export function daemonsOf({ id, role, files }: Pick<DeployedMachine, "id" | "role" | "files">): Daemon[] {
  const workers = files.flatMap(({ path }): Daemon[] => {
    const [, unit] = /^\/etc\/systemd\/system\/(app-worker-[^/]+\.service)$/.exec(path) ?? [];
    return unit === undefined ? [] : [{ unit, runs: "always", reads: NOTHING, since: "main" }];
  });
  const tier = deployedStore({ id, role }) ?? deployedEngine(files)?.engine;
  const roleDaemons =
    role === "app-server" ? [application(files)] : (tier?.daemons ?? [deployedWitness(files) ?? []].flat());
  return [...roleDaemons, ...DAEMONS[role], ...workers];
}

/** Checks that each daemon is running, is enabled at boot, and has loaded the current version of its files. */
export function checkDaemons(machine: DeployedMachine, facts: MachineFacts): Finding[] {
  return daemonsOf(machine)
    .filter((daemon) => daemon.with === undefined || owns(machine, daemon.with))
    .flatMap((daemon) => checkDaemon(machine, facts, daemon));
}

function checkDaemon(machine: DeployedMachine, facts: MachineFacts, daemon: Daemon): Finding[] {
  const createFinding = (finding: { expected: string; found: string }): Finding =>
    pushable("config", { check: "daemons", where: machine.name, what: daemon.unit, ...finding });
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
  if (unit.active !== ACTIVE) return [...findings, createFinding({ expected: ACTIVE, found: unit.active })];

  const loadedAt = readAt(daemon, unit, facts);
  if (loadedAt === undefined)
    return [...findings, createFinding({ expected: "responding", found: "active but not responding" })];
  for (const { path } of machine.files.filter((file) => daemon.reads.test(file.path))) {
    const file = facts.files.get(path);
    if (file?.state !== "present" || file.changed <= loadedAt + GRAIN_SECONDS) continue;
    findings.push(
      createFinding({
        expected: `has loaded ${path}, changed at ${time(file.changed)}`,
        found: `last loaded its files at ${time(loadedAt)}`,
      }),
    );
  }
  return findings;
}

function readAt(daemon: Daemon, unit: UnitFacts, facts: MachineFacts): number | undefined {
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

function time(seconds: number): string {
  return new Date(seconds * 1000).toISOString().slice(0, 19).replace("T", " ");
}
