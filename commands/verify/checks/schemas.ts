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
        hint: "if a migration was running, run verify again. Otherwise see docs/storage-engines.md",
      },
    ];
  });
}
