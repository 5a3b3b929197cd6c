import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { runtime } from "@pulumi/pulumi";
import { RUN_ENV_VARIABLES } from "../../../core/base/switches.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { readRunOptions } from "../../../program/options.ts";

// Another file in this process may have left Pulumi in a preview.
before(() => runtime.setMocks({ newResource: () => ({ id: "", state: {} }), call: () => ({}) }, "p", "s", false));

test("a boolean switch is off when it is unset, empty, 0 or false", () => {
  const read = (value: string | undefined): boolean[] => {
    const options = readRunOptions({ HA_CLUSTER_RECOVERS: value, HA_CLUSTER_IN_PART: value });
    return [options.isRecoveryRun, options.isReadOnly, options.isTargetedRun];
  };
  for (const value of [undefined, "", "0", "false", "FALSE", "no", "off"])
    assert.deepEqual(read(value), [false, false, false], value);
  for (const value of ["1", "true"]) assert.deepEqual(read(value), [true, true, true], value);
});

test("lists are split, and an empty variable counts as unset", () => {
  const read = (env: NodeJS.ProcessEnv): unknown[] => {
    const { lostServers, overwriteRun, deployedDatabaseTls } = readRunOptions(env);
    return [lostServers, overwriteRun, deployedDatabaseTls];
  };
  const current = {
    HA_CLUSTER_LOST_SERVERS: "lb-dc1, db-dc1",
    HA_CLUSTER_OVERWRITE_RUN: "15",
    HA_CLUSTER_DEPLOYED_DATABASE_TLS: "none",
  };
  assert.deepEqual(read({ HA_CLUSTER_OVERWRITE_RUN: "" }), [[], undefined, undefined]);
  assert.deepEqual(read(current), [["lb-dc1", "db-dc1"], "15", "none"]);
});

test("every switch that an operator may set is documented", () => {
  const page = readFileSync(join(ROOT, "docs", "cli.md"), "utf8");
  const { lostServers, overwriteRun, deployedDatabaseTls, restartLastHealthy } = RUN_ENV_VARIABLES;
  for (const name of [lostServers, overwriteRun, deployedDatabaseTls, restartLastHealthy])
    assert.ok(page.includes(`\`${name}\``), name);
});
