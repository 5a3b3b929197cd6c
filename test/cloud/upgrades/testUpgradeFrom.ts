import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { before, describe, test, type TestContext } from "node:test";
import { encryptStackSecret } from "../../../dev/harness/certificate.ts";
import type { IpFamily } from "../../../dev/harness/cluster.ts";
import { requestFromClient } from "../../../dev/harness/http.ts";
import { buildLocalAptRepositoryScript } from "../../../dev/harness/packages.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import type { ClusterStatus } from "../../../commands/status/status.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { appShellIn } from "../harness/application.ts";
import { createBackupHost } from "../harness/backupHost.ts";
import { readStateResources, snapshotServers } from "../harness/deployedResources.ts";
import { assertStateMatchesCloud } from "../harness/interruptRun.ts";
import { cluster, runCliOrFail, lab, STACK_NAME, openTestStack, stackFile } from "../harness/support.ts";
import { Verifier } from "../harness/verifier.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { checkOutRelease } from "./checkOutRelease.ts";
import { readSecretChecksums } from "./readSecretChecksums.ts";

/** The upgrade from 41a27bf deletes the unused key pair, and the security group rules that name a remote group. */
const EXPECTED_DELETIONS = /^ +- .*openstack:(?:compute:Keypair|networking:SecGroupRule) .*\n|^ +- [56] to delete\n/gm;

/** Creates a backup host, and returns the stack file's `backup` value with secrets encrypted for this stack. */
export async function prepareBackups(stack: Stack): Promise<object> {
  const { keys, privateKey } = await createBackupHost();
  return {
    ...keys,
    privateKey: await encryptStackSecret(stack, privateKey),
    password: await encryptStackSecret(stack, randomBytes(24).toString("base64")),
  };
}

/** Takes a backup with the command of the stack's own checkout, and returns the backup's ID. */
export async function backUpWithRelease({ options, env }: Stack): Promise<string> {
  const args = ["run", "backup", "--", "now", "--stack", STACK_NAME, "--config-file", options.configFile!];
  // With another cache folder, the release accepts the Pulumi on PATH instead of looking for its own build.
  const releaseEnv = { ...env, HA_CLUSTER_CACHE: options.checkout! };
  const output = await execOrThrow("npm", args, { cwd: options.checkout!, env: releaseEnv, timeout: 900_000 });
  return /^backup (\w{8}): taken on /m.exec(output)?.[1] ?? assert.fail(output);
}

/** Runs `ha-cluster patch` on the database servers. They get an empty repository, because the lab has no mirror. */
export async function patchDatabases(stack: Stack): Promise<string> {
  await Promise.all(cluster.databases.map((name) => lab.sshOrThrow(name, buildLocalAptRepositoryScript([]))));
  return runCliOrFail("patch", stack, "--yes", "--only", ...cluster.databases);
}

/** Takes the step that the upgrade leaves to the operator, while an application server writes. */
export async function finishUpgradeWithPatch(t: TestContext, stack: Stack, engine: string): Promise<void> {
  const { code, found } = await new Verifier(stack).findings();
  const pending = found.filter(({ check }) => check === "restart").map(({ where }) => where);
  assert.deepEqual([code, pending.sort()], [1, cluster.databases], JSON.stringify(found));
  const patch = async () => t.diagnostic(await patchDatabases(stack));
  assert.equal(await countLostWrites(t, engine, appShellIn("dc1"), patch), 0);
}

/** Reads or writes a row through the application, and returns the HTTP status. */
async function requestRow(token: string, method = "GET"): Promise<number> {
  return (await requestFromClient(lab, cluster.url("ipv4", `/rows/${token}`), { method })).status;
}

/**
 * Builds a cluster with a released commit, upgrades it, and restores its backup. Needs an empty test project.
 *
 * @param options.summary what the preview of the upgrade must report. Omit it for the latest release, which may not differ yet
 */
export function testUpgradeFrom(
  release: string,
  { summary, families = ["ipv4", "ipv6"] }: { summary?: RegExp; families?: IpFamily[] },
): void {
  describe(`a cluster that ${release} built, with its own stack file`, () => {
    const { checkout, folder } = checkOutRelease(release);
    // The first release has no backups.
    const isFirstRelease = release === "41a27bf";
    // Only the upgrade from 0.3.0 must fail no request, and only its scripts work with our commands.
    const isLatestRelease = release === "4de125c0";
    const token = `written-under-${release}`;
    let file: StackFile;
    let stack: Stack;
    let built: Map<string, string>;
    let checksums: string[];
    let backupId: string;

    before(async () => {
      file = families.includes("ipv6") ? stackFile(checkout) : stackFile(checkout).withoutIpv6();
      if (!isFirstRelease) file.set("backup", await prepareBackups(await openTestStack(file, folder, checkout)));
      const oldStack = await openTestStack(file, folder, checkout);
      await oldStack.up();
      built = await snapshotServers();
      checksums = await readSecretChecksums();
      await cluster.writeAndReadAcrossDatacenters(token);
      if (!isFirstRelease) backupId = await backUpWithRelease(oldStack);
      stack = await openTestStack(file, folder);
    });

    if (!isLatestRelease)
      test("`ha-cluster status` asks for the upgrade", () =>
        assert.rejects(runCliOrFail("status", stack), /pulumi up/));

    if (isLatestRelease)
      test("`ha-cluster status` works before the upgrade", async () => {
        const master = await cluster.waitForVrrpMaster(cluster.listVipAddresses(families));
        const output = await runCliOrFail("status", stack, "--json");
        const status = JSON.parse(output) as ClusterStatus;
        assert.deepEqual(status.unreachable, []);
        assert.deepEqual(new Set(status.vips.map(({ holders }) => holders.join())), new Set([master]));
        assert.deepEqual(status.databases.map(({ role }) => role).sort(), ["replica", "replica", "writer"], output);
        assert.ok(status.backups[0]?.takenAt, output);
      });

    test("the preview replaces, deletes and stops no server", async () => {
      const { code, stdout, stderr } = await stack.preview();
      assert.equal(code, 0, stdout + stderr);
      assert.doesNotMatch(stdout.replaceAll(EXPECTED_DELETIONS, ""), /replace|STOPPED|DELETED|^ +- /m);
      if (isLatestRelease) assert.doesNotMatch(stdout, /customers: (?!no impact|servers are briefly unavailable)/);
      if (summary) assert.match(stdout, summary);
    });

    test("the upgrade keeps the servers and the data, and fails no request if it starts from 0.3.0", async (t) => {
      // Each request to `/` writes a row.
      if (isLatestRelease) await withoutFailedRequests(t, () => stack.up(), { families, path: "/" });
      else await stack.up();
      assert.deepEqual(await snapshotServers(), built);
      assert.equal(await requestRow(token), 200);
      await stack.up(["--expect-no-changes"]);
    });

    test("the upgrade has changed no secret on any server", async () => {
      assert.deepEqual(new Set(checksums).difference(new Set(await readSecretChecksums())), new Set());
    });

    test("`verify` fails until `patch` has restarted the databases, which loses no write", (t) =>
      finishUpgradeWithPatch(t, stack, "galera"));

    if (!isFirstRelease)
      test(`a backup made by ${release} restores after the upgrade`, async () => {
        assert.equal(await requestRow("after-the-backup", "PUT"), 201);
        await lab.sshOrThrow("test-db-dc1", `mariadb app -e "DELETE FROM ha_cluster_rows WHERE token = '${token}'"`);
        await runCliOrFail("restore", stack, "--from", backupId, "--yes");
        await until(
          "the restored row to be readable",
          () => requestRow(token),
          (status) => status === 200,
        );
        assert.equal(await requestRow("after-the-backup"), 404);
      });

    if (isFirstRelease)
      test("destroying the upgraded cluster requires `mayDestroy`, and leaves nothing behind", async () => {
        await assert.rejects(stack.destroy(), /protect/);
        assert.deepEqual(await snapshotServers(), built);
        stack = await openTestStack(file.set("mayDestroy", STACK_NAME), folder);
        await stack.up();
        assert.match(await stack.destroy(), /compute:Instance \S+ deleted/);
        assert.deepEqual([...(await readStateResources(stack)).keys()], []);
        await assertStateMatchesCloud(stack);
        assert.deepEqual(await (await lab.openSession()).read("compute", "os-keypairs"), { keypairs: [] });
      });
  });
}
