import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { createPlan } from "../../core/plan/plan.ts";
import { dualStack, specOf } from "../support/specs.ts";
import { HaproxySandbox } from "./harness/haproxySandbox.ts";
import { prepareReleaseRoots } from "./harness/roots.ts";

test("new clients wait until there is exactly one primary, and in a long outage only a few of them", async () => {
  const planned = createPlan(specOf(dualStack({ database: { engine: "postgresql" } })));
  const addresses = [planned.database!.address, ...planned.database!.nodes.map(({ address }) => address)];
  const sandbox = await HaproxySandbox.open(planned, (await prepareReleaseRoots())["debian-12"]);
  try {
    const output = sandbox.run(`${addresses.map((each) => `ip addr add ${each} dev lo`).join("\n")}
      python3 ${join(import.meta.dirname, "held-clients.py")} ${addresses.join(" ")}`);
    assert.deepEqual(output.trim().split("\n"), [
      'long outage {"node 1": 8, "refused": 4}',
      'two primaries {"node 2": 12}',
    ]);
  } finally {
    await sandbox.close();
  }
});
