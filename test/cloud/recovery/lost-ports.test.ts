import assert from "node:assert/strict";
import { after, before, describe, type TestContext, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import type { Finding } from "../../../commands/verify/finding.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { cluster, lab, stackFile, runCli } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

const ADDRESSES = cluster.listVipAddresses(["ipv4", "ipv6"]);

describe("deleted Neutron ports", () => {
  const folder = temporaryFolder();
  let stack: Stack;

  before(async () => {
    stack = await ensureDeployed(stackFile(), folder.path);
  });
  after(() => folder.remove());

  async function ids(): Promise<Map<string, string>> {
    return new Map([...(await snapshotServers())].map(([name, each]) => [name, each.split(" ")[0]!]));
  }

  async function findings(): Promise<Finding[]> {
    const { stdout, stderr } = await runCli("verify", stack, "--json");
    assert.notEqual(stdout, "", stderr);
    return (JSON.parse(stdout) as { findings: Finding[] }).findings;
  }

  async function portId(name: string): Promise<string> {
    return (await lab.queryOpenStack<{ id: string }>("port", "show", name)).id;
  }

  /** Deletes a port as the cloud administrator, because only that role may delete an attached port. */
  async function deletePort(name: string): Promise<void> {
    await lab.runOpenStackCommand("--os-cloud", "lab-admin", "port", "delete", await portId(name));
  }

  /** Runs `verify --repair` under write requests, none of which may fail, and returns its output. */
  async function repairUnderTraffic(t: TestContext): Promise<string> {
    const { output } = await withoutFailedRequests(
      t,
      async () => {
        const { code, stdout, stderr } = await runCli("verify", stack, "--repair");
        assert.equal(code, 0, stdout + stderr);
        return stdout + stderr;
      },
      { path: "/" },
    );
    t.diagnostic(
      output
        .split("\n")
        .filter((line) => line.startsWith("repair:"))
        .join("; "),
    );
    return output;
  }

  /** Asserts that no server was recreated, and that neither `verify` nor a preview finds a difference. */
  async function assertFullyRepaired(before: Map<string, string>): Promise<void> {
    assert.deepEqual(await ids(), before);
    await until("`verify` to report no finding", findings, (found) => found.length === 0, { seconds: 90 });
    const { code, stdout } = await stack.preview(["--refresh", "--expect-no-changes"]);
    assert.equal(code, 0, stdout);
    await cluster.waitForVrrpMaster(ADDRESSES);
  }

  test("--repair recreates and attaches a database server's port, and keeps its data", async (t) => {
    const [lost, before] = ["test-db-dc2", await ids()];
    const token = "written-before-the-port-went";
    await cluster.writeAndReadAcrossDatacenters(token);
    const port = await portId(`${lost}-internal`);
    await deletePort(`${lost}-internal`);
    await until(
      "Galera to evict the disconnected node",
      () => lab.sshOrThrow("test-db-dc1", `mariadb -BNe "SHOW STATUS LIKE 'wsrep_cluster_size'"`),
      (shown) => /\t2$/m.test(shown),
    );
    const found = (await findings()).filter(({ where }) => where === lost);
    assert.deepEqual(
      found.map(({ what, found: said }) => [what, said]),
      [[`port ${lost}-internal`, "missing"]],
    );
    const refused = await runCli("replace", stack, "--yes", lost);
    assert.match(
      refused.stderr,
      new RegExp(`^Nothing was changed: port ${lost}-internal of ${lost} is missing\\. To restore the port`),
    );

    const output = await repairUnderTraffic(t);
    assert.match(output, new RegExp(`repair: ${lost} will be stopped to attach port ${lost}-internal \\(recreated`));
    await assertFullyRepaired(before);
    assert.notEqual(await portId(`${lost}-internal`), port);
    const query = `mariadb -BNe "SELECT COUNT(*) FROM app.ha_cluster_rows WHERE token = '${token}'"`;
    assert.match(await lab.sshOrThrow(lost, query), /^[1-9]/);
  });

  test("--repair attaches the ports after an interrupted repair, and the next boot is clean", async (t) => {
    const before = await ids();
    const active = await cluster.waitForVrrpMaster(ADDRESSES);
    const lost = cluster.loadBalancers.find((name) => name !== active)!;
    await deletePort(`${lost}-external`);
    await stack.up(["--refresh"]);
    // Simulate the first steps of reattach.ts.
    await lab.runOpenStackCommand("server", "stop", lost);
    await until(
      "the server to stop",
      () => lab.queryOpenStack<{ status: string }>("server", "show", lost),
      ({ status }) => status === "SHUTOFF",
    );
    await lab.runOpenStackCommand("server", "remove", "port", lost, await portId(`${lost}-internal`));
    await repairUnderTraffic(t);
    await lab.runOpenStackCommand("server", "reboot", "--hard", "--wait", lost);
    await lab.waitForFirstBoot(lost);
    await assertFullyRepaired(before);
  });
});
