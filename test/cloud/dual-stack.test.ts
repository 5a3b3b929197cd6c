import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../support/folder";
import { CERTIFICATE } from "../support/specs";
import { AVOIDABLE_WARNING, cluster, openTestStack, stackFile } from "./harness/support";

// Builds the cluster that the other integration tests use.
test("the first `pulumi up` builds a cluster that serves IPv4 and IPv6", async (t) => {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  const caFile = join(folder.path, "ca.pem");
  writeFileSync(caFile, CERTIFICATE);

  const stack = await openTestStack(stackFile(), folder.path);
  assert.doesNotMatch(await stack.up(), AVOIDABLE_WARNING);
  for (const { url, family } of cluster.urls(["ipv4", "ipv6"]))
    await cluster.assertAllServersRespond(url, family, caFile);
  await cluster.writeAndReadAcrossDatacenters("e2e");
});
