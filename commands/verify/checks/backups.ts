import { detectDeployedDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import { describeRecoveryGap, parseRecoveryGaps } from "../../backup/recoveryGaps.ts";
import { type Finding, createRedeployFinding } from "../finding.ts";
import type { InspectedServer } from "./vrrp.ts";
import { findStoreOfServer } from "../../../core/tiers/store/stores.ts";

/** How many hours a backup may be overdue before it is reported, which leaves time to finish or retry it. */
const BACKUP_GRACE_HOURS = 2;

/** Warn if the last transaction log upload is older than this. Uploads run every ten minutes. */
const MAX_TRANSACTION_LOG_AGE_MINUTES = 60;

const BACKUP_NOW_COMMAND = "ha-cluster backup now";

/**
 * Checks that every database, store and storage server with backups enabled can take one, and that the newest backup is on
 * schedule. The status comes from the `backup.sh look` subcommand.
 */
export function checkBackups(inspectedServers: readonly InspectedServer[]): Finding[] {
  const withBackups = inspectedServers.filter(({ facts }) => facts.backup.size > 0);
  const tierOf = ({ machine }: InspectedServer) => findStoreOfServer(machine) ?? machine.role;
  return [...new Set(withBackups.map(tierOf))].flatMap((tier) =>
    checkDatabaseOrStoreBackups(withBackups.filter((server) => tierOf(server) === tier)),
  );
}

function checkDatabaseOrStoreBackups(withBackups: readonly InspectedServer[]): Finding[] {
  // Problems that affect a whole database cluster or data store are reported for only one of its servers.
  const first = (key: string): InspectedServer[] =>
    withBackups.filter(({ facts }) => facts.backup.has(key)).slice(0, 1);
  return [
    ...withBackups.flatMap(checkNodeBackups),
    ...withBackups.flatMap(listDumpWarnings),
    ...first("shut").map(createRestoreLockoutFinding),
    ...first("damaged").map(createDamagedRepositoryFinding),
    ...first("omits").flatMap(checkDataOmittedFromBackups),
    ...first("newest").flatMap((inspected) =>
      [...inspected.facts.backup.keys()]
        .filter((key) => key.startsWith("newest"))
        .flatMap((key) => checkBackupAge(inspected, key)),
    ),
    ...first("log").flatMap(checkTransactionLogUploadAge),
    ...checkRecoveryGaps(withBackups),
  ];
}

/** A closed gap is only a warning, because nothing can repair it. */
function checkRecoveryGaps(servers: readonly InspectedServer[]): Finding[] {
  return parseRecoveryGaps(servers.map(({ facts }) => facts.backup)).map((gap) => {
    const isOpen = gap.until === null;
    return {
      check: "backups",
      where: servers.find(({ facts }) => facts.backup.has(isOpen ? "gap-since" : "gaps"))!.machine.name,
      what: "recovery gap",
      severity: isOpen ? "drift" : "warning",
      expected: "an unbroken transaction log",
      found: `no log ${describeRecoveryGap(gap)}`,
      hint: isOpen
        ? `the next base backup ends the gap; unless one is running, run ${BACKUP_NOW_COMMAND}`
        : "restore --at cannot reach this period; the warning expires after `backup.logDays`",
    };
  });
}

function checkNodeBackups({ machine: { name: where }, facts: { backup } }: InspectedServer): Finding[] {
  const base = { check: "backups", where } as const;
  const [timer = "unknown", problem, failed] = ["timer", "trouble", "failed"].map((key) => backup.get(key));
  const findings: Finding[] = [];
  if (timer !== "enabled")
    findings.push(
      createRedeployFinding("config", { ...base, what: "timer", expected: "active and enabled", found: timer }),
    );
  if (problem !== undefined) {
    const hint = `fix the repository, or the \`backup\` setting in the stack file (see docs/backups.md), then run ${BACKUP_NOW_COMMAND}`;
    findings.push({
      ...base,
      what: "repository",
      severity: "drift",
      expected: "accessible",
      found: problem,
      hint,
    });
  } else if (failed !== undefined) {
    const hint = `the backup is retried within an hour; to retry now, run ${BACKUP_NOW_COMMAND}`;
    findings.push({ ...base, what: "last try", severity: "warning", expected: "succeeded", found: failed, hint });
  }
  return findings;
}

/** Repeats the warnings of a server's latest dumps, because a scheduled backup prints them only to the journal. */
function listDumpWarnings({ machine, facts }: InspectedServer): Finding[] {
  return [...facts.backup].flatMap(([key, text]): Finding[] => {
    const database = /^warning-(\w+)-/.exec(key)?.[1];
    if (database === undefined) return [];
    const [found = "", hint = ""] = text.split(" => ");
    const base = { check: "backups", where: machine.name, severity: "warning" } as const;
    return [{ ...base, what: `dump of ${database}`, expected: "an exact copy", found, hint }];
  });
}

function checkDataOmittedFromBackups({ machine, facts: { backup } }: InspectedServer): Finding[] {
  const tables = backup.get("omits");
  if (!tables) return [];
  const base = { check: "backups", where: machine.name, severity: "warning" } as const;
  if (findStoreOfServer(machine)) {
    const hint = "keep the source data needed to rebuild what the backups omit; see docs/backups.md and docs/stores.md";
    return [{ ...base, what: "contents", expected: "everything is backed up", found: `backups omit ${tables}`, hint }];
  }
  const { replicateTableSql } = detectDeployedDatabaseEngine(machine.files)!.engine;
  if (replicateTableSql === undefined) return [];
  return [
    {
      ...base,
      what: "tables",
      expected: "all are replicated",
      found: `the rows of ${tables} exist only on the writer`,
      hint: `${replicateTableSql}; otherwise these tables are empty in backups and after a failover`,
    },
  ];
}

function createDamagedRepositoryFinding({ machine, facts }: InspectedServer): Finding {
  return {
    check: "backups",
    where: machine.name,
    what: "repository check",
    severity: "drift",
    expected: "no errors",
    found: facts.backup.get("damaged")!,
    hint: 'even new backups may be unreadable until you repair it; see docs/backups.md, "Repair the repository"',
  };
}

function createRestoreLockoutFinding({ machine, facts }: InspectedServer): Finding {
  const isStorage = machine.role === "storage";
  return {
    check: "backups",
    where: machine.name,
    what: "restore",
    severity: "drift",
    expected: isStorage ? "finished" : "applications can connect",
    found: isStorage
      ? "a restore is running or did not finish, so files may be missing and backups are suspended"
      : `applications are locked out by a running or unfinished restore (${facts.backup.get("shut")!})`,
    hint: "run ha-cluster restore --from ID again, or keep the current data with ha-cluster restore --reopen",
  };
}

/**
 * Checks the age of the newest backup.
 *
 * @param key `newest` for the application's database, or `newest-NAME` for an additional one
 */
function checkBackupAge({ machine, facts: { backup, clock } }: InspectedServer, key: string): Finding[] {
  const [newest, intervalHours] = [Number(backup.get(key)), Number(backup.get("hours"))];
  const base = {
    check: "backups",
    where: machine.name,
    what: key.replace("newest", "newest backup").replace("-", " of "),
    hint: BACKUP_NOW_COMMAND,
  } as const;
  const expected = `at most ${intervalHours} h old`;
  if (newest === 0) return [{ ...base, severity: "warning", expected, found: "this cluster has no backup yet" }];
  const hours = (clock.now - newest) / 3600;
  if (hours <= intervalHours + BACKUP_GRACE_HOURS) return [];
  return [{ ...base, severity: "drift", expected, found: `${Math.floor(hours)} h old` }];
}

function checkTransactionLogUploadAge({ machine, facts: { backup, clock } }: InspectedServer): Finding[] {
  const uploadedAt = Number(backup.get("log"));
  const minutes = (clock.now - uploadedAt) / 60;
  if (minutes <= MAX_TRANSACTION_LOG_AGE_MINUTES) return [];
  const found = uploadedAt === 0 ? "this cluster has not uploaded a log yet" : `${Math.floor(minutes)} minutes ago`;
  const severity =
    uploadedAt > 0 && minutes > MAX_TRANSACTION_LOG_AGE_MINUTES + BACKUP_GRACE_HOURS * 60 ? "drift" : "warning";
  return [
    {
      check: "backups",
      where: machine.name,
      what: "log",
      severity,
      expected: "uploaded every 10 minutes",
      found,
      hint: BACKUP_NOW_COMMAND,
    },
  ];
}
