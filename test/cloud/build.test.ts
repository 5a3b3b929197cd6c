import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { Stack } from "../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../support/folder.ts";
import { readStateResources } from "./harness/deployedResources.ts";
import { AVOIDABLE_WARNING, openTestStack, stackFile, VIPS } from "./harness/support.ts";

describe("`pulumi up` builds the cluster on IPv4", () => {
  const folder = temporaryFolder();
  let stack: Stack;

  before(async () => {
    stack = await openTestStack(stackFile().withoutIpv6(), folder.path);
  });
  after(() => folder.remove());

  test("`up` succeeds without a warning", async () => {
    assert.doesNotMatch(await stack.up(), AVOIDABLE_WARNING);
  });

  test("the external ports and their security group are created first, without a dependency in the state", async () => {
    const made = [...(await readStateResources(stack))]
      .filter(([name]) => name.startsWith("openstack:"))
      .sort(([, a], [, b]) => Date.parse(a.created!) - Date.parse(b.created!));
    assert.deepEqual(
      made
        .slice(0, 6)
        .map(([name]) => name.split("::")[1])
        .sort(),
      [
        "lb-dc1-external",
        "lb-dc2-external",
        "lb-dc3-external",
        "lb-external",
        ...Object.values(VIPS)
          .map(({ ipv4 }) => `vip-${ipv4}`)
          .sort(),
      ],
    );
    for (const [name, { dependencies = [] }] of made)
      if (!name.includes("Instance")) assert.doesNotMatch(dependencies.join(), /::lb-dc\d-external/, name);
  });

  test("a second `up` changes nothing", async () => {
    await stack.up(["--expect-no-changes"]);
  });
});
