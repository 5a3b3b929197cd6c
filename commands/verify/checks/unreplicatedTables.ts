import { detectDeployedDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import type { Finding } from "../finding.ts";
import type { InspectedServer } from "./vrrp.ts";

/** One warning for each table whose rows are not replicated, with the row count of every node. */
export function checkUnreplicatedTables(inspectedServers: readonly InspectedServer[]): Finding[] {
  const copies = inspectedServers.flatMap(({ machine, facts }) => {
    const tables = detectDeployedDatabaseEngine(machine.files)?.engine.parseStatus(facts.database)?.unreplicated ?? [];
    return tables.map((table) => ({ ...table, node: machine.name }));
  });
  return [...new Set(copies.map(({ name }) => name))].map((name) => {
    const ofTable = copies.filter((copy) => copy.name === name).sort((a, b) => b.rows - a.rows);
    const { node, storage, fix } = ofTable[0]!;
    return {
      check: "databases",
      where: node,
      what: `table ${name}`,
      severity: "warning",
      expected: "replicated",
      found: `${storage}, which is not replicated; rows: ${ofTable.map((copy) => `${copy.rows} on ${copy.node}`).join(", ")}`,
      hint: fix,
    };
  });
}
