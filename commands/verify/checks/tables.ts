import { detectDeployedDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import type { Finding } from "../finding.ts";
import type { InspectedServer } from "./vrrp.ts";

/** Reports each table whose definition differs between synced nodes, as after an ALTER TABLE that failed on one. */
export function checkSchemas(inspectedServers: readonly InspectedServer[]): Finding[] {
  const nodes = inspectedServers.flatMap(({ machine, facts }) => {
    const status = detectDeployedDatabaseEngine(machine.files)?.engine.parseStatus(facts.database);
    return status?.tableChecksums && status.problems.length === 0
      ? [{ name: machine.name, checksums: status.tableChecksums }]
      : [];
  });
  const tables = new Set(nodes.flatMap(({ checksums }) => [...checksums.keys()]));
  return [...tables].flatMap((table): Finding[] => {
    const variants = [...new Set(nodes.map(({ checksums }) => checksums.get(table)))]
      .map((checksum) => ({
        isMissing: checksum === undefined,
        names: nodes.filter(({ checksums }) => checksums.get(table) === checksum).map(({ name }) => name),
      }))
      .sort((a, b) => a.names.length - b.names.length);
    if (variants.length === 1) return [];
    const [rarest, ...others] = variants.map(({ names }) => names.join(", "));
    const missing = variants.find(({ isMissing }) => isMissing);
    return [
      {
        check: "databases",
        where: variants[0]!.names[0]!,
        what: `table ${table}`,
        severity: "drift",
        expected: "the same definition on every node",
        found: missing
          ? `missing on ${missing.names.join(", ")}`
          : `differs between ${rarest!} and ${others.join(" and ")}`,
        hint: "if a migration was running, run verify again. Otherwise see docs/databases.md",
      },
    ];
  });
}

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
        hint: `at a quiet time, run: ${fix} (docs/databases.md)`,
      }));
  }
  return [];
}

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
