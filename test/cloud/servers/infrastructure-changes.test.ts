import assert from "node:assert/strict";
import { after, before, describe, test, type TestContext } from "node:test";
import { requestFromClient } from "../../../dev/harness/http.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import type { ExecResult } from "../../../clients/process/exec.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { createFlavor, removeFlavor } from "../harness/flavors.ts";
import { readStateResources, snapshotServers } from "../harness/deployedResources.ts";
import { CLIENT, cluster, lab, STACK_NAME, openTestStack, stackFile, runCli } from "../harness/support.ts";
import { type LoadScenario, changeUnderLoad } from "../harness/underLoad.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { deployMonitorRelease, restoreSampleRelease } from "../../support/monitors/release.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

/** A flavor that is too large for every hypervisor. */
const OVERSIZED_FLAVOR = "ha-cluster-test-huge";

const risk = { acceptedBy: "the tests", on: "2026-11-26" };
const others = { dc2: {}, dc3: {} };
const fileWithoutDc1 = (): StackFile => stackFile().set("datacenters", others).set("quorumRisk", risk);
const ONE_PER_ROLE = { loadBalancers: 1, databases: 1, appServers: 1 };

/** The changes to test. The order matters, because each starts from the result of the previous one. */
const SCENARIOS: (LoadScenario & { file: () => StackFile; preview: RegExp[] })[] = [
  {
    name: "removing the first datacenter",
    file: () => fileWithoutDc1().set("mayDelete", ["db-dc1"]),
    preview: [/db-dc1: .*DELETED/],
    stops: ONE_PER_ROLE,
  },
  {
    name: "adding the first datacenter again",
    file: stackFile,
    preview: [/dc1 +app-dc1-1: created\n +db-dc1: created\n +lb-dc1: created/],
  },
];

describe("infrastructure changes under load", () => {
  const folder = temporaryFolder();
  const token = "written-before-the-table";
  const stackOf = (file: StackFile): Promise<Stack> => openTestStack(file, folder.path);

  before(async () => {
    await createFlavor(OVERSIZED_FLAVOR, 9_999_999);
    await ensureDeployed(stackFile(), folder.path);
    await deployMonitorRelease(cluster);
    await cluster.writeAndReadAcrossDatacenters(token);
  });
  after(async () => {
    await restoreSampleRelease(cluster);
    folder.remove();
    await removeFlavor(OVERSIZED_FLAVOR);
  });

  test("`up` refuses to remove a datacenter without `mayDelete`, and changes nothing", async () => {
    const [state, cloud] = [await readStateResources(await stackOf(stackFile())), await snapshotServers()];
    const stack = await stackOf(fileWithoutDc1());
    assert.match(
      await runFailingUp(stack),
      /test-db-dc1 would be deleted with its copy of the data\n\s+→ .*mayDelete: \[db-dc1\]/,
    );
    assert.deepEqual(await snapshotServers(), cloud);
    assert.deepEqual([...(await readStateResources(stack)).keys()], [...state.keys()]);
  });

  test("`up` and `verify` report new servers in ERROR, and reverting the stack file removes them", async (t) => {
    const before = await snapshotServers();
    const groups = {
      api: { perDatacenter: 1, flavor: OVERSIZED_FLAVOR, database: "app" },
      app: { runtime: "python", perDatacenter: 1 },
    };
    await changeUnderLoad(t, { name: "servers that Nova puts in ERROR, and the old file again" }, async () => {
      const stack = await stackOf(stackFile().set("appServers", groups));
      assert.match(
        await runFailingUp(stack),
        /appServers\.api\.flavor\n +Nova cannot create test-api-dc\d-1 .*: No valid host/,
      );
      const found = await runCli("verify", stack);
      assert.equal(found.code, 1);
      assert.match(found.stdout, /api-dc\d-1.*\n?.*ERROR/);
      assert.match(await runFailingUp(stack), /test-api-dc\d-1 could not be created: No valid host[^]*→ fix the cause/);
      return (await stackOf(stackFile())).up();
    });
    assert.deepEqual(await snapshotServers(), before);
  });

  test("renaming the stack recreates no server", async (t) => {
    const before = await snapshotServers();
    await changeUnderLoad(t, { name: "`pulumi stack rename`, and back" }, async () => {
      const stack = await stackOf(stackFile());
      const { configFile } = stack.options;
      await stack.runOrThrow(["stack", "rename", "renamed", "--stack", STACK_NAME]);
      try {
        const output = await stack.runOrThrow([
          "up",
          "--yes",
          "--skip-preview",
          "--stack",
          "renamed",
          "--config-file",
          configFile!,
        ]);
        assert.deepEqual(await snapshotServers(), before);
        return output;
      } finally {
        await stack.runOrThrow(["stack", "rename", STACK_NAME, "--stack", "renamed"]);
      }
    });
    await (await stackOf(stackFile())).up(["--expect-no-changes"]);
    assert.deepEqual(await snapshotServers(), before);
  });

  test("`monitoring.from` opens the metrics port to an external client, and removing it closes the port", async (t) => {
    const ask = (): Promise<ExecResult> =>
      lab.runInClientNamespace("curl", "--silent", "--max-time", "2", "http://203.0.113.203:8404/metrics");
    await changeUnderLoad(t, { name: "opening and closing the metrics port" }, async () => {
      await (await stackOf(stackFile().set("monitoring", { from: [CLIENT.ipv4] }))).up();
      assert.match((await ask()).stdout, /^haproxy_server_status\{/m);
      return (await stackOf(stackFile())).up();
    });
    assert.notEqual((await ask()).code, 0);
  });

  for (const row of SCENARIOS) {
    test(row.name, async (t) => {
      await assertPreview(t, row);
      const stack = await stackOf(row.file());
      await changeUnderLoad(t, row, () => stack.up());
      const { status, body } = await requestFromClient(lab, cluster.url("ipv4", `/rows/${token}`));
      assert.equal(status, 200, body);
    });
  }

  /** Runs `up`, asserts that it fails, and returns its output. */
  async function runFailingUp(stack: Stack): Promise<string> {
    const args = ["up", "--yes", "--skip-preview", "--stack", STACK_NAME, "--config-file", stack.options.configFile!];
    const { code, stdout, stderr } = await stack.pulumi(args);
    assert.notEqual(code, 0);
    return stdout + stderr;
  }

  async function assertPreview(t: TestContext, { file, preview }: (typeof SCENARIOS)[number]): Promise<void> {
    const { stdout } = await (await stackOf(file())).preview();
    const said =
      /what this changes, by datacenter:\n[^]*?customers: .*\n/.exec(
        stdout.slice(stdout.indexOf("Diagnostics:")),
      )?.[0] ?? stdout;
    for (const line of said.trim().split("\n")) t.diagnostic(line.trim());
    for (const words of preview) assert.match(stdout, words);
  }
});
