import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { after, describe, test } from "node:test";
import { getLabStackStateFolder } from "../../clients/lab/paths";
import type { Stack } from "../../clients/pulumi/stack";
import { RESOURCE_MATCHERS } from "../../operations/recover/match";
import { getUrnType } from "../../clients/pulumi/resources";
import { everythingIsKnown, recovered } from "../lab/interruptRun";
import { resources } from "../lab/deployedResources";
import { NAME, open, stackFile, verb } from "../lab/support";
import { unnoticed } from "../lab/withoutFailedRequests";
import { temporaryFolder } from "../support/folder";

/** Maps the URN of each cloud resource in the state to its ID. */
async function ids(stack: Stack): Promise<Map<string, string | undefined>> {
  const rows = [...(await resources(stack)).values()].filter(({ urn }) => getUrnType(urn) in RESOURCE_MATCHERS);
  return new Map(rows.map(({ urn, id }) => [urn, id] as const).sort());
}

describe("a lost Pulumi state without a backup", () => {
  const folder = temporaryFolder();
  after(() => folder.remove());

  test("`recover run` rebuilds the state from the cloud, with no server recreated and no failed request", async (t) => {
    let stack = await open(stackFile(), folder.path);
    await stack.up();
    const before = await ids(stack);
    await unnoticed(t, async () => {
      rmSync(getLabStackStateFolder(NAME), { recursive: true });
      stack = await open(stackFile(), folder.path);
      const said = await recovered(stack);
      await everythingIsKnown(stack);
      assert.deepEqual(await ids(stack), before);
      await stack.up(["--refresh"]);
      return said;
    });
    assert.deepEqual(await ids(stack), before);
    await stack.up(["--expect-no-changes"]);
    const { code, stdout } = await verb("verify", stack);
    assert.equal(code, 0, stdout);
  });
});
