import assert from "node:assert/strict";

/** How often the database and store tests repeat each fault. More rounds are more likely to expose a race. */
export const FAULT_ROUNDS = Number(process.env.HA_CLUSTER_FAULT_ROUNDS ?? 3);

// With no rounds, the fault tests would pass without injecting a fault.
assert.ok(Number.isInteger(FAULT_ROUNDS) && FAULT_ROUNDS > 0, "HA_CLUSTER_FAULT_ROUNDS must be a whole number above 0");
