import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { LabCluster } from "../../../dev/harness/cluster.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { assertStateMatchesCloud } from "../harness/interruptRun.ts";
import { Tenant, TENANT_VIP, tenantStackFile } from "../harness/tenant.ts";
import { CLIENT, cluster, INTERNAL_VIP, lab, runCli, stackFile, VIPS } from "../harness/support.ts";
import { changeUnderLoad } from "../harness/underLoad.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { CERTIFICATE } from "../../support/specs.ts";
import { deployMonitorRelease, restoreSampleRelease } from "../../support/monitors/release.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

const OTHER = "neighbour";

describe("two isolated projects on one external network", () => {
  const folder = temporaryFolder();
  const other = new LabCluster({ project: OTHER, vips: [TENANT_VIP], internalVip: INTERNAL_VIP, client: CLIENT });
  const guest = new Tenant(OTHER);
  const caFile = join(folder.path, "ca.pem");

  before(async () => {
    writeFileSync(caFile, CERTIFICATE);
    await ensureDeployed(stackFile(), folder.path);
    await guest.create();
    await deployMonitorRelease(cluster);
  });
  after(async () => {
    await restoreSampleRelease(cluster);
    await guest.remove();
    folder.remove();
  });

  const open = (file: StackFile): Promise<Stack> => guest.open(file, folder.path);

  async function assertRefused(file: StackFile, words: readonly RegExp[]): Promise<void> {
    const stack = await open(file);
    const { code, stdout, stderr } = await stack.pulumi([
      ...["up", "--yes", "--skip-preview", "--stack", OTHER, "--config-file", stack.options.configFile!],
    ]);
    assert.notEqual(code, 0);
    for (const each of words) assert.match(stdout + stderr, each);
    const { deployment } = JSON.parse(await stack.runOrThrow(["stack", "export", "--stack", OTHER])) as {
      deployment: { resources?: { type: string }[] };
    };
    assert.deepEqual(
      (deployment.resources ?? []).filter(({ type }) => type.startsWith("openstack:")),
      [],
    );
  }

  test("`up` reports every address that the other project uses and creates nothing; a preview does not probe them", async () => {
    const file = tenantStackFile()
      .set("external.vipRanges", ["203.0.113.240/29", "2001:db8:46:1ff::/64"])
      .set("vips.www.ipv4", VIPS.www.ipv4)
      .delete("external.ipv4.loadBalancers");
    const words = [
      /ha-cluster:vips\.www\.ipv4\n\s+203\.0\.113\.241 is taken by a port that this project cannot see/,
      /ha-cluster:external\.ipv4\.loadBalancers\n\s+203\.0\.113\.203 is taken by a port that this project cannot see/,
    ];
    await assertRefused(file, words);
    const { code, stdout, stderr } = await (await open(file)).preview();
    assert.equal(code, 0, stdout + stderr);
    for (const each of words) assert.doesNotMatch(stdout, each);
    const free = await open(tenantStackFile());
    assert.match((await runCli("preflight", free)).stdout, /You can run `pulumi up`/);
    await assertStateMatchesCloud(free);
  });

  test("a wrong cloud password produces a clear error", async () => {
    const stack = await open(tenantStackFile());
    const { code, stdout } = await stack.preview([], { env: { ...stack.env, OS_PASSWORD: "another" } });
    assert.notEqual(code, 0);
    assert.match(stdout, /Cannot connect to the cloud: Authentication failed.*Nothing was changed/);
  });

  test("`up` by a read-only cloud user names the missing role and creates nothing", async (t) => {
    const role = (verb: string, name: string) =>
      lab.runAsAdmin("role", verb, "--project", OTHER, "--user", OTHER, name);
    t.after(() => role("add", "member"));
    await role("add", "reader");
    await role("remove", "member");
    await assertRefused(tenantStackFile(), [
      /: 1 problem, nothing was changed\n[^]*only the role reader\n.*role member/,
    ]);
    const stack = await open(tenantStackFile());
    assert.equal((await stack.preview()).code, 0, "a read-only user must be able to preview");
    await assertStateMatchesCloud(stack);
  });

  test("`up` refuses a cluster that exceeds the project's quota", async () => {
    await lab.runAsAdmin("quota", "set", "--instances", "8", OTHER);
    await assertRefused(tenantStackFile(), [
      /\(quota of instances\)\n\s+this change needs 9 more, but the project has 8 of 8 left/,
    ]);
    await lab.runAsAdmin("quota", "set", "--instances", "9", OTHER);
  });

  test("building the second cluster fails no request to the first, and both serve IPv4 and IPv6", async (t) => {
    const stack = await open(tenantStackFile());
    const row = { name: "building a second cluster on the same network" };
    const { vrrpHistory } = await changeUnderLoad(t, row, () => stack.up());
    assert.equal(vrrpHistory.handovers, 0, "clusters with the same VRRP router IDs must not affect each other");
    for (const each of [cluster, other])
      for (const { url, family } of each.urls(["ipv4", "ipv6"]))
        await each.assertAllServersRespond(url, family, caFile);
    await stack.up(["--expect-no-changes"]);
  });

  test("a failover in one cluster does not move the other cluster's VIPs", async () => {
    const mine = await cluster.waitForVrrpMaster(cluster.listVipAddresses(["ipv4", "ipv6"]));
    const theirs = await other.waitForVrrpMaster(other.listVipAddresses(["ipv4", "ipv6"]));
    await other.lab.setServerPower(theirs, "off");
    const next = await other.waitForVrrpMaster(other.listVipAddresses(["ipv4", "ipv6"]));
    assert.notEqual(next, theirs);
    assert.equal(await cluster.waitForVrrpMaster(cluster.listVipAddresses(["ipv4", "ipv6"])), mine);
    await other.lab.setServerPower(theirs, "on");
    await other.waitForVrrpBackupState(theirs);
  });
});
