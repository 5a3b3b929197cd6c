import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { requestFromClient } from "../../../dev/harness/http.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { assertOnlyReplaced, snapshotServers } from "../harness/deployedResources.ts";
import { cluster, lab, STACK_NAME, openTestStack, stackFile, runCli } from "../harness/support.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

describe("dead database servers", () => {
  const folder = temporaryFolder();
  let stack: Stack;

  before(async () => {
    stack = await ensureDeployed(stackFile(), folder.path);
  });
  after(() => folder.remove());

  test("`replace` recreates a dead node, but refuses while another node is not synced", async () => {
    const before = await snapshotServers();
    const [broken, other] = ["test-db-dc2", "test-db-dc1"];
    const token = "written-before-it-died";
    await cluster.writeAndReadAcrossDatacenters(token);
    await lab.sshOrThrow(other, "systemctl stop mariadb");
    try {
      const { code, stderr } = await runCli("replace", stack, "--yes", broken);
      assert.equal(code, 1, stderr);
      assert.match(stderr, new RegExp(`^Nothing was changed: ${other} is not synced\\. Fix that first`));
      assert.deepEqual(await snapshotServers(), before);
    } finally {
      await lab.sshOrThrow(other, "systemctl start mariadb");
    }
    await lab.setServerPower(broken, "off");
    await until(
      `Galera to evict ${broken}`,
      () => lab.sshOrThrow(other, `mariadb -BNe "SHOW STATUS LIKE 'wsrep_%'"`),
      (shown) => /wsrep_cluster_size\t2\n/.test(shown) && /wsrep_cluster_status\tPrimary\n/.test(shown),
    );
    const { code, stdout, stderr } = await runCli("replace", stack, "--yes", broken);
    assert.equal(code, 0, stdout + stderr);
    assert.match(
      stdout,
      new RegExp(`${broken} cannot be decommissioned \\(unreachable over SSH\\) and will be deleted as it is`),
    );
    await assertOnlyReplaced(broken, before);
    const { status, body } = await requestFromClient(lab, cluster.url("ipv4", `/rows/${token}`));
    assert.equal(status, 200, body);
    assert.match(await lab.sshOrThrow(broken, `mariadb -BNe "SHOW STATUS LIKE 'wsrep_cluster_size'"`), /3/);
  });

  test("`recover database` continues without two powered-off nodes, which rejoin when they start", async (t) => {
    const lost = ["test-db-dc1", "test-db-dc2"];
    const token = "written-before-two-died";
    await cluster.writeAndReadAcrossDatacenters(token);
    const row = async () => (await requestFromClient(lab, cluster.url("ipv4", `/rows/${token}`))).status;
    const recover = (...more: string[]) => runCli("recover", stack, "database", "--yes", ...more);
    assert.match((await recover()).stdout, /accepts writes, so no recovery is needed/);
    await Promise.all(lost.map((name) => lab.setServerPower(name, "off")));
    await until("the remaining node to lose quorum", row, (status) => status === 503);
    await lab.runOpenStackCommand("server", "stop", ...lost).catch(String);
    const statuses = () =>
      Promise.all(lost.map((name) => lab.queryOpenStack<{ status: string }>("server", "show", name)));
    await until(
      "Nova to report both servers as SHUTOFF",
      statuses,
      (all) => all.every(({ status }) => status === "SHUTOFF"),
      { seconds: 120 },
    );
    assert.match((await recover()).stderr, /are off, but together they could form a quorum/);
    const { code, stdout, stderr } = await recover("--lost", "db-dc1");
    assert.equal(code, 0, stdout + stderr);
    assert.match(stdout, /continue from the data on test-db-dc3, without test-db-dc1 and test-db-dc2/);
    t.diagnostic(stdout);
    await until("the row to be readable", row, (status) => status === 200);
    const size = () => lab.sshOrThrow("test-db-dc3", `mariadb -BNe "SHOW STATUS LIKE 'wsrep_cluster_size'"`);
    for (const [at, name] of lost.entries()) {
      await lab.runOpenStackCommand("server", "start", name);
      await until(`${name} to join`, size, (said) => said.includes(`${at + 2}`), { seconds: 180 });
    }
    await until(
      "`verify` to pass",
      () => runCli("verify", stack),
      (result) => result.code === 0,
      { seconds: 180 },
    );
  });

  test("removing a dead datacenter requires HA_CLUSTER_LOST_SERVERS, and keeps the other servers and the data", async () => {
    const gone = ["test-lb-dc3", "test-db-dc3", "test-app-dc3-1"];
    const token = "written-before-the-datacenter-died";
    await cluster.writeAndReadAcrossDatacenters(token);
    const before = await snapshotServers();
    for (const name of gone) await lab.setServerPower(name, "off");
    const two = stackFile()
      .set("datacenters", { dc1: {}, dc2: {} })
      .set("quorumRisk", { acceptedBy: "the tests", on: "2026-12-22" })
      .set("mayDelete", ["db-dc3"]);
    stack = await openTestStack(two, folder.path);
    const file = ["--stack", STACK_NAME, "--config-file", stack.options.configFile!];
    const { code, stdout, stderr } = await stack.pulumi(["up", "--yes", "--skip-preview", ...file]);
    assert.notEqual(code, 0);
    const said = /test-lb-dc3 does not answer [^]*`HA_CLUSTER_LOST_SERVERS=(\S+) pulumi up`/.exec(stdout + stderr);
    assert.ok(said, stdout + stderr);
    assert.deepEqual(await snapshotServers(), before);
    await stack.up([], { env: { ...stack.env, HA_CLUSTER_LOST_SERVERS: said[1] } });
    assert.deepEqual(await snapshotServers(), new Map([...before].filter(([name]) => !gone.includes(name))));
    assert.match(
      (await runCli("verify", stack)).stdout,
      /^two datacenters have no majority: .* Accepted by the tests on/m,
    );
    const { status, body } = await requestFromClient(lab, cluster.url("ipv4", `/rows/${token}`));
    assert.equal(status, 200, body);
  });
});
