import "../../../dev/harness/isolateEnvironment.ts";
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { buildLabClientCommand, LAB_SCRIPT } from "../../../dev/harness/lab/lab.ts";
import type { CloudSession } from "../../../clients/openstack/session.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import type { ClusterSummary } from "../../../core/plan/describe.ts";
import { StackFile } from "../../../dev/harness/stackFile.ts";
import { readInventory } from "../../../commands/recover/inventory.ts";
import { groupFailures } from "../../../dev/harness/summarizeAttempts.ts";
import { Traffic } from "../../../commands/drill/traffic/traffic.ts";
import type { ClusterStatus } from "../../../commands/status/status.ts";
import { MemberProject } from "../harness/memberProject.ts";
import { assertResumedDuringFault } from "../harness/runDrill.ts";

const NAME = "routed";

describe("a routed cluster in a project with only the member role", () => {
  const project = new MemberProject(NAME);
  const { lab, configFile } = project;
  let stack: Stack;
  let session: CloudSession;
  let resourcesBefore: string[];
  let firstOutputs: ClusterSummary;

  before(async () => {
    ({ stack, session } = await project.open());
    resourcesBefore = await listResourceIds();
  });

  after(() => project.close());

  async function listResourceIds(): Promise<string[]> {
    // Neutron creates a project's default security group when its groups are first listed.
    await session.read("network", "v2.0/security-groups");
    const lists = Object.values(await readInventory(session)).filter(Array.isArray) as { id: string }[][];
    return lists
      .flat()
      .map(({ id }) => id)
      .sort();
  }

  async function assertServesAtSameAddresses(): Promise<void> {
    const { urls, ssh } = await stack.outputs<ClusterSummary>();
    assert.deepEqual([urls[0], ssh], [firstOutputs.urls[0], firstOutputs.ssh]);
    for (const url of urls)
      await execOrThrow(...buildLabClientCommand("curl", "-fsS", "--noproxy", "*", "-m", "10", url));
  }

  async function assertNoPendingChanges(): Promise<void> {
    const { code, stdout, stderr } = await stack.preview(["--expect-no-changes", "--diff"]);
    assert.equal(code, 0, stdout + stderr);
  }

  test("`init` and `pulumi up` build a serving cluster without edits", async () => {
    await project.generateStackFile();
    await stack.runOrThrow(["up", "--yes", "--stack", NAME, "--config-file", configFile]);
    firstOutputs = await stack.outputs();
    assert.match(firstOutputs.urls.join(), /^http:\/\/203\.0\.113\.\d+\/$/);
    await assertServesAtSameAddresses();
    await assertNoPendingChanges();
  });

  test("server groups are listed beyond Nova's page limit", async (context) => {
    const body = { server_group: { name: "fourth", policies: ["affinity"] } };
    const response = await session.call("compute", "os-server-groups", "POST", { body });
    const { id } = ((await response.json()) as { server_group: { id: string } }).server_group;
    context.after(() => session.call("compute", `os-server-groups/${id}`, "DELETE"));
    assert.equal((await readInventory(session)).serverGroups?.length, 4);
  });

  test("adding IPv6 from a subnet pool fails no request", async (context) => {
    StackFile.read(configFile).set("external.ipv6", { subnetPool: "public-ipv6" }).write(configFile);
    const traffic = Traffic.start([{ url: firstOutputs.urls[0]! }], {
      perSecond: 20,
      timeout: 5000,
      via: buildLabClientCommand,
    });
    context.after(() => traffic.stop());
    await until("the first responses", () => Promise.resolve(traffic.hasConsecutiveSuccesses(20)), Boolean);
    await stack.up();
    assert.deepEqual(groupFailures(await traffic.stop()), []);
    context.diagnostic(`${traffic.attempts.length} requests`);
    assert.match((await stack.outputs<ClusterSummary>()).urls[1]!, /\[2001:db8:48:/);
    await assertServesAtSameAddresses();
    await assertNoPendingChanges();
  });

  test("`ssh`, `status` and `verify` work through the floating IPs", async () => {
    assert.equal(await project.runCli("ssh", "db-dc2", "uname", "-n"), `${NAME}-db-dc2\n`);
    const { vips } = JSON.parse(await project.runCli("status", "--json")) as ClusterStatus;
    assert.equal(vips.find(({ floatingIp }) => floatingIp === firstOutputs.vips["www"]!.ipv4)?.holders.length, 1);
    await project.runCli("verify");
  });

  test("in a drill, another load balancer serves the floating IP after a power failure", async (context) => {
    const readHolders = async () =>
      (JSON.parse(await project.runCli("status", "--json")) as ClusterStatus).vips[0]!.holders;
    const holders = await readHolders();
    const result = await project.tryCli(
      "drill",
      "--fault",
      "power-off",
      "--rate",
      "10",
      "--from",
      `${LAB_SCRIPT} client`,
      "--yes",
    );
    context.diagnostic(result.stdout);
    assertResumedDuringFault(result, "IPv4");
    assert.notDeepEqual(await readHolders(), holders);
  });

  test("a load balancer keeps its floating IP when its port or its server is recreated", async () => {
    // Neutron's default policy does not let a member delete a port that is attached to a server.
    await lab.runAsAdmin("port", "delete", `${NAME}-lb-dc3-external`);
    await project.runCli("verify", "--repair");
    await project.runCli("replace", "lb-dc3", "--yes");
    await assertServesAtSameAddresses();
  });

  test("`recover run` rebuilds a lost state, and keeps every cloud resource", async () => {
    const [resources, { vips }] = [await listResourceIds(), await stack.outputs<ClusterSummary>()];
    await project.erasePulumiState();
    await project.runCli("recover", "run");
    await stack.up();
    assert.deepEqual([await listResourceIds(), (await stack.outputs<ClusterSummary>()).vips], [resources, vips]);
    await assertServesAtSameAddresses();
  });

  test("`pulumi destroy` leaves nothing behind", async () => {
    StackFile.read(configFile).set("mayDestroy", NAME).write(configFile);
    await stack.up();
    await stack.destroy();
    assert.deepEqual(await listResourceIds(), resourcesBefore);
  });
});
