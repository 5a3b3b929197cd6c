import { findStoreOfServer } from "../../../core/tiers/store/stores.ts";
import type { Finding } from "../finding.ts";
import type { InspectedServer } from "./vrrp.ts";

const DAY_SECONDS = 86_400;

/** A test restore follows a backup, so it may be late by one backup interval, which is at most a day. */
const TEST_RESTORE_GRACE_DAYS = 1;

/** The test restores of one database or store on one server. Times are Unix times, and 0 means never. */
interface TestRestoreRecord {
  /** The name under which `ha-cluster status` lists the backup. */
  name: string;
  server: InspectedServer;
  succeededAt: number;
  failedAt: number;
  error: string;
  /** When a test last only read the backup, because the disk lacked `missingMib` for a scratch instance. */
  readAt: number;
  missingMib: number;
}

/** Returns the time of the last successful test restore of each database and store, or null if there was none. */
export function getLastTestRestores(inspectedServers: readonly InspectedServer[]): Record<string, string | null> {
  return Object.fromEntries(
    mergeTestRestoreRecords(inspectedServers).map(({ name, succeededAt }) => [
      name,
      succeededAt > 0 ? new Date(succeededAt * 1000).toISOString() : null,
    ]),
  );
}

/** Reports a failure of the latest test restore, and scheduled test restores that are overdue. */
export function checkTestRestores(inspectedServers: readonly InspectedServer[]): Finding[] {
  return mergeTestRestoreRecords(inspectedServers).flatMap(
    ({ name, server, succeededAt, failedAt, error, readAt, missingMib }): Finding[] => {
      const base = { check: "backups", where: server.machine.name, what: `test restore of ${name}` } as const;
      if (failedAt > succeededAt) {
        const hint = "fix the cause, then run ha-cluster backup now and ha-cluster backup check";
        return [{ ...base, severity: "drift", expected: "succeeded", found: error, hint }];
      }
      if (readAt > succeededAt) {
        const found = "the backup was only read, because the disk is too small for a second copy of the data";
        const hint = `add ${missingMib} MiB of disk space, then run ha-cluster backup check`;
        return [{ ...base, severity: "warning", expected: "restored", found, hint }];
      }
      const intervalDays = Number(server.facts.backup.get("test-days") ?? Infinity);
      const days = (server.facts.clock.now - succeededAt) / DAY_SECONDS;
      if (days <= intervalDays + TEST_RESTORE_GRACE_DAYS) return [];
      const found = succeededAt === 0 ? "none yet" : `${Math.floor(days)} days ago`;
      return [
        {
          ...base,
          severity: "warning",
          expected: `every ${intervalDays} days`,
          found,
          hint: "ha-cluster backup check",
        },
      ];
    },
  );
}

/** Each server records only its own tests. Returns the latest success and the latest failure for each name. */
function mergeTestRestoreRecords(inspectedServers: readonly InspectedServer[]): TestRestoreRecord[] {
  const merged = new Map<string, TestRestoreRecord>();
  for (const record of inspectedServers.flatMap(parseTestRestoreRecords)) {
    const known = merged.get(record.name) ?? record;
    const succeededAt = Math.max(record.succeededAt, known.succeededAt);
    const { readAt, missingMib } = record.readAt > known.readAt ? record : known;
    merged.set(record.name, {
      ...(record.failedAt > known.failedAt ? record : known),
      succeededAt,
      readAt,
      missingMib,
    });
  }
  return [...merged.values()];
}

/** Parses the output of `backup_test_print_status` in backup-test.sh. */
function parseTestRestoreRecords(server: InspectedServer): TestRestoreRecord[] {
  const { machine, facts } = server;
  return [...facts.backup]
    .filter(([key]) => key.startsWith("tested"))
    .map(([key, seconds]) => {
      const name = key.replace("tested", findStoreOfServer(machine)?.title ?? machine.role).replace("-", " ");
      const [failedAt, ...error] = (facts.backup.get(key.replace("tested", "test-failed")) ?? "0").split(" ");
      const [readAt = 0, missingMib = 0] = facts.backup.get(key.replace("tested", "test-read"))?.split(" ") ?? [];
      return {
        name,
        server,
        succeededAt: Number(seconds),
        failedAt: Number(failedAt),
        error: error.join(" "),
        readAt: Number(readAt),
        missingMib: Number(missingMib),
      };
    });
}
