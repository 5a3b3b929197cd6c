import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { buildLocalAptRepositoryScript } from "../../../dev/harness/packages.ts";
import type { ExecResult } from "../../../clients/process/exec.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { cluster, lab, stackFile, runCli, runCliOrFail } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

/** One server of each role, in patch order. */
const PATCHED_SERVERS = ["test-lb-dc2", "test-db-dc2", "test-app-dc2-1"];

const ALL = [...cluster.loadBalancers, ...cluster.databases, ...cluster.appServers];

describe("`ha-cluster patch`", () => {
  const folder = temporaryFolder();
  let stack: Stack;

  before(async () => {
    stack = await ensureDeployed(stackFile(), folder.path);
    // Update a package that serves no traffic, so that servers of one role keep the same daemon versions.
    await Promise.all(
      PATCHED_SERVERS.map((name) =>
        lab.sshOrThrow(name, buildLocalAptRepositoryScript([{ package: "hostname", suffix: "+patched" }])),
      ),
    );
  });
  after(() => folder.remove());

  const patch = (...options: string[]): Promise<ExecResult> =>
    runCli("patch", stack, "--only", ...PATCHED_SERVERS.map((name) => name.replace("test-", "")), ...options);

  async function readBootIds(): Promise<Map<string, string>> {
    const ask = (name: string): Promise<string> => lab.sshOrThrow(name, "cat /proc/sys/kernel/random/boot_id");
    return new Map(await Promise.all(ALL.map(async (name) => [name, await ask(name)] as const)));
  }

  test("updates and reboots one server at a time without a failed request", async (t) => {
    const before = await readBootIds();
    const { output } = await withoutFailedRequests(t, async () => {
      const { code, stdout, stderr } = await patch("--reboot", "always", "--yes");
      assert.equal(code, 0, stdout + stderr);
      return stdout;
    });
    const turns = [...output.matchAll(/^(\S+): (patching|rebooting|patched)(?=$|,)/gm)].map(
      ([, name, what]) => `${name!} ${what!}`,
    );
    assert.deepEqual(
      turns,
      PATCHED_SERVERS.flatMap((name) => [`${name} patching`, `${name} rebooting`, `${name} patched`]),
    );
    const now = await readBootIds();
    assert.deepEqual(ALL.filter((name) => now.get(name) !== before.get(name)).sort(), [...PATCHED_SERVERS].sort());
    for (const name of PATCHED_SERVERS) {
      assert.match(await lab.sshOrThrow(name, "dpkg-query -W -f='${Version}' hostname"), /\+patched$/);
    }
  });

  test("`history` shows one successful run, although the reboots broke connections of the lock", async () => {
    assert.match(await runCliOrFail("history", stack, "--limit", "1"), / patch lb-dc2 db-dc2 app-dc2-1 +ok\b/);
  });

  test("skips up-to-date servers, and refuses to patch an unhealthy cluster", async () => {
    const again = await patch("--yes");
    assert.equal(again.code, 0, again.stdout + again.stderr);
    assert.match(again.stdout, /test-lb-dc2: nothing to do, skipped.*\n\nnothing to do\n$/s);

    await lab.sshOrThrow("test-app-dc3-1", "systemctl stop app");
    try {
      const refused = await patch("--reboot", "always", "--yes");
      assert.equal(refused.code, 1);
      assert.match(
        refused.stderr,
        /is unhealthy\. Nothing was changed\.\n(.*\n)* {2}test-app-dc3-1 app\.service: inactive/,
      );
    } finally {
      await lab.sshOrThrow("test-app-dc3-1", "systemctl start app");
    }
  });
});
