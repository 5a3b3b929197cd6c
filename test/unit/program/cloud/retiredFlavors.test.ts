import assert from "node:assert/strict";
import { test } from "node:test";
import type * as pulumi from "@pulumi/pulumi";
import { INSTANCE_TYPE } from "../../../../core/state/resources.ts";
import { NO_CLOUD_FACTS } from "../../../../core/diff/change.ts";
import { keepRetiredFlavors } from "../../../../program/cloud/retiredFlavors.ts";
import { diffAgainstDefault } from "../../../support/replacements.ts";
import { dualStack } from "../../../support/specs.ts";

test("the provider is not given a retired flavor, and a resize from one becomes an update of the tags", () => {
  const retiredFlavors = { "db-dc1": "m1.small", "lb-dc1": "m1.small" };
  const now = dualStack({ loadBalancers: { flavor: "m1.medium" } });
  const { change } = diffAgainstDefault(now, { ...NO_CLOUD_FACTS, retiredFlavors });
  const transform = keepRetiredFlavors(change, 7, () => assert.fail("declaring a server needs no login"));
  const declare = (name: string) => {
    const server = { type: INSTANCE_TYPE, name, props: {}, opts: { ignoreChanges: ["userData"] } };
    const { props, opts } = transform(server as pulumi.ResourceTransformationArgs)!;
    return [props, opts.ignoreChanges];
  };
  assert.deepEqual(declare("db-dc1"), [{}, ["userData", "tags", "flavorName"]]);
  assert.deepEqual(declare("lb-dc1"), [{ tags: ["ha-cluster-resize-7"] }, ["userData", "flavorName"]]);
  assert.deepEqual(declare("lb-dc2"), [{}, ["userData", "tags"]]);
});
