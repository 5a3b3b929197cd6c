import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, beforeEach, describe, test } from "node:test";
import { LabCluster } from "../../../dev/harness/cluster.ts";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { LAB_PASSPHRASE } from "../../../dev/harness/lab/paths.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import type { ClusterStatus } from "../../../commands/status/status.ts";
import { Tenant, TENANT_VIP, tenantStackFile } from "../harness/tenant.ts";
import { CLIENT, INTERNAL_VIP } from "../harness/support.ts";
import { findGitUrl, installPackage, runInstalled } from "../../daemons/pulumi/install.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { CERTIFICATE } from "../../support/specs.ts";

const NAME = "packaged";

describe("in an empty folder, `ha-cluster init` and `pulumi up` build a serving cluster", () => {
  const folder = temporaryFolder();
  const guest = new Tenant(NAME);
  const cluster = new LabCluster({ project: NAME, vips: [TENANT_VIP], internalVip: INTERNAL_VIP, client: CLIENT });

  beforeEach(() => guest.create());
  afterEach(() => guest.remove());
  after(() => folder.remove());

  // The git URL installs the last commit, without uncommitted changes.
  test("installed from a git URL", async () => {
    const project = join(folder.path, "project");
    await installPackage(await findGitUrl(), project);
    const { env } = await Stack.openExisting({
      name: NAME,
      passphrase: LAB_PASSPHRASE,
      environment: guest.environment,
    });
    const haCluster = async (...args: string[]): Promise<string> => {
      const { code, stdout, stderr } = await runInstalled(project, args, env);
      assert.equal(code, 0, stdout + stderr);
      return stdout;
    };

    await haCluster("init", "--from", tenantStackFile().write(join(folder.path, `Pulumi.${NAME}.yaml`)));
    await execOrThrow("pulumi", ["up", "--yes", "--non-interactive"], { cwd: project, env, timeout: 1_800_000 });

    const caFile = join(folder.path, "ca.pem");
    writeFileSync(caFile, CERTIFICATE);
    for (const family of ["ipv4", "ipv6"] as const)
      await cluster.assertAllServersRespond(cluster.url(family, "/"), family, caFile);

    const status = JSON.parse(await haCluster("status", "--json")) as ClusterStatus;
    assert.deepEqual(
      status.vips.map(({ holders }) => holders),
      Array(3).fill([status.reportedBy]),
    );
    assert.deepEqual(status.databases.map(({ role }) => role).sort(), ["replica", "replica", "writer"]);
    assert.equal(await haCluster("ssh", "db-dc2", "uname", "-n"), `${NAME}-db-dc2\n`);
  });
});
