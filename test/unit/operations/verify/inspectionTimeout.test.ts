import assert from "node:assert/strict";
import { test } from "node:test";
import type { Fleet, SshScriptOptions } from "../../../../clients/ssh/fleet";
import { buildInspectionScript, inspectServer } from "../../../../operations/verify/gather/machine";
import { createDeployedCluster } from "./fixtures/cluster";
import { INSPECT_OUTPUT } from "./fixtures/inspectOutput";

test("the time limit of an inspection exceeds the sum of the timeouts in its script", async () => {
  for (const machine of createDeployedCluster().machines) {
    let limit = 0;
    const run = (_name: string, _script: string, { seconds }: SshScriptOptions) => {
      limit = seconds!;
      return Promise.resolve({ code: 0, stdout: INSPECT_OUTPUT, stderr: "" });
    };
    await inspectServer({ run } as Fleet, machine);
    const timeouts = [...buildInspectionScript(machine).matchAll(/\btimeout (?:-s \w+ )?(\d+) /g)];
    const sum = timeouts.reduce((total, [, seconds]) => total + Number(seconds), 0);
    assert.ok(sum > 0 && sum < limit, `${machine.name}: the steps may take ${sum} s, but the limit is ${limit} s`);
  }
});
