import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { listDrifts } from "../harness/drifts.ts";
import { cluster, stackFile } from "../harness/support.ts";
import { Verifier } from "../harness/verifier.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { ensureDeployed, recordDeployment } from "../harness/ensureDeployed.ts";

const ADDRESSES = cluster.listVipAddresses(["ipv4", "ipv6"]);

test("`verify` detects 18 kinds of manual drift, and --repair fixes them", async (t) => {
  const folder = temporaryFolder();
  t.after(() => folder.remove());
  const stack = await ensureDeployed(stackFile(), folder.path);
  const verifier = new Verifier(stack);
  await verifier.waitUntilClean();
  const master = await cluster.waitForVrrpMaster(ADDRESSES);
  const [first, second] = cluster.loadBalancers.filter((name) => name !== master) as [string, string];
  const drifts = listDrifts(master, first, second, folder.path);
  await Promise.all(drifts.map(({ apply }) => apply()));

  const { code, found } = await verifier.findings();
  assert.equal(code, 1);
  for (const { kind, where, check, what } of drifts) {
    const fits = found.filter((each) => each.check === check && each.where === where && what.test(each.what));
    assert.equal(fits.length > 0, true, `${kind} on ${where}, in ${JSON.stringify(found, undefined, 1)}`);
    t.diagnostic(`${kind}: ${where} ${fits[0]!.what}: ${fits[0]!.found}`);
  }
  const key = readFileSync(join(folder.path, "key.pem"), "utf8").split("\n")[1]!;
  assert.ok(!JSON.stringify(found).includes(key), "a secret file's content is never shown");

  const { code: left, stdout, stderr } = await verifier.run("--repair");
  assert.equal(left, 0, stdout + stderr);
  await verifier.waitUntilClean();
  const { code: same, stdout: preview } = await stack.preview(["--refresh", "--expect-no-changes"]);
  assert.equal(same, 0, preview);
  await cluster.waitForVrrpMaster(ADDRESSES);
  await recordDeployment(stack);
});
