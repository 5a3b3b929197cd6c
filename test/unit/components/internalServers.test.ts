import assert from "node:assert/strict";
import { before, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { computeClusterChange } from "../../../core/diff/change.ts";
import { readNodeFiles } from "../../../core/push/readNodeFiles.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { ipv4Only, specOf } from "../../support/specs.ts";
import { parseDeployedState } from "../../../core/state/parseState.ts";

const ignoredChanges: Record<string, string[] | undefined> = {};
const resources: { name: string; inputs: Record<string, unknown> }[] = [];

before(async () => {
  await pulumi.runtime.setMocks({
    newResource: ({ name, inputs }) => {
      resources.push({ name, inputs: inputs as Record<string, unknown> });
      return { id: `${name}-id`, state: { ...(inputs as object), name } };
    },
    call: ({ token, inputs }) => ({ ...(inputs as object), id: token }),
  });
  const { Cluster } = await import("../../../components/cluster.ts");
  await pulumi.runtime.runInPulumiStack(() => {
    // Pulumi's mocks do not receive resource options, so record them here.
    pulumi.runtime.registerStackTransformation(({ name, opts }) => {
      if (name.endsWith("-founding")) ignoredChanges[name] = opts.ignoreChanges;
      return undefined;
    });
    const planned = createPlan(specOf(ipv4Only()));
    new Cluster("cluster", {
      plan: planned,
      secrets: { root: "a root secret of the tests, 32 long", certificateKeys: { www: "key" } },
      nodeFiles: readNodeFiles(),
      change: {
        ...computeClusterChange(planned, parseDeployedState([])),
        isBootstrapped: true,
        bootstrappedGroups: ["app"],
      },
      begun: { number: 1, left: {}, steps: [], made: [] },
      mayDestroy: false,
    });
    return Promise.resolve({});
  });
  await pulumi.runtime.disconnect();
});

test("no server may bootstrap in a deployed stack whose state predates the bootstrap resources", () => {
  const bootstrapCommands = resources.filter(({ name }) => name.endsWith("-founding"));
  assert.deepEqual(Object.fromEntries(bootstrapCommands.map(({ name, inputs }) => [name, inputs.create])), {
    "database-founding": "echo the cluster exists",
    "app-founding": "echo the group has a release",
  });
  const all = ["connection", "create", "update", "addPreviousOutputInEnv", "triggers"];
  assert.deepEqual(ignoredChanges, { "database-founding": all, "app-founding": all });
  assert.ok(!resources.some(({ inputs }) => String(inputs.create).includes("founding")));
});
