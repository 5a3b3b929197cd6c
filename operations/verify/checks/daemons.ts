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

/** One that reads the databases' password from a file goes on when the variable is another one. */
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

/** What is expected of a daemon that runs always, in systemd's word. */
export const ACTIVE = "active";

/** The kernel gives files' times by its ticks, and processes' starts in hundredths of a second. */
const GRAIN_SECONDS = 0.1;

/** All that may run on a machine of this role; see {@link Daemon.with}. */
export function daemonsOf({ id, role, files }: Pick<DeployedMachine, "id" | "role" | "files">): Daemon[] {
  const workers = files.flatMap(({ path }): Daemon[] => {
    const [, unit] = /^\/etc\/systemd\/system\/(app-worker-[^/]+\.service)$/.exec(path) ?? [];
    return unit === undefined ? [] : [{ unit, runs: "always", reads: NOTHING, since: "main" }];
  });
  const tier = deployedStore({ id, role }) ?? deployedEngine(files)?.engine;
  const own = role === "app-server" ? [application(files)] : (tier?.daemons ?? [deployedWitness(files) ?? []].flat());
  return [...own, ...DAEMONS[role], ...workers];
}

/** Daemons run, will after the next boot, and on the files that are on the disk. */
export function checkDaemons(machine: DeployedMachine, facts: MachineFacts): Finding[] {
  return daemonsOf(machine)
    .filter((daemon) => daemon.with === undefined || owns(machine, daemon.with))
    .flatMap((daemon) => checkDaemon(machine, facts, daemon));
}

function checkDaemon(machine: DeployedMachine, facts: MachineFacts, daemon: Daemon): Finding[] {
  const config = (finding: { expected: string; found: string }): Finding =>
    pushable("config", { check: "daemons", where: machine.name, what: daemon.unit, ...finding });
  const unit = facts.units.get(daemon.unit);
  if (!unit?.loaded) return [config({ expected: "installed", found: "not installed" })];
  const findings: Finding[] = [];
  if (unit.enabled !== "enabled") {
    findings.push(config({ expected: "enabled, so that it starts at boot", found: unit.enabled }));
  }
  if (unit.needsDaemonReload) {
    findings.push(config({ expected: "systemd runs the unit's file", found: "systemd has not read the changed file" }));
  }
  if (daemon.runs === "boot") return findings;
  if (unit.active !== ACTIVE) return [...findings, config({ expected: ACTIVE, found: unit.active })];

  const read = readAt(daemon, unit, facts);
  if (read === undefined) return [...findings, config({ expected: "answers", found: "active, and does not answer" })];
  for (const { path } of machine.files.filter((file) => daemon.reads.test(file.path))) {
    const file = facts.files.get(path);
    if (file?.state !== "present" || file.changed <= read + GRAIN_SECONDS) continue;
    findings.push(
      config({
        expected: `runs on ${path} of ${time(file.changed)}`,
        found: `has read its files at ${time(read)}, before that`,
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
