/** The released JSON names of fields that have a clearer name in the code. The output has both names. */
const RELEASED_NAMES = Object.entries({
  affectedServers: "hit",
  balancerSamples: "lanes",
  closesDeadConnections: "hangsUp",
  description: "does",
  endedAt: "ended",
  finalHealth: "after",
  guarantee: "promised",
  heldVips: "holds",
  keepsAcknowledgedWrites: "keepsAll",
  maxSendDelayMs: "lag",
  msPerResource: "each",
  sendDelayMs: "late",
  startedAt: "began",
  stepDownSeconds: "yieldsAfter",
  watchdogSettingName: "resetBy",
});

/** Serializes benchmark results for `--json` and `--records`. */
export function toJson(results: object, indent?: number): string {
  return JSON.stringify(results, (_, value: unknown) => addReleasedNames(value), indent);
}

function addReleasedNames(value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  const fields: Record<string, unknown> = { ...value };
  for (const [name, released] of RELEASED_NAMES) if (name in fields) fields[released] = fields[name];
  return fields;
}
