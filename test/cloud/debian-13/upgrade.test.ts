import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { requestFromClient } from "../../../dev/harness/http.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { cluster, lab, openTestStack, stackFile } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { Verifier } from "../harness/verifier.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

describe("moving a cluster to Debian 13", () => {
  const folder = temporaryFolder();
  const file = stackFile().set("image", "debian-12");

  before(async () => {
    await ensureDeployed(file, folder.path);
    await cluster.writeAndReadAcrossDatacenters("from-before");
  });
  after(() => removeLeftovers().finally(() => folder.remove()));

  test("one run recreates all servers and upgrades Galera, without a failed write request", async (t) => {
    const servers = [...cluster.loadBalancers, ...cluster.databases, ...cluster.appServers];
    const ids = servers.map((name) => name.replace("test-", ""));
    const stack = await openTestStack(file.set("image", "debian-13").set("mayReplace", ids), folder.path);
    const { output } = await withoutFailedRequests(t, () => stack.up(), { path: "/" });
    assert.match(output, /has a newer MariaDB\. Once two databases are upgraded/);
    for (const name of servers) assert.match(await lab.sshOrThrow(name, "cat /etc/debian_version"), /^13\./, name);
    for (const name of cluster.databases)
      assert.match(await lab.sshOrThrow(name, "mariadb -Ne 'SELECT VERSION()'"), /^11\.8\./);
    assert.equal((await requestFromClient(lab, cluster.url("ipv4", "/rows/from-before"))).status, 200);
    await stack.up(["--expect-no-changes"]);
    await new Verifier(stack).waitUntilClean();
  });

  test("`up` refuses to move the databases back", async () => {
    const stack = await openTestStack(file.set("database.image", "debian-12"), folder.path);
    await assert.rejects(stack.up(), /is debian 12, but test-db-dc\d runs a different release/);
  });
});
