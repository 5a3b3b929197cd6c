import assert from "node:assert/strict";
import { test } from "node:test";
import { openSshToDeployedServers } from "../../../../clients/pulumi/deployed";
import { buildInspectionScript, inspectServer } from "../../../../operations/verify/gather/machine";
import { createDeployedCluster } from "./fixtures/cluster";
import { INSPECT_OUTPUT } from "./fixtures/inspectOutput";

test("the time limit of an inspection exceeds the sum of the timeouts in its script", async (t) => {
  const cluster = createDeployedCluster();
  const fleet = openSshToDeployedServers(cluster);
  t.after(() => fleet.close());
  const run = t.mock.method(fleet, "run", () => Promise.resolve({ code: 0, stdout: INSPECT_OUTPUT, stderr: "" }));
  for (const machine of cluster.machines) {
    await inspectServer(fleet, machine);
    const limit = run.mock.calls.at(-1)?.arguments[2]?.seconds ?? 0;
    const timeouts = [...buildInspectionScript(machine).matchAll(/\btimeout (?:-s \w+ )?(\d+) /g)];
    const sum = timeouts.reduce((total, [, seconds]) => total + Number(seconds), 0);
    assert.ok(sum > 0 && sum < limit, `${machine.name}: the steps may take ${sum} s, but the limit is ${limit} s`);
  }
});
