import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { requestFromClient } from "../../../dev/harness/http.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { listNovaServers, readStateResources, snapshotServers } from "../harness/deployedResources.ts";
import { cluster, lab, openTestStack, stackFile } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";
import { removeLeftovers } from "../harness/leftovers.ts";

/** In the lab, zone dc1 has two hypervisors. Every other zone has one, so it fits only one server of each role. */
const MOVING = ["lb-dc1", "db-dc1", "app-dc1-1", "lb-dc2", "db-dc2", "app-dc2-1"];

describe("two datacenters exchange their zones", () => {
  const folder = temporaryFolder();
  const token = "written-before-the-exchange";
  let stack: Stack;

  before(async () => {
    stack = await ensureDeployed(stackFile(), folder.path);
    await cluster.writeAndReadAcrossDatacenters(token);
  });
  after(() => removeLeftovers().finally(() => folder.remove()));

  function inZones(zones: Record<string, string>, mayReplace: readonly string[]): StackFile {
    const datacenters = ["dc1", "dc2", "dc3"].map((name) => [name, { availabilityZone: zones[name] ?? name }]);
    return stackFile().set("datacenters", Object.fromEntries(datacenters)).set("mayReplace", mayReplace);
  }

  async function zones(): Promise<Record<string, string>> {
    return Object.fromEntries(
      (await listNovaServers()).map((each) => [each.name, each["OS-EXT-AZ:availability_zone"]]),
    );
  }

  async function assertDatabaseIntact(): Promise<void> {
    const { status, body } = await requestFromClient(lab, cluster.url("ipv4", `/rows/${token}`));
    assert.equal(status, 200, body);
    for (const name of cluster.databases)
      assert.match(await lab.sshOrThrow(name, "mariadb -BNe \"SHOW STATUS LIKE 'wsrep_cluster_size'\""), /3/);
  }

  test("if one zone has spare capacity, the servers move one at a time without a failed request", async (t) => {
    const before = await snapshotServers();
    stack = await openTestStack(inZones({ dc1: "dc2", dc2: "dc1" }, MOVING), folder.path);
    const { stdout: preview } = await stack.preview();
    assert.match(preview, /zones: `pulumi up` first checks the capacity of dc1 by creating/);
    assert.deepEqual(await snapshotServers(), before, "a preview must create no server");
    const { output } = await withoutFailedRequests(t, () => stack.up(), { path: "/" });
    assert.match(
      output,
      /zones: lb-dc2 to dc1 alongside lb-dc1, then lb-dc1 to dc2, then db-dc2 to dc1 alongside db-dc1, then db-dc1 to dc2\n/,
    );
    assert.deepEqual(
      await zones(),
      Object.fromEntries(
        [...before.keys()].map((name) => [name, { dc1: "dc2", dc2: "dc1", dc3: "dc3" }[/dc\d/.exec(name)![0]]]),
      ),
      "the zones must be swapped, and the capacity probe servers deleted",
    );
    const now = await snapshotServers();
    for (const [name, is] of before) assert.equal(now.get(name) === is, name.includes("dc3"), name);
    await assertDatabaseIntact();
    // This run also lets the next test list the same servers again.
    stack = await openTestStack(inZones({ dc1: "dc2", dc2: "dc1" }, []), folder.path);
    await stack.up(["--expect-no-changes"]);
  });

  test("if neither zone has spare capacity, `up` refuses and changes nothing", async () => {
    // Datacenter dc1 is in zone dc2 by now.
    const [state, before] = [await readStateResources(stack), await snapshotServers()];
    const exchanged = inZones({ dc1: "dc3", dc2: "dc1", dc3: "dc2" }, [
      ...["lb-dc1", "db-dc1", "app-dc1-1"],
      ...["lb-dc3", "db-dc3", "app-dc3-1"],
    ]);
    const refused = await openTestStack(exchanged, folder.path);
    const args = ["up", "--yes", "--skip-preview", "--stack", "test", "--config-file", refused.options.configFile!];
    const { code, stdout, stderr } = await refused.pulumi(args);
    assert.notEqual(code, 0);
    assert.match(
      stdout + stderr,
      /availabilityZone\n\s+would move lb-dc3 to dc2 alongside `lb-dc1`: .*, and Nova has no capacity for another one in that zone\n\s+→ move through an unused zone/,
    );
    assert.deepEqual(await snapshotServers(), before);
    assert.deepEqual([...(await readStateResources(refused)).keys()], [...state.keys()]);
  });
});
