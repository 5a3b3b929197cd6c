import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { lab, stackFile } from "../harness/support.ts";
import { type JsonFinding, Verifier } from "../harness/verifier.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { ensureDeployed, recordDeployment } from "../harness/ensureDeployed.ts";

describe("`ha-cluster verify` with unhealthy servers", () => {
  const folder = temporaryFolder();
  let stack: Stack;
  let verifier: Verifier;

  before(async () => {
    stack = await ensureDeployed(stackFile(), folder.path);
    verifier = new Verifier(stack);
  });
  after(() => folder.remove());

  test("reports a powered-off server, and still inspects the others", async () => {
    const lost = "test-app-dc1-1";
    await lab.setServerPower(lost, "off");
    try {
      const { code, found } = await verifier.findings();
      assert.equal(code, 1);
      assert.ok(found.some(({ check, where }) => check === "reachability" && where === lost));
      assert.ok(!found.some(({ check, where }) => check === "reachability" && where !== lost));
    } finally {
      await lab.setServerPower(lost, "on");
    }
    await verifier.waitUntilClean();
  });

  test("a server in ERROR, an empty disk and a lost port are one finding each; --repair deletes no server", async (t) => {
    const [failed, rebuilt, cut] = ["test-app-dc1-1", "test-app-dc2-1", "test-app-dc3-1"];
    const idOf = async (name: string): Promise<string> =>
      (await lab.queryOpenStack<{ id: string }>("server", "show", name)).id;
    const asAdmin = (...args: string[]): Promise<void> => lab.runOpenStackCommand("--os-cloud", "lab-admin", ...args);
    const [failedId, rebuiltId, cutId] = await Promise.all([failed, rebuilt, cut].map(idOf));
    const port = await lab.queryOpenStack<{ id: string }>("port", "show", `${cut}-internal`);
    await Promise.all([
      asAdmin("server", "set", "--auto-approve", "--state", "error", failedId!),
      lab.runOpenStackCommand("server", "rebuild", "--wait", rebuiltId!),
      asAdmin("port", "delete", port.id),
    ]);
    try {
      const { found } = await until(
        "`verify` to report the rebuilt server's empty disk",
        () => verifier.findings(),
        (answer) => answer.found.some(({ where, what }) => where === rebuilt && what === "disk"),
        { seconds: 60 },
      );
      const own = (name: string): JsonFinding[] => found.filter(({ where }) => where === name);
      assert.deepEqual(
        own(failed).map(({ what, found: said }) => [what, said]),
        [["server", "in ERROR: the cloud reports no cause"]],
      );
      assert.equal(own(rebuilt).length, 1, JSON.stringify(own(rebuilt)));
      assert.deepEqual(
        own(cut).map(({ what, found: said }) => [what, said]),
        [[`port ${cut}-internal`, "missing"]],
      );
      assert.ok(!JSON.stringify(found).includes("Port app-dc3-1-internal"), "the port must be reported only once");
    } finally {
      await asAdmin("server", "set", "--auto-approve", "--state", "active", failedId!);
    }
    const { code, stdout, stderr } = await verifier.run("--repair");
    t.diagnostic(
      stderr
        .split("\n")
        .filter((line) => line.startsWith("repair:"))
        .join("; "),
    );
    assert.equal(code, 0, stdout + stderr);
    assert.match(
      stderr,
      new RegExp(`repair: ${cut} will be stopped to attach port ${cut}-internal \\(recreated .*its disk is kept`),
    );
    assert.deepEqual([await idOf(cut), await idOf(rebuilt)], [cutId, rebuiltId]);
    await verifier.waitUntilClean();
    await recordDeployment(stack);
  });
});
