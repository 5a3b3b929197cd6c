import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, test } from "node:test";
import type { ExecResult } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { Fleet, type ClusterOutputs } from "../../../clients/ssh/fleet.ts";
import { getLabStackStateFolder } from "../../../dev/harness/lab/paths.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { recoverRun } from "../harness/interruptRun.ts";
import { killEngine } from "../harness/engine.ts";
import { upWithOverwrite } from "../harness/operators.ts";
import { cluster, INTERNAL_VIP, lab, STACK_NAME, openTestStack, stackFile, runCli } from "../harness/support.ts";
import { changeUnderLoad } from "../harness/underLoad.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { deployMonitorRelease, restoreSampleRelease } from "../../support/monitors/release.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

/** SSH's errors for an unknown host key and for a rejected client key. */
const REFUSED = /Host key verification failed|Permission denied \(publickey/;

/** Rejected keys are tested only on this role, because ssh does not report the cause through a jump host. */
const JUMP_HOST_ROLE = "load-balancer";

describe("rotating derived secrets", () => {
  const folder = temporaryFolder();

  /** Applications read the password from a file, because a restart would break the monitored downloads. */
  const withPasswordFile = () => stackFile().set("appServers.app.readsPasswordFile", true);

  before(async () => {
    await ensureDeployed(stackFile(), folder.path);
    await deployMonitorRelease(cluster);
  });
  after(async () => {
    await restoreSampleRelease(cluster);
    folder.remove();
  });

  /** Both functions overwrite the same stack file. */
  const plain = () => openTestStack(withPasswordFile(), folder.path);
  const version = (databasePassword: number) =>
    openTestStack(withPasswordFile().set("secretVersions", { databasePassword }), folder.path);

  /** Reads an application server's database login, as a `[client]` section of my.cnf. */
  const login = (server: string): Promise<string> =>
    lab.sshOrThrow(
      server,
      "sed -n 's/^DATABASE_PASSWORD=/[client]\\nuser=app\\npassword=/p' /etc/ha-cluster/secrets/app.env",
    );

  async function isLoginAccepted(options: string): Promise<boolean> {
    const client = `mariadb --defaults-extra-file=/dev/stdin -h ${INTERNAL_VIP} -N app -e 'SELECT 1'`;
    return (await lab.sshWithInput("test-db-dc1", client, `${options}\n`)).code === 0;
  }

  async function killUpAtSecondAppServer(stack: Stack): Promise<void> {
    let printed = "";
    const command = [
      "up",
      "--yes",
      "--skip-preview",
      "--stack",
      STACK_NAME,
      "--config-file",
      stack.options.configFile!,
    ];
    const ended = stack.pulumi(command, { echo: (text) => (printed += text) });
    await until(
      "the secrets push to the second application server",
      () => Promise.resolve(printed),
      (text) => text.includes("app-dc2-1-secrets updating"),
      { seconds: 180, intervalMs: 20 },
    );
    await killEngine(getLabStackStateFolder(STACK_NAME), STACK_NAME);
    assert.notEqual((await ended).code, 0);
    await stack.runOrThrow(["cancel", "--yes", "--stack", STACK_NAME]);
  }

  /** Lists the servers that accept an SSH login. `keys` overrides the keys from the stack outputs. */
  async function listReachableServers(
    stack: Stack,
    keys: Partial<ClusterOutputs> = {},
    role?: string,
  ): Promise<string[]> {
    const fleet = new Fleet({ ...(await stack.outputs<ClusterOutputs>({ secrets: true })), ...keys });
    try {
      const found = fleet.listServers(role).map(async (name) => {
        const ask = () => fleet.run(name, "true");
        const isConclusive = ({ code, stderr }: ExecResult): boolean => code === 0 || REFUSED.test(stderr);
        return (await until(`${name} to accept or reject the login`, ask, isConclusive, { seconds: 120 })).code === 0
          ? [name]
          : [];
      });
      return (await Promise.all(found)).flat();
    } finally {
      await fleet.close();
    }
  }

  test("database password: no request fails when applications restart, or when they switch to the password file", async (t) => {
    const old = await login("test-app-dc1-1");
    const up = (stack: Stack) => withoutFailedRequests(t, () => stack.up(), { path: "/" });
    const { output } = await up(
      await openTestStack(stackFile().set("secretVersions", { databasePassword: 4 }), folder.path),
    );
    assert.match(output, /databases: accept password versions 1 and 4 until/);
    assert.deepEqual([await isLoginAccepted(old), await isLoginAccepted(await login("test-app-dc1-1"))], [false, true]);
    const stack = await version(2);
    await up(stack);
    const { code, stdout } = await runCli("verify", stack);
    assert.equal(code, 0, stdout);
  });

  test("database password: an interrupted rotation can be reverted", async (t) => {
    await killUpAtSecondAppServer(await version(3));

    const passwords = await Promise.all(["test-app-dc3-1", "test-app-dc1-1"].map(login));
    assert.equal(new Set(passwords).size, 2);
    assert.deepEqual(await Promise.all(passwords.map(isLoginAccepted)), [true, true]);
    const back = await version(2);
    await changeUnderLoad(t, { name: "reverting an interrupted password rotation" }, () => back.up());
    assert.deepEqual(await Promise.all(passwords.map(isLoginAccepted)), [false, true]);
    await back.up(["--expect-no-changes"]);
  });

  test("database password: `replace` completes a rotation that failed on a dead node", async () => {
    const stack = await plain();
    const before = await login("test-app-dc1-1");
    // db-dc3 would be the first node to get the new password.
    await lab.runOpenStackCommand("server", "stop", "test-db-dc3");
    await until(
      "Nova to stop db-dc3",
      () => lab.queryOpenStack<{ status: string }>("server", "show", "test-db-dc3"),
      ({ status }) => status === "SHUTOFF",
      { seconds: 120 },
    );
    await assert.rejects(stack.up(), /db-dc3/);
    const now = await login("test-app-dc1-1");
    assert.notEqual(now, before, "the rotation must continue through another node");
    const { code, stdout, stderr } = await runCli("replace", stack, "--yes", "db-dc3");
    assert.equal(code, 0, stdout + stderr);
    assert.match(stdout, /^pulumi up \d+ did not finish; the replacement will complete it$/m);
    assert.deepEqual(await Promise.all([before, now].map(isLoginAccepted)), [false, true]);
    await stack.up(["--expect-no-changes"]);
  });

  test("SSH key: after rotation, every server accepts the new key and none has the old one", async (t) => {
    const before = await plain();
    const { rootSecret } = await before.config();
    const [, former] = new DerivedSecrets(String(rootSecret)).clientKey().publicKey.split(" ");
    const holds = `sudo sh -c 'cat /root/.ssh/authorized_keys /home/*/.ssh/authorized_keys' | grep -cF '${former!}' || :`;
    const holders = async (stack: Stack): Promise<string[]> => {
      const fleet = await Fleet.open(stack);
      try {
        const found = fleet
          .listServers()
          .map(async (name) => ((await fleet.runOrThrow(name, holds)).trim() === "0" ? [] : [name]));
        return (await Promise.all(found)).flat();
      } finally {
        await fleet.close();
      }
    };
    assert.equal((await holders(before)).length, 9);
    const backup = await before.runOrThrow(["stack", "export", "--stack", STACK_NAME]);
    const stack = await openTestStack(withPasswordFile().set("secretVersions", { sshKey: 2 }), folder.path);
    const { vrrpHistory } = await changeUnderLoad(t, { name: "rotating the deployment SSH key" }, () => stack.up());
    assert.equal(vrrpHistory.handovers, 0, "the VIPs must not move");
    assert.deepEqual(await holders(stack), []);
    await stack.up(["--expect-no-changes"]);

    await stack.runOrThrow(["stack", "import", "--stack", STACK_NAME], { input: backup });
    assert.match(await recoverRun(stack), /^Secrets were rotated .* The servers have SSH key version 2, /m);
    await upWithOverwrite(stack, "state", ["--refresh"]);
    assert.deepEqual(await holders(stack), [], "an outdated state must not restore the old key");
    await stack.up(["--expect-no-changes"]);
  });

  test("root secret: the next run completes an interrupted rotation, and the old password and keys are rejected", async (t) => {
    const before = await plain();
    const { sshKnownHosts, sshPrivateKey } = await before.outputs<ClusterOutputs>({ secrets: true });
    const old = await login("test-app-dc1-1");
    const former = String((await before.config()).rootSecret);
    const root = `v2.${randomBytes(33).toString("base64")}`;
    const withRoots = async (roots: Record<string, string>, keys: number): Promise<Stack> => {
      const stack = await openTestStack(
        withPasswordFile().set("secretVersions", { hostKeys: keys, sshKey: keys }),
        folder.path,
      );
      const file = ["--stack", STACK_NAME, "--config-file", stack.options.configFile!];
      for (const [key, input] of Object.entries(roots))
        await stack.runOrThrow(["config", "set", "--secret", `ha-cluster:${key}`, ...file], { input });
      return stack;
    };
    await killUpAtSecondAppServer(await withRoots({ rootSecret: root, formerRootSecret: former }, 2));
    const alone = await withRoots({ rootSecret: root }, 2);
    await assert.rejects(
      alone.up(),
      /rootSecret\n\s+is not the root secret of this cluster/,
      "formerRootSecret must be required until the rotation is complete",
    );
    const stack = await withRoots({ rootSecret: root, formerRootSecret: former }, 2);
    assert.equal((await listReachableServers(stack)).length, 9, "all servers must stay reachable");
    await changeUnderLoad(t, { name: "rotating the root secret" }, () => stack.up());
    const now = await login("test-app-dc1-1");
    assert.deepEqual([await isLoginAccepted(old), await isLoginAccepted(now)], [false, true]);
    assert.equal((await listReachableServers(stack)).length, 9);
    for (const old of [{ sshKnownHosts }, { sshPrivateKey }])
      assert.deepEqual(await listReachableServers(stack, old, JUMP_HOST_ROLE), []);
    await (await withRoots({ rootSecret: root }, 2)).up(["--expect-no-changes"]);
    const back = await withRoots({ rootSecret: former, formerRootSecret: root }, 1);
    await back.up();
  });
});
