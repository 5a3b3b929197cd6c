import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import type { Stack } from "../../clients/pulumi/stack";
import type { ClusterStatus } from "../../operations/verify/status";
import { temporaryFolder } from "../support/folder";
import { listDrifts } from "./drifts";
import { cluster, runCliOrFail, openTestStack, stackFile, runCli } from "./support";
import { Verifier } from "./verifier";

const ADDRESSES = cluster.addresses(["ipv4", "ipv6"]);

describe("`ha-cluster verify`, `status` and `ssh`", () => {
  const folder = temporaryFolder();
  let stack: Stack;
  let verifier: Verifier;

  before(async () => {
    stack = await openTestStack(stackFile(), folder.path);
    verifier = new Verifier(stack);
  });
  after(() => folder.remove());

  test("`verify` reports nothing on an unmodified cluster", () => verifier.waitUntilClean());

  test("`status` shows the VIP holder, the backends, the database roles and the certificate", async () => {
    const master = await cluster.waitForMaster(ADDRESSES);
    const status = JSON.parse(await runCliOrFail("status", stack, "--json")) as ClusterStatus;
    assert.deepEqual(
      status.vips.map(({ address, holders }) => `${address} ${holders.join()}`).sort(),
      ADDRESSES.map((address) => `${address} ${master}`).sort(),
    );
    const backendServers = status.backends.flatMap(({ servers }) => servers.map(({ name }) => name));
    for (const name of cluster.appServers) assert.ok(backendServers.includes(name), JSON.stringify(status.backends));
    assert.deepEqual(status.databases.map(({ role }) => role).sort(), ["replica", "replica", "writer"]);
    assert.deepEqual(
      status.certificates.map(({ name }) => name),
      ["www"],
    );
  });

  test("`ssh` runs a command on a load balancer and, through a jump host, on a database server", async () => {
    assert.equal(await runCliOrFail("ssh", stack, "lb-dc1", "uname", "-n"), "test-lb-dc1\n");
    const { code, stdout, stderr } = await runCli("ssh", stack, "test-db-dc2", "uname -n; exit 7");
    assert.deepEqual([code, stdout], [7, "test-db-dc2\n"], stderr);
  });

  test("`verify` detects 18 kinds of manual drift, and --repair fixes them", async (t) => {
    const master = await cluster.waitForMaster(ADDRESSES);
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
    await cluster.waitForMaster(ADDRESSES);
  });
});
