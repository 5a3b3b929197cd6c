import { detectDeployedDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import type { Finding } from "../finding.ts";
import type { InspectedServer } from "./vrrp.ts";

/** Warns about each table without a primary key. All nodes have the same tables, so one node's list is enough. */
export function checkPrimaryKeys(inspectedServers: readonly InspectedServer[]): Finding[] {
  for (const { machine, facts } of inspectedServers) {
    const status = detectDeployedDatabaseEngine(machine.files)?.engine.parseStatus(facts.database);
    if (status?.tablesWithoutPrimaryKey)
      return status.tablesWithoutPrimaryKey.map(({ name, fix }) => ({
        check: "databases",
        where: machine.name,
        what: `table ${name}`,
        severity: "warning",
        expected: "a primary key",
        found: "no primary key, so a large DELETE or UPDATE stalls all writes",
        hint: `at a quiet time, run: ${fix} (docs/storage-engines.md)`,
      }));
  }
  return [];
}
