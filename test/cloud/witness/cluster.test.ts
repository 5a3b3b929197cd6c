import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { LabCluster } from "../../../dev/harness/cluster.ts";
import { buildLocalAptRepositoryScript } from "../../../dev/harness/packages.ts";
import { appShellIn, withDatacenterOutage } from "../harness/application.ts";
import { interruptRun, recoverRun } from "../harness/interruptRun.ts";
import { drillWriter } from "../harness/runDrill.ts";
import { assertOnlyReplaced, snapshotServers } from "../harness/deployedResources.ts";
import { cluster, runCliOrFail, lab, openTestStack, stackFile } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { Verifier } from "../harness/verifier.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { WITH_QUORUM_RISK, WITH_WITNESS } from "../../support/specs.ts";
import { countLostWrites, MAX_WRITES_IN_FLIGHT } from "../../support/monitors/writes.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";
import { removeLeftovers } from "../harness/leftovers.ts";

describe("a witness for a running cluster with two datacenters", () => {
  const folder = temporaryFolder();
  const file = stackFile()
    .set("stores", { redis: { downAfter: 3000 } })
    .set("appServers.app.uses", ["redis"]);
  const atRisk = () =>
    file.set("datacenters", WITH_QUORUM_RISK.datacenters).set("quorumRisk", WITH_QUORUM_RISK.quorumRisk);
  const opened = () => openTestStack(file, folder.path);
  const up = async (...options: string[]) => (await opened()).up(options);
  const WRITE_TRAFFIC = {
    path: "/",
    perSecond: 2,
    of: new LabCluster({ ...cluster.facts, datacenters: ["dc1", "dc2"] }),
  };
  const haCluster = async (name: string, ...words: string[]) => runCliOrFail(name, await opened(), ...words);

  before(() => ensureDeployed(atRisk(), folder.path));
  after(() => removeLeftovers().finally(() => folder.remove()));

  test("without a witness, the outputs and `verify` report the quorum risk", async () => {
    const { quorumRisk } = await (await opened()).outputs<{ quorumRisk: string }>();
    assert.ok(quorumRisk.includes(WITH_QUORUM_RISK.quorumRisk.acceptedBy));
    assert.ok((await haCluster("verify")).includes(quorumRisk));
  });

  test("adding the witness fails no write request and removes the quorum risk", async (t) => {
    file.set("datacenters", WITH_WITNESS.datacenters).delete("quorumRisk");
    const { output } = await withoutFailedRequests(t, () => up(), WRITE_TRAFFIC);
    assert.match(output, /db-dc1: .*nothing stops[^]*witness-dc3: created\s+customers: no impact/);
    assert.equal((await snapshotServers()).size, 10);
    assert.equal((await (await opened()).outputs<{ quorumRisk?: string }>()).quorumRisk, undefined);
    await new Verifier(await opened()).waitUntilClean();
  });

  test("Galera and Redis resume writes automatically when a datacenter loses power", async (t) => {
    await withDatacenterOutage(await opened(), "dc2", async (lose) => {
      const ofRedis = async () =>
        assert.ok((await countLostWrites(t, "redis", appShellIn("dc1"), lose)) <= MAX_WRITES_IN_FLIGHT);
      assert.equal(await countLostWrites(t, "galera", appShellIn("dc1"), ofRedis), 0);
    });
  });

  test("in a drill, writes resume while the writer is killed, and none is lost", async (t) =>
    drillWriter(t, await opened(), "database", "writer-killed"));

  test("`verify --repair` starts a stopped witness", async () => {
    await lab.sshOrThrow("test-witness-dc3", "systemctl stop garb");
    assert.match(await haCluster("verify", "--repair"), /test-witness-dc3[^]*garb is not running/);
  });

  test("patching and replacing the witness fail no request", async (t) => {
    const originalServers = await snapshotServers();
    await lab.sshOrThrow(
      "test-witness-dc3",
      buildLocalAptRepositoryScript([{ package: "galera-arbitrator-4", suffix: "+patched" }]),
    );
    await withoutFailedRequests(
      t,
      () => haCluster("patch", "--yes", "--only", "witness-dc3", "--reboot", "always"),
      WRITE_TRAFFIC,
    );
    await withoutFailedRequests(t, () => haCluster("replace", "--yes", "witness-dc3"), WRITE_TRAFFIC);
    await assertOnlyReplaced("test-witness-dc3", originalServers);
  });

  test("the next run completes an interrupted removal of the witness", async (t) => {
    atRisk();
    const stack = await opened();
    const leave = async (): Promise<string> => {
      const cut = { at: /db-dc\d-config updated/, nth: 1, signal: "SIGKILL", whom: "engine" } as const;
      assert.notEqual((await interruptRun(stack, "up", cut)) ?? 0, 0);
      await recoverRun(stack);
      return stack.up();
    };
    await withoutFailedRequests(t, leave, WRITE_TRAFFIC);
    assert.equal((await snapshotServers()).size, 8);
  });
});
