import assert from "node:assert/strict";
import { test } from "node:test";
import {
  planDatabaseBackends,
  planDatabaseFrontends,
} from "../../../../../core/tiers/balancer/plan/databaseProxies.ts";
import { warnTooManyDatabaseConnections } from "../../../../../core/tiers/database/plan/warnTooManyDatabaseConnections.ts";
import { createPlan } from "../../../../../core/plan/plan.ts";
import { summarizeChange } from "../../../../support/summarizeChange.ts";
import { dualStack, type RawStack, specOf } from "../../../../support/specs.ts";
import { minimalStoreConfig } from "../../../../support/vendors.ts";

const planOf = (keys: RawStack) => createPlan(specOf(dualStack(keys)));

test("HAProxy's idle timeouts outlast the engine's own, unless idleTimeout is set", () => {
  for (const [keys, seconds] of [
    [{}, 28_860],
    [{ settings: { wait_timeout: 60, interactive_timeout: 60 } }, 28_860],
    [{ settings: { wait_timeout: 86_400 } }, 86_460],
    [{ settings: { wait_timeout: 31_536_000 } }, 2_073_600],
    [{ engine: "postgresql" }, 2_073_600],
    [{ idleTimeout: 600 }, 600],
  ] as const) {
    const database = planOf({ database: { readPort: 3307, ...keys } }).database!;
    const timeouts = [
      ...planDatabaseFrontends(database).map(({ clientTimeout }) => clientTimeout),
      ...planDatabaseBackends(database).flatMap(({ serverTimeout, tunnelTimeout }) => [serverTimeout, tunnelTimeout]),
    ];
    assert.deepEqual([...new Set(timeouts)], [seconds]);
  }
});

test("the preview announces that a setting may restart the database", () => {
  for (const engine of ["galera", "postgresql"]) {
    const withSettings = (settings: object) => dualStack({ database: { engine, settings } });
    assert.match(summarizeChange(withSettings({}), withSettings({ max_connections: 300 })), /restarts only if/);
  }
});

test("moving to the default timers restarts nothing", () => {
  const mongodb = minimalStoreConfig("mongodb");
  const summary = summarizeChange(
    dualStack({
      database: { engine: "postgresql", leaderTtl: 8, idleTimeout: 600 },
      stores: { redis: { downAfter: 1000 }, mongodb: { ...mongodb, downAfter: 2000 } },
    }),
    dualStack({ database: { engine: "postgresql" }, stores: { redis: {}, mongodb } }),
  );
  assert.doesNotMatch(summary, /restart/);
});

test("workers count toward the connection limit", () => {
  const plan = planOf({ database: { settings: { max_connections: 72 } } });
  assert.deepEqual([...warnTooManyDatabaseConnections(plan)], []);
  plan.appServers[0]!.workers = [["queue", "php artisan queue:work"]];
  assert.match([...warnTooManyDatabaseConnections(plan)][0]!.cause, / 73 /);
});
