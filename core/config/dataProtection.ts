import type { Problem } from "./problems.ts";
import type { Spec } from "./spec.ts";

type RawConfig = Record<string, unknown>;

/** The value with which a stack file declines backups or alerts. */
export const NONE = "none";

const readMonitoring = ({ monitoring }: RawConfig): RawConfig =>
  typeof monitoring === "object" ? { ...monitoring } : {};

/** Removes `backup: none` and `monitoring.alerts: none`, which build the same cluster as no key. */
export function omitDeclinedKeys(raw: RawConfig): RawConfig {
  // Validation reports a configuration that is not a map.
  if (!(raw instanceof Object) || Array.isArray(raw)) return raw;
  const config = { ...raw };
  const { alerts, ...monitoring } = readMonitoring(raw);
  if (raw["backup"] === NONE) delete config["backup"];
  if (alerts === NONE) config["monitoring"] = monitoring;
  return config;
}

/**
 * Requires a decision on backups, and one on alerts.
 *
 * @param raw the stack configuration as written
 * @param reason why the cluster will hold real data
 */
export function checkDataProtection(raw: RawConfig, reason: string): Problem[] {
  const { alerts, exposeServers } = readMonitoring(raw);
  const problems: Problem[] = [];
  if (raw["backup"] === undefined)
    problems.push({
      path: "backup",
      cause: `is not set, so nothing could bring back lost data, and ${reason}`,
      hint: `add a destination (docs/backups.md). To run without backups, write \`ha-cluster:backup: ${NONE}\``,
    });
  if (alerts === undefined && exposeServers !== true)
    problems.push({
      path: "monitoring.alerts",
      cause: `is not set, so nobody would learn that a backup or a server has failed, and ${reason}`,
      hint: `add a receiver (docs/monitor.md). To run without alerts, write \`ha-cluster:monitoring: { alerts: ${NONE} }\``,
    });
  return problems;
}

/** Applies {@link checkDataProtection} once a group can run something other than the sample application. */
export function checkApplicationDataProtection(raw: RawConfig, { machines, appServers }: Spec): Problem[] {
  const group = appServers.find(({ release, deployKeys }) => (release ?? deployKeys) !== undefined);
  // Existing hosts have no database or storage of ours.
  if (!group || machines.source === "existing") return [];
  return checkDataProtection(
    raw,
    `group ${group.name} has ${group.release === undefined ? "deploy keys" : "a release"}`,
  );
}
