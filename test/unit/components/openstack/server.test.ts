import assert from "node:assert/strict";
import { before, test } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { type Change, computeClusterChange } from "../../../../core/diff/change.ts";
import { readNodeFiles } from "../../../../core/push/readNodeFiles.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import { stateOf } from "../../../support/state.ts";
import type { StateResource } from "../../../../core/state/resources.ts";
import { parseDeployedState } from "../../../../core/state/parseState.ts";

/*
 * Tests the resource options that determine when Pulumi recreates or resizes a server. Nova must never rebuild a server
 * in place. The lab tests cover the effect of these options.
 */

const NEWER_IMAGE = "debian-12-next";
const CLOUD = { images: { "debian-12": "id-of-debian-12", [NEWER_IMAGE]: "id-of-the-newer" }, zones: {} };
const IGNORED_PROPERTIES = [
  "imageName",
  "imageId",
  "blockDevices",
  "userData",
  "metadata",
  "keyPair",
  "schedulerHints",
  "availabilityZone",
];

interface Server {
  inputs: Record<string, unknown>;
  ignored: string[];
  replacing: string[];
}

const servers = new Map<string, Server>();

/** The stack has a new image, and app-dc1-1 in mayReplace. A repair may replace lb-dc1. db-dc3 may be unfinished. */
function change(finished: boolean, adopted: boolean): { change: Change; planned: ReturnType<typeof createPlan> } {
  const state = (all: StateResource[]): StateResource[] =>
    all
      .filter(({ urn }) => finished || !urn.endsWith("::db-dc3-config"))
      .map((each) =>
        adopted && each.urn.endsWith("Instance::db-dc3")
          ? { ...each, outputs: { ...each.outputs, allMetadata: { "ha-cluster-adopted": "yes" } } }
          : each,
      );
  const standing = parseDeployedState(state(stateOf(createPlan(specOf(dualStack())))));
  const flavor = { dc1: "m1.small", dc2: "m1.medium", dc3: "m1.small" };
  const spec = specOf(
    dualStack({
      image: NEWER_IMAGE,
      mayReplace: ["app-dc1-1"],
      database: { flavor, bootVolume: { size: 30, type: "ssd", keep: true } },
    }),
  );
  const intent = { mayDelete: [], mayReplace: spec.mayReplace, mayRepair: ["dev-lb-dc1"] };
  const planned = createPlan(spec);
  return { change: computeClusterChange(planned, standing, intent, CLOUD), planned };
}

async function build(finished: boolean, { adopted = false } = {}): Promise<void> {
  servers.clear();
  const options = new Map<string, Pick<Server, "ignored" | "replacing">>();
  await pulumi.runtime.setMocks({
    newResource: ({ type, name, inputs }) => {
      if (type === "openstack:compute/instance:Instance")
        servers.set(name, { ...options.get(name)!, inputs: inputs as Record<string, unknown> });
      return { id: `${name}-id`, state: { ...(inputs as object), name } };
    },
    call: ({ token, inputs }) => ({ ...(inputs as object), id: token }),
  });
  const { Cluster } = await import("../../../../components/cluster.ts");
  await pulumi.runtime.runInPulumiStack(() => {
    // Pulumi's mocks do not receive resource options, so record them here.
    pulumi.runtime.registerStackTransformation(({ type, name, opts }) => {
      const { ignoreChanges = [], replaceOnChanges = [] } = opts as pulumi.CustomResourceOptions;
      if (type === "openstack:compute/instance:Instance")
        options.set(name, { ignored: ignoreChanges, replacing: replaceOnChanges });
      return undefined;
    });
    const made = change(finished, adopted);
    new Cluster("cluster", {
      plan: made.planned,
      secrets: { root: "a root secret of the tests, 32 long", certificateKeys: { www: "key" } },
      nodeFiles: readNodeFiles(),
      change: made.change,
      begun: { number: 1, left: {}, steps: [], made: [] },
      mayDestroy: false,
    });
    return Promise.resolve({});
  });
  await pulumi.runtime.disconnect();
}

before(() => build(true));

test("a server that may not be replaced ignores a new image, and is only resized", () => {
  const { ignored, replacing, inputs } = servers.get("db-dc2")!;
  assert.deepEqual([ignored, replacing], [[...IGNORED_PROPERTIES, "networks"], []]);
  assert.equal(inputs.flavorName, "m1.medium");
});

test("a server that gets a new image is recreated with its existing ports, not rebuilt in place", () => {
  const { ignored, replacing, inputs } = servers.get("app-dc1-1")!;
  assert.deepEqual([ignored, replacing], [[], ["imageName", "imageId"]]);
  assert.deepEqual([inputs.imageId, inputs.imageName], ["id-of-the-newer", undefined]);
});

test("a boot volume with `keep` is created from the image, and is not deleted with its server", () => {
  const { imageId, blockDevices } = servers.get("db-dc2")!.inputs;
  assert.equal(imageId, undefined);
  assert.deepEqual(blockDevices, [
    {
      bootIndex: 0,
      sourceType: "image",
      uuid: "id-of-the-newer",
      destinationType: "volume",
      volumeSize: 30,
      volumeType: "ssd",
      deleteOnTermination: false,
    },
  ]);
});

test("a server that a repair may replace also gets the stack file's image", () => {
  const { ignored, replacing } = servers.get("lb-dc1")!;
  assert.deepEqual([ignored, replacing], [[], ["imageName", "imageId"]]);
});

test("an unfinished server follows the stack file, while the others keep their image and flavor", async () => {
  await build(false);
  assert.deepEqual(servers.get("db-dc3")!.replacing, ["imageName", "imageId"]);
  assert.deepEqual(servers.get("app-dc1-1")!.ignored, [...IGNORED_PROPERTIES, "networks", "flavorName"]);
  assert.deepEqual(servers.get("db-dc2")!.ignored, [...IGNORED_PROPERTIES, "networks", "flavorName"]);
});

test("a server adopted from the cloud is not recreated for stack file changes, because it may have data", async () => {
  await build(false, { adopted: true });
  const { ignored, replacing } = servers.get("db-dc3")!;
  assert.deepEqual(replacing, []);
  for (const key of IGNORED_PROPERTIES) assert.ok(ignored.includes(key), key);
});
