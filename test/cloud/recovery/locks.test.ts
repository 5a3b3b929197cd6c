import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { getLabStackStateFolder } from "../../../dev/harness/lab/paths.ts";
import type { ExecResult } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { recoverRun } from "../harness/interruptRun.ts";
import { cluster, lab, STACK_NAME, openTestStack, stackFile } from "../harness/support.ts";
import { assertUpChangesNothing, ensureDeployed } from "../harness/ensureDeployed.ts";

/** Kills a push's SSH session once the bundle has arrived. `[f]` keeps pgrep from matching this script itself. */
const KILL_PUSH_SESSION = `set -e
until p=$(pgrep -fo 'push.sh load-balancer [f]iles') && [ -s /var/lib/ha-cluster/incoming/list ]; do sleep 0.02; done
until grep -q ^sshd /proc/$p/comm; do p=$(awk '{ print $4 }' /proc/$p/stat); done
kill -KILL $p`;

describe("an `up` that loses its connection or damages the state", () => {
  const folder = temporaryFolder();
  let stack: Stack;

  before(async () => {
    stack = await ensureDeployed(stackFile(), folder.path);
  });
  after(() => folder.remove());

  /**
   * Starts `up`, and returns once the push to the first load balancer is in progress.
   *
   * @param waits a script for that server. It starts before `up`, because the push may take only a second.
   */
  async function startUp(changed: Stack, waits: string): Promise<{ ended: Promise<ExecResult> }> {
    let printed = "";
    const met = lab.sshOrThrow("test-lb-dc3", waits);
    const ended = changed.pulumi(upArguments(changed), { echo: (text) => (printed += text) });
    await until(
      "the first push",
      () => Promise.resolve(printed),
      (text) => text.includes("lb-dc3-config updating"),
      { seconds: 60 },
    );
    await met;
    return { ended };
  }

  function upArguments({ options }: Stack): string[] {
    return ["up", "--yes", "--skip-preview", "--stack", STACK_NAME, "--config-file", options.configFile!];
  }

  test("a push continues after its SSH connection drops, and `up` with the old stack file reverts it", async () => {
    const path = "/?broken";
    const changed = await openTestStack(stackFile().set("services.web.healthCheck", path), folder.path);
    const { ended } = await startUp(changed, KILL_PUSH_SESSION);
    assert.notEqual((await ended).code, 0);
    const asked = (): Promise<string> =>
      lab.sshOrThrow("test-lb-dc3", "grep 'http-check send' /etc/haproxy/haproxy.cfg");
    await until("the server to install the new file", asked, (text) => text.includes(path), { seconds: 60 });

    stack = await openTestStack(stackFile(), folder.path);
    const { stdout } = await stack.preview();
    assert.match(stdout, /rollout \d+ was interrupted: scripts and files are pushed to every server again/);
    await stack.up();
    assert.doesNotMatch(await asked(), /broken/);
    await stack.up(["--expect-no-changes"]);
    await cluster.waitForVrrpMaster(cluster.listVipAddresses(["ipv4", "ipv6"]));
  });

  test("`recover run` deletes the empty attributes file that a kill during a state write leaves behind", async () => {
    const attributes = join(
      getLabStackStateFolder(STACK_NAME),
      ".pulumi",
      "stacks",
      "ha-cluster",
      `${STACK_NAME}.json.zst.attrs`,
    );
    writeFileSync(attributes, "");
    const { code, stderr } = await stack.pulumi(upArguments(stack));
    assert.notEqual(code, 0);
    assert.match(stderr, /failed to load checkpoint: EOF/);
    assert.match(
      await recoverRun(stack),
      new RegExp(`^Deleted ${attributes}, which a killed Pulumi process left empty`),
    );
    await assertUpChangesNothing(stack);
  });
});
