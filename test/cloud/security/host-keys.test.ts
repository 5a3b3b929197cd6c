import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { DerivedSecrets } from "../../../core/secrets/derive.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { getLabStackStateFolder } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import { recoverRun } from "../harness/interruptRun.ts";
import { filterRunningPids, listChildPids, findEnginePid } from "../harness/engine.ts";
import { lab, STACK_NAME, openTestStack, stackFile } from "../harness/support.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

describe("host keys", () => {
  const folder = temporaryFolder();
  before(() => ensureDeployed(stackFile(), folder.path));
  after(() => folder.remove());

  async function rootSecret(stack: Stack): Promise<string> {
    const file = ["--stack", "test", "--config-file", stack.options.configFile!];
    return (await stack.runOrThrow(["config", "get", "--path", "rootSecret", ...file])).trim();
  }

  /** The secrets that no error may contain. The private key is represented by a line from its middle. */
  function secretsOf(root: string): { vrrpPassword: string; privateKey: string } {
    const secrets = new DerivedSecrets(root);
    return {
      vrrpPassword: secrets.vrrpPassword(),
      privateKey: secrets.clientKey().privateKey.trim().split("\n")[2]!,
    };
  }

  test("`up` pushes nothing to a server with an unexpected host key", async () => {
    const key = "/etc/ssh/ssh_host_ed25519_key";
    await lab.sshOrThrow(
      "test-lb-dc3",
      `cp -p ${key} /root/kept-key && rm ${key} && ssh-keygen -q -t ed25519 -N '' -f ${key} && systemctl restart ssh`,
    );
    try {
      const changed = await openTestStack(stackFile().set("nameservers", ["203.0.113.253"]), folder.path);
      const { code, stdout, stderr } = await changed.pulumi([
        "up",
        "--yes",
        "--skip-preview",
        "--stack",
        "test",
        "--config-file",
        changed.options.configFile!,
      ]);
      assert.notEqual(code, 0);
      assert.match(stdout + stderr, /host key mismatch|knownhosts|key mismatch/);
      assert.ok(!(await lab.sshOrThrow("test-lb-dc3", "cat /etc/network/interfaces")).includes("203.0.113.253"));
      const { vrrpPassword, privateKey } = secretsOf(await rootSecret(changed));
      for (const word of [vrrpPassword, privateKey]) assert.ok(!(stdout + stderr).includes(word));
    } finally {
      await lab.sshOrThrow(
        "test-lb-dc3",
        `mv /root/kept-key ${key} && ssh-keygen -y -f ${key} >${key}.pub && systemctl restart ssh`,
      );
    }
    const healed = await openTestStack(stackFile(), folder.path);
    await healed.up();
    await healed.up(["--expect-no-changes"]);
  });

  test("`up` can be interrupted while it waits for a new server, and the next run installs a rotated host key", async () => {
    const name = "test-app-dc1-2";
    const grown = () => stackFile().set("appServers.app.perDatacenter", { dc1: 2, dc2: 1, dc3: 1 });
    const standing = await Promise.all(
      ["test-app-dc1-1", "test-db-dc1"].map((each) => lab.sshOrThrow(each, "hostname -I")),
    );
    const rule = `oifname != lo ip daddr != { ${standing.map((each) => each.trim()).join(", ")} } tcp dport 22 reject`;
    const stack = await openTestStack(grown(), folder.path);
    const up = ["up", "--yes", "--skip-preview", "--stack", STACK_NAME, "--config-file", stack.options.configFile!];
    await lab.sshOrThrow(
      "test-lb-dc1",
      `nft 'table inet mute { chain output { type filter hook output priority 0; ${rule}; }; }'`,
    );
    try {
      for (const signal of ["SIGINT", "SIGKILL"]) {
        let printed = "";
        const ended = stack.pulumi(up, { echo: (text) => (printed += text) });
        await until(
          "`up` to wait for the new server's SSH",
          () => Promise.resolve(printed),
          (text) => text.includes("waiting for app-dc1-2 to answer SSH: "),
          { seconds: 240 },
        );
        const engine = findEnginePid(getLabStackStateFolder(STACK_NAME), STACK_NAME)!;
        const all = [engine, ...(await listChildPids(await listChildPids([engine])))];
        process.kill(engine, signal);
        await until(
          `the engine and the program to exit after ${signal}`,
          () => filterRunningPids(all),
          (left) => left.length === 0,
        );
        const { code, stdout } = await ended;
        assert.notEqual(code, 0, stdout);
        await recoverRun(stack);
      }
    } finally {
      await lab.sshOrThrow("test-lb-dc1", "nft delete table inet mute");
    }
    await (await openTestStack(grown().set("secretVersions", { hostKeys: 2 }), folder.path)).up();
    const { publicKey } = new DerivedSecrets(await rootSecret(stack)).hostKey("app-dc1-2", 2);
    assert.equal(
      await lab.sshOrThrow(name, "ssh-keyscan 127.0.0.1 2>&1 | grep -v ^# | cut -d ' ' -f 3"),
      `${publicKey.split(" ")[1]!}\n`,
    );
    await ensureDeployed(stackFile(), folder.path);
  });
});
