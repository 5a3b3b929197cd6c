import type { Role } from "../../../core/plan/servers.ts";
import { detectDeployedDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import type { Finding } from "../finding.ts";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import type { MachineFacts, FilesystemCapacity } from "../gather/facts.ts";
import type { InspectedServer } from "./vrrp.ts";
import { findStoreOfServer } from "../../../core/tiers/store/stores.ts";
import { isOwnedMachine } from "../../../core/state/inventory.ts";

/**
 * The fraction of a disk that must be free for `ha-cluster verify` to pass. Less than twice this fraction is a warning.
 * A full disk breaks deployments, databases and logging.
 */
export const MIN_FREE_DISK_RATIO = 0.05;

/** The tolerated clock difference. One second is enough to correlate logs and validate certificates. */
export const MAX_CLOCK_OFFSET_SECONDS = 1;

export function checkDisk(
  machine: { name: string },
  facts: Pick<MachineFacts, "disk" | "inodes" | "diskReserveProblem">,
): Finding[] {
  const checkMount = (kind: string, { mount, total, free }: FilesystemCapacity): Finding[] => {
    const freeRatio = total === 0 ? 1 : free / total;
    if (freeRatio >= 2 * MIN_FREE_DISK_RATIO) return [];
    return [
      {
        check: "disk",
        where: machine.name,
        what: `${mount} (${kind})`,
        severity: freeRatio < MIN_FREE_DISK_RATIO ? "drift" : "warning",
        expected: `at least ${MIN_FREE_DISK_RATIO * 100} % free`,
        found: `${(freeRatio * 100).toFixed(1)} % free`,
        hint: `free up space on ${machine.name}: du -xh --max-depth=2 ${mount} | sort -h | tail; journalctl --vacuum-size=200M`,
      },
    ];
  };
  return [
    ...facts.disk.flatMap((each) => checkMount("space", each)),
    ...facts.inodes.flatMap((each) => checkMount("files", each)),
    ...(facts.diskReserveProblem === undefined ? [] : [describeUsedReserve(machine.name, facts.diskReserveProblem)]),
  ];
}

function describeUsedReserve(where: string, found: string): Finding {
  return {
    check: "disk",
    where,
    what: "the database's disk reserve",
    severity: "drift",
    expected: "unused",
    found,
    hint: "delete files or tables, or enlarge the disks (docs/recover-a-database.md)",
  };
}

/**
 * Checks the server's clock. It was read at an unknown time during the SSH round trip, so only an offset beyond that
 * interval counts.
 */
export function checkClock(machine: DeployedMachine, facts: MachineFacts): Finding[] {
  const { clock, inspectionTimes: localTimes, clockSync } = facts;
  const findings: Finding[] = [];
  const ahead = clock.now - localTimes.after;
  const behind = localTimes.before - clock.now;
  const base = { check: "clock", where: machine.name, what: "clock" } as const;
  if (Math.max(ahead, behind) > MAX_CLOCK_OFFSET_SECONDS) {
    const offset = `${Math.max(ahead, behind).toFixed(1)} s ${ahead > 0 ? "ahead of" : "behind"} the local clock`;
    findings.push({
      ...base,
      severity: "drift",
      expected: `within ${MAX_CLOCK_OFFSET_SECONDS} s of the local clock`,
      found: `at least ${offset}`,
      hint: "check timedatectl on both machines, then run systemctl restart systemd-timesyncd (or chrony) on the machine whose clock is wrong",
    });
  }
  // A container uses its host's clock.
  if (!clockSync.container && !clockSync.synchronized) {
    findings.push({
      ...base,
      severity: "warning",
      expected: "synchronized by NTP",
      found: "not synchronized",
      hint: `apt-get install systemd-timesyncd on ${machine.name}, and let it reach a time server`,
    });
  }
  return findings;
}

/** Reports failed systemd units, except those of deployed daemons and scheduled jobs, which have their own checks. */
export function checkFailedSystemdUnits(machine: DeployedMachine, facts: MachineFacts): Finding[] {
  return facts.failedUnits
    .filter((unit) => !facts.units.has(unit) && !unit.startsWith("app-job-"))
    .map((unit) => ({
      check: "units",
      where: machine.name,
      what: unit,
      severity: "warning",
      expected: "not failed",
      found: "failed",
      hint: `check journalctl -u ${unit} on ${machine.name}; fix the cause, or run systemctl reset-failed ${unit}`,
    }));
}

/** Reports pending package updates and reboots. Skips existing hosts, because their owners update them. */
export function checkPendingPackageUpdates(
  machine: DeployedMachine,
  { updates, packagesRequiringReboot }: MachineFacts,
): Finding[] {
  if (!isOwnedMachine(machine)) return [];
  const base = { check: "updates", where: machine.name, severity: "warning", hint: "ha-cluster patch" } as const;
  const newer = [...updates].map((each) => each.join(" ")).join(", ");
  return [
    ...(newer === ""
      ? []
      : [{ ...base, what: "packages", expected: "up to date", found: `updates available: ${newer}` }]),
    ...(packagesRequiringReboot.length === 0
      ? []
      : [
          {
            ...base,
            what: "reboot",
            expected: "no reboot required",
            found: `required by ${packagesRequiringReboot.join(", ")}`,
          },
        ]),
  ];
}

/** Lists the packages whose versions must match between interchangeable servers. */
export function listVersionCheckedPackages({
  id,
  role,
  files,
}: Pick<DeployedMachine, "id" | "role" | "files">): string[] {
  if (role === "load-balancer") return ["keepalived", "haproxy", "nftables"];
  if (role === "storage") return ["corosync", "pacemaker", "sbd"];
  return (findStoreOfServer({ id, role }) ?? detectDeployedDatabaseEngine(files)?.engine)?.packages ?? [];
}

/** Checks that interchangeable servers have the same package versions. */
export function checkPackageVersionsMatch(inspectedServers: readonly InspectedServer[]): Finding[] {
  const compared = inspectedServers.map((inspected) => ({
    ...inspected,
    packages: listVersionCheckedPackages(inspected.machine),
  }));
  return [...new Set(compared.flatMap(({ packages }) => packages))].flatMap((name) => {
    const versions = compared
      .filter(({ packages }) => packages.includes(name))
      .map(({ machine, facts }) => ({ where: machine.name, version: facts.packages.get(name) ?? "not installed" }));
    const commonVersion = findMostFrequent(versions.map(({ version }) => version));
    return versions
      .filter(({ version }) => version !== commonVersion)
      .map(({ where, version }): Finding => ({
        check: "versions",
        where,
        what: name,
        severity: "drift",
        expected: `${commonVersion}, as on the other servers`,
        found: version,
        hint: `apt-get update; apt-get install ${name}=${commonVersion} on ${where}, one machine at a time`,
      }));
  });
}

/** Reports servers with outdated scripts, which an interrupted or refused upgrade leaves behind. */
export function checkOutdatedServerScripts(
  inspectedServers: readonly InspectedServer[],
  newest: Record<Role, string[]> | undefined,
): Finding[] {
  return inspectedServers.flatMap(({ machine: { name, role, scripts } }): Finding[] =>
    newest === undefined || newest[role].includes(scripts ?? "")
      ? []
      : [
          {
            ...{ check: "versions", where: name, what: "scripts", severity: "warning" },
            expected: "the most recently deployed version",
            found: scripts ?? "a version from an earlier release",
            hint: "pulumi up",
          },
        ],
  );
}

function findMostFrequent(values: readonly string[]): string {
  const count = (value: string): number => values.filter((each) => each === value).length;
  return [...values].sort((a, b) => count(b) - count(a) || (a < b ? -1 : 1))[0] ?? "";
}
