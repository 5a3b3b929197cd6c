import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { LabCluster } from "../../harness/cluster";
import { localRepositoryScript } from "../../harness/packages";
import { applicationIn, withoutDatacenter } from "../lab/application";
import { cutShort, recovered } from "../lab/interruptRun";
import { drill } from "../lab/runDrill";
import { onlyReplaced, servers } from "../lab/deployedResources";
import { cluster, done, lab, open, stackFile } from "../lab/support";
import { unnoticed } from "../lab/withoutFailedRequests";
import { Verifier } from "../lab/verifier";
import { temporaryFolder } from "../support/folder";
import { AT_RISK, WITH_WITNESS } from "../support/specs";
import { lostWrites, UNDER_WAY } from "../monitors/writes";

describe("a witness for a running cluster with two datacenters", () => {
  const folder = temporaryFolder();
  const file = stackFile()
    .set("stores", { redis: { downAfter: 3000 } })
    .set("appServers.app.uses", ["redis"]);
  const atRisk = () => file.set("datacenters", AT_RISK.datacenters).set("quorumRisk", AT_RISK.quorumRisk);
  const opened = () => open(file, folder.path);
  const up = async (...options: string[]) => (await opened()).up(options);
  const WRITING = { path: "/", perSecond: 2, of: new LabCluster({ ...cluster.facts, datacenters: ["dc1", "dc2"] }) };
  const does = async (name: string, ...words: string[]) => done(name, await opened(), ...words);

  before(async () => {
    atRisk().set("mayDelete", ["db-dc3"]);
    await up();
    file.delete("mayDelete");
  });
  after(() => folder.remove());

  test("without a witness, the outputs and `verify` report the quorum risk", async () => {
    const { quorumRisk } = await (await opened()).outputs<{ quorumRisk: string }>();
    assert.ok(quorumRisk.includes(AT_RISK.quorumRisk.acceptedBy));
    assert.ok((await does("verify")).includes(quorumRisk));
  });

  test("adding the witness fails no write request and removes the quorum risk", async (t) => {
    file.set("datacenters", WITH_WITNESS.datacenters).delete("quorumRisk");
    const { output } = await unnoticed(t, () => up(), WRITING);
    assert.match(output, /db-dc1: .*nothing stops[^]*witness-dc3: created\s+customers: no impact/);
    assert.equal((await servers()).size, 10);
    assert.equal((await (await opened()).outputs<{ quorumRisk?: string }>()).quorumRisk, undefined);
    await new Verifier(await opened()).clean();
  });

  for (const [lost, left] of [
    ["dc1", "dc2"],
    ["dc2", "dc1"],
  ] as const)
    test(`Galera and Redis resume writes automatically when ${lost} loses power`, async (t) => {
      await withoutDatacenter(await opened(), lost, async (lose) => {
        const ofRedis = async () => assert.ok((await lostWrites(t, "redis", applicationIn(left), lose)) <= UNDER_WAY);
        assert.equal(await lostWrites(t, "galera", applicationIn(left), ofRedis), 0);
      });
    });

  test("killing the writer loses no acknowledged write", async (t) => {
    const { stdout, stderr } = await drill(await opened(), ["--fault", "writer-killed"]);
    assert.match(stdout + stderr, /^passed +Every acknowledged write[^]*^passed +After the drill/m);
    t.diagnostic(/^Gap writes.*/m.exec(stdout)![0]);
  });

  test("`verify --repair` starts a stopped witness", async () => {
    await lab.sshOrThrow("test-witness-dc3", "systemctl stop garb");
    assert.match(await does("verify", "--repair"), /test-witness-dc3[^]*garb is not running/);
  });

  test("patching and replacing the witness fail no request", async (t) => {
    const standing = await servers();
    await lab.sshOrThrow(
      "test-witness-dc3",
      localRepositoryScript([{ package: "galera-arbitrator-4", suffix: "+patched" }]),
    );
    await unnoticed(t, () => does("patch", "--yes", "--only", "witness-dc3", "--reboot", "always"), WRITING);
    await unnoticed(t, () => does("replace", "--yes", "witness-dc3"), WRITING);
    await onlyReplaced("test-witness-dc3", standing);
  });

  test("the next run completes an interrupted removal of the witness", async (t) => {
    atRisk();
    const stack = await opened();
    const leave = async (): Promise<string> => {
      const cut = { at: /db-dc\d-config updated/, nth: 1, signal: "SIGKILL", whom: "engine" } as const;
      assert.notEqual((await cutShort(stack, "up", cut)) ?? 0, 0);
      await recovered(stack);
      return stack.up();
    };
    await unnoticed(t, leave, WRITING);
    assert.equal((await servers()).size, 8);
  });

  test("the witness's datacenter can become a full datacenter again", async () => {
    file.delete("appServers.app.uses");
    await up();
    const stack = await open(stackFile().set("mayDelete", ["redis"]), folder.path);
    await stack.up();
    await new Verifier(stack).clean();
  });
});
