/** The prefix of ha-cluster's keys in the Pulumi configuration. */
export const PULUMI_CONFIG_PREFIX = "ha-cluster:";

/**
 * Parses a configuration value from Pulumi, which passes maps and lists as JSON and everything else as a string. At the
 * top level, `1` and `"1"` both arrive as the string "1"; inside a map they keep their types (seen with 3.259.0).
 */
export function parseConfigValue(text: string): unknown {
  if (!/^[[{]/.test(text)) return text;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** Picks ha-cluster's keys from parsed YAML as the program would receive them, without their namespace. */
export function selectOwnKeys(config: Record<string, unknown>): Record<string, unknown> {
  const ownEntries = Object.entries(config).filter(([key]) => key.startsWith(PULUMI_CONFIG_PREFIX));
  return Object.fromEntries(
    ownEntries.map(([key, value]) => [key.slice(PULUMI_CONFIG_PREFIX.length), convertLikePulumi(value)]),
  );
}

/**
 * Converts a top-level value as Pulumi does: a scalar becomes a string, even if it looks like a number (seen with
 * 3.259.0).
 */
function convertLikePulumi(value: unknown): unknown {
  if (value === null) return "";
  return typeof value === "object" ? value : parseConfigValue(`${value as string | number | boolean}`);
}
