import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import { requestFromClient } from "../../harness/http";
import type { Stack } from "../../clients/pulumi/stack";
import { servers } from "../lab/deployedResources";
import { cluster, lab, NAME, open, stackFile } from "../lab/support";
import { LOAD } from "../lab/underLoad";
import { unnoticed } from "../lab/withoutFailedRequests";
import { earlier } from "./checkOutRelease";

const RESTART = /dc1 +app-dc1-1: .*; the application restarts\n(.*\n)* +customers: servers are briefly unavailable/;

/** The released commits, and what the preview must report for an upgrade from each. */
const RELEASES: Record<string, RegExp> = {
  "41a27bf": RESTART,
  "1ccc81ab": /database scripts: 3 of 3 servers .* nothing restarts/,
};

/** Key pairs, which servers need no more, and the rules that named that group. */
const GOES = /^ +- .*openstack:(?:compute:Keypair|networking:SecGroupRule) .*\n|^ +- [56] to delete\n/gm;

for (const [release, words] of Object.entries(RELEASES)) {
  describe(`a cluster that ${release} built, with its own stack file`, () => {
    const { checkout, folder } = earlier(release);
    let stack: Stack;
    let built: Map<string, string>;
    const token = `written-under-${release}`;

    before(async () => {
      await (await open(stackFile(checkout), folder, checkout)).up();
      built = await servers();
      await cluster.writeAndReadAcrossDatacenters(token);
      stack = await open(stackFile(checkout), folder);
    });

    test("a preview replaces nothing, deletes nothing, and stops nobody", async () => {
      const { code, stdout, stderr } = await stack.preview();
      assert.equal(code, 0, stdout + stderr);
      assert.doesNotMatch(stdout.replaceAll(GOES, ""), /replace|STOPPED|DELETED|^ +- /m);
      assert.match(stdout, words);
    });

    test("`up` goes through on the same servers, and nobody notices", async (t) => {
      // Of the newest, each request writes a row.
      await unnoticed(t, () => stack.up(), { ...LOAD, ...(release === Object.keys(RELEASES).at(-1) && { path: "/" }) });
      assert.deepEqual(await servers(), built);
      assert.equal((await requestFromClient(lab, cluster.url("ipv4", `/rows/${token}`))).status, 200);
      await stack.up(["--expect-no-changes"]);
    });

    test("it is then as any other: nothing destroys it unasked, and nothing is left of it", async () => {
      await assert.rejects(stack.destroy(), /protect/);
      assert.deepEqual(await servers(), built);
      const asked = await open(stackFile(checkout).set("mayDestroy", NAME), folder);
      await asked.up();
      await asked.destroy();
      for (const kind of ["server", "port", "keypair"]) assert.deepEqual(await lab.openstack(kind, "list"), []);
    });
  });
}
