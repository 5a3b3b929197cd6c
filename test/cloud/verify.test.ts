import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { Stack } from "../../clients/pulumi/stack.ts";
import type { ClusterStatus } from "../../commands/status/status.ts";
import { temporaryFolder } from "../support/folder.ts";
import { cluster, runCliOrFail, openTestStack, stackFile, runCli } from "./harness/support.ts";
import { Verifier } from "./harness/verifier.ts";

const ADDRESSES = cluster.listVipAddresses(["ipv4", "ipv6"]);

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
    const master = await cluster.waitForVrrpMaster(ADDRESSES);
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
});
