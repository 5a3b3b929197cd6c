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
