import assert from "node:assert/strict";
import { cpSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { execOrThrow } from "../../../clients/process/exec.ts";
import { ROOT, getLabStackStateFolder } from "../../../dev/harness/lab/paths.ts";
import { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { createOperator, deleteOperator, upWithOverwrite } from "../harness/operators.ts";
import { cluster, openTestStack, runCliOrFail, STACK_NAME, stackFile } from "../harness/support.ts";
import { assertOnlyReplaced, snapshotServers } from "../harness/deployedResources.ts";
import { ensureDeployed, recordDeployment } from "../harness/ensureDeployed.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";

describe("a second operator with an application credential for the role member", () => {
  const folder = temporaryFolder();
  let first: Stack;
  let environment: Record<string, string>;

  before(async () => {
    environment = await createOperator("bob", folder.path);
    first = await ensureDeployed(stackFile(), folder.path);
  });
  after(async () => {
    await deleteOperator("bob");
    folder.remove();
  });

  const bob = (state: string): Promise<Stack> =>
    Stack.open({ ...first.options, state, environment: { ...first.options.environment, ...environment } });

  test("`up --refresh` by the second operator changes nothing", async () => {
    await (await bob(first.options.state!)).up(["--refresh", "--expect-no-changes"]);
  });

  test("the second operator replaces the active load balancer, which hands over first, and no request fails", async (t) => {
    const other = await bob(first.options.state!);
    const servers = await snapshotServers();
    const active = await cluster.waitForVrrpMaster(cluster.listVipAddresses(["ipv4", "ipv6"]));
    const { output } = await withoutFailedRequests(t, () => runCliOrFail("replace", other, "--yes", active));
    assert.match(output, new RegExp(`^${active} will be deleted, with everything on its disk, and recreated\n`));
    assert.match(output, new RegExp(`decommissioning ${active}: it hands over and stops serving`));
    assert.match(output, /^last pulumi up: \d+, bob@/m);
    await assertOnlyReplaced(active, servers);
  });

  test("`verify` passes for the first operator too, and shows who deployed last", async () => {
    assert.match(await runCliOrFail("verify", first), /^last pulumi up: \d+, bob@/m);
  });

  test("`up` with an outdated copy of the state requires HA_CLUSTER_OVERWRITE_RUN", async () => {
    const state = join(folder.path, "state");
    cpSync(getLabStackStateFolder(STACK_NAME), state, { recursive: true });
    const other = await bob(state);
    await first.up(["--expect-no-changes"]);
    // `runCli` would use the original state instead of the copy.
    const recover = ["recover", "run", "--stack", STACK_NAME, "--config-file", other.options.configFile!];
    assert.match(
      await execOrThrow(join(ROOT, "commands/bin.js"), recover, { cwd: ROOT, env: other.env }),
      /^Next, run: /m,
    );
    await upWithOverwrite(other, "state", ["--expect-no-changes"]);
    await upWithOverwrite(first, "state", ["--expect-no-changes"]);
  });

  test("`up` from a checkout older than the operator's own last deployment requires HA_CLUSTER_OVERWRITE_RUN", async () => {
    const checkout = join(folder.path, "newer");
    await execOrThrow("git", ["clone", "--quiet", ROOT, checkout]);
    symlinkSync(join(ROOT, "node_modules"), join(checkout, "node_modules"));
    const ann = ["-c", "user.name=Ann", "-c", "user.email=ann@acme.example"];
    await execOrThrow("git", [...ann, "commit", "--quiet", "--allow-empty", "--message=newer"], { cwd: checkout });
    await (await openTestStack(stackFile(), folder.path, checkout)).up();
    await upWithOverwrite(first, "checkout", []);
    await recordDeployment(first);
  });
});
