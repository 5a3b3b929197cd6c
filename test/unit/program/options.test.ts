import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RUN_ENV_VARIABLE_ALIASES, RUN_ENV_VARIABLES } from "../../../core/base/switches";
import { ROOT } from "../../../clients/lab/paths";
import { readRunOptions } from "../../../program/options";

test("a boolean switch is off when it is unset, empty, 0 or false", () => {
  const read = (value: string | undefined): boolean[] => {
    const options = readRunOptions({ HA_CLUSTER_RECOVERS: value, HA_CLUSTER_IN_PART: value });
    return [options.isRecoveryRun, options.isReadOnly, options.isTargetedRun];
  };
  for (const value of [undefined, "", "0", "false", "FALSE", "no", "off"])
    assert.deepEqual(read(value), [false, false, false], value);
  for (const value of ["1", "true"]) assert.deepEqual(read(value), [true, true, true], value);
});

test("the older variable names still work, and the current names win", () => {
  const read = (env: NodeJS.ProcessEnv): unknown[] => {
    const { lostServers, overwriteRun, deployedDatabaseTls } = readRunOptions(env);
    return [lostServers, overwriteRun, deployedDatabaseTls];
  };
  const older = { HA_CLUSTER_UNHEARD: "lb-dc3,db-dc3", HA_CLUSTER_MAY_TAKE_BACK: "14", HA_CLUSTER_TLS: "required" };
  const current = {
    HA_CLUSTER_LOST_SERVERS: "lb-dc1, db-dc1",
    HA_CLUSTER_OVERWRITE_RUN: "15",
    HA_CLUSTER_DEPLOYED_DATABASE_TLS: "none",
  };
  assert.deepEqual(read({}), [[], undefined, undefined]);
  assert.deepEqual(read({ ...older, HA_CLUSTER_OVERWRITE_RUN: "" }), [["lb-dc3", "db-dc3"], "14", "required"]);
  assert.deepEqual(read({ ...older, ...current }), [["lb-dc1", "db-dc1"], "15", "none"]);
});

test("every switch is documented", () => {
  const page = readFileSync(join(ROOT, "docs", "environment.md"), "utf8");
  for (const name of [...Object.values(RUN_ENV_VARIABLES), ...Object.values(RUN_ENV_VARIABLE_ALIASES)])
    assert.ok(page.includes(`\`${name}\``), name);
});
