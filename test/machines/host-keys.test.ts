import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import type { HostKeyReplacement } from "../../components/machines/replaceFirstHostKey.ts";
import { exec } from "../../clients/process/exec.ts";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { DerivedSecrets } from "../../core/secrets/derive.ts";
import { sshFingerprint } from "../../core/secrets/openssh.ts";
import type { Machine } from "./harness/machine.ts";
import { Site } from "./harness/site.ts";

const SCRIPT = readFileSync(join(ROOT, "core/push/on-demand/host-key.sh"), "utf8");
const SECRETS = new DerivedSecrets("of-the-tests-9xQ7-32-long-Lm4P-fGh2");
const HOST = "127.0.0.1";

describe("SSH host key rotation", () => {
  let site: Site;
  let machine: Machine;

  before(async () => {
    site = Site.open();
    machine = await site.boot("app1", ["internal"]);
    await machine.output(
      "ssh-keygen -qA && systemctl start ssh && ssh-keygen -q -t ed25519 -N '' -f /root/me && install -d -m 0700 /root/.ssh && cp /root/me.pub /root/.ssh/authorized_keys",
    );
  });
  after(() => site.close());

  const key = (version: number) => SECRETS.hostKey("app1", version);
  const runHostKeyScript = async (how: "beside" | "alone", version: number): Promise<string> => {
    const { kind, privateKey } = key(version);
    const text = how === "beside" ? `key='${privateKey.trim()}'\n${SCRIPT}` : SCRIPT;
    const { code, text: said } = await machine.run(`sh -s -- ${how} ${kind} ${HOST} 50000 ${HOST} 22`, text);
    assert.equal(code, 0, said);
    return said;
  };

  /** Connects like a Pulumi Command: trusts a single host key and requests that key's type. */
  const connectsWithHostKey = async (version: number, command = "true"): Promise<boolean> => {
    const known = `${HOST} ${key(version).publicKey}`;
    const [type] = key(version).publicKey.split(" ");
    const options = `-i /root/me -o BatchMode=yes -o StrictHostKeyChecking=yes -o UserKnownHostsFile=/root/known${version} -o HostKeyAlgorithms=${type!}`;
    return (
      (await machine.run(`cat >/root/known${version}; ssh ${options} root@${HOST} '${command}'`, known)).code === 0
    );
  };

  const listOfferedVersions = async (): Promise<number[]> => {
    const found: number[] = [];
    for (const version of [1, 2, 3]) if (await connectsWithHostKey(version)) found.push(version);
    return found;
  };

  test("replaces the host keys that the server generated itself", async () => {
    assert.deepEqual(await listOfferedVersions(), []);
    await runHostKeyScript("beside", 1);
    assert.deepEqual(await listOfferedVersions(), [1]);
    await runHostKeyScript("alone", 1);
    assert.equal(
      await machine.output("ls /etc/ssh/ssh_host_*"),
      "/etc/ssh/ssh_host_ed25519_key\n/etc/ssh/ssh_host_ed25519_key.pub",
    );
  });

  test("adds the new key, then removes the old one, without closing open sessions", async () => {
    const session = connectsWithHostKey(1, "touch here; while [ -e here ]; do sleep 0.1; done");
    await machine.output("until [ -e /root/here ]; do sleep 0.1; done");
    assert.equal(await runHostKeyScript("beside", 2), "installing a new ecdsa host key\n");
    assert.deepEqual(await listOfferedVersions(), [1, 2]);
    assert.equal(await runHostKeyScript("alone", 2), "removed ssh_host_ed25519_key\n");
    assert.deepEqual(await listOfferedVersions(), [2]);
    await machine.output("rm /root/here");
    assert.equal(await session, true);
  });

  test("a repeated run changes nothing and does not reload sshd", async () => {
    const started = await machine.output("systemctl show -p ReloadResult -p StateChangeTimestampMonotonic ssh");
    assert.deepEqual([await runHostKeyScript("beside", 2), await runHostKeyScript("alone", 2)], ["", ""]);
    assert.equal(await machine.output("systemctl show -p ReloadResult -p StateChangeTimestampMonotonic ssh"), started);
    assert.equal(
      await machine.output("stat -c '%a %U' /etc/ssh/ssh_host_ecdsa_key /etc/ssh/ssh_host_ecdsa_key.pub"),
      "600 root\n644 root",
    );
  });

  test("completes a run that was interrupted before sshd was reloaded", async () => {
    await machine.run("umask 077; cat >/etc/ssh/ssh_host_ed25519_key", key(3).privateKey);
    await runHostKeyScript("beside", 3);
    assert.deepEqual(await listOfferedVersions(), [2, 3]);
    await machine.output("rm /etc/ssh/ssh_host_ecdsa_key");
    await runHostKeyScript("alone", 3);
    assert.deepEqual(await listOfferedVersions(), [3]);
  });

  test("fails and keeps the current key if sshd's configuration excludes the new one", async () => {
    const setting = "/etc/ssh/sshd_config.d/00-image.conf";
    await machine.output(`echo 'HostKey /etc/ssh/ssh_host_ed25519_key' >${setting} && systemctl reload ssh`);
    const { kind, privateKey } = key(2);
    const asked = `sh -s -- beside ${kind} ${HOST} 50000 ${HOST} 22`;
    const { code, stderr } = await machine.run(asked, `key='${privateKey.trim()}'\n${SCRIPT}`);
    assert.equal(code, 1);
    assert.match(stderr, /sshd does not offer the host key \S+ecdsa_key\. Check HostKey and HostKeyAlgorithms in/);
    assert.deepEqual(await listOfferedVersions(), [3]);
    await machine.output(`rm ${setting} && systemctl reload ssh`);
  });

  describe("the first-boot host key from the user data", () => {
    const first = SECRETS.firstHostKey("app1", 1);
    const { pkcs8, publicKey } = SECRETS.clientKey();
    const ssh = (hostKey: string) => ({ host: HOST, user: "root", privateKey: pkcs8, hostKey });
    const boot = () =>
      machine.run(
        "rm /etc/ssh/ssh_host_*; umask 077; cat >/etc/ssh/ssh_host_ed25519_key; systemctl restart ssh",
        first.privateKey,
      );
    const readOfferedFingerprints = () =>
      machine.output(`ssh-keyscan ${HOST} 2>/dev/null | ssh-keygen -lf - | cut -d ' ' -f 2`);

    /** Runs replaceFirstHostKey in the server's isolated network namespace. @returns the error message, or "" */
    async function installPermanentKey(
      version: number,
      seconds: number,
      changes: Partial<HostKeyReplacement> = {},
    ): Promise<string> {
      const own = key(version);
      const newcomer = {
        ssh: ssh(own.publicKey),
        permanentKey: own,
        firstBootFingerprint: sshFingerprint(first.publicKey),
        script: SCRIPT,
        ...changes,
      };
      const call = `require("./components/machines/replaceFirstHostKey.ts").replaceFirstHostKey(${JSON.stringify(newcomer)}, { seconds: ${seconds} })`;
      const { stdout, stderr } = await exec("ip", ["netns", "exec", machine.namespace, process.execPath], {
        cwd: ROOT,
        input: `${call}.catch(({ message }) => console.log(message))`,
      });
      return stdout + stderr;
    }

    before(() => machine.output(`echo '${publicKey}' >>/root/.ssh/authorized_keys`));

    for (const version of [1, 2])
      test(`is replaced by the permanent ${key(version).kind} key, and a second call does nothing`, async () => {
        await boot();
        assert.equal(
          await installPermanentKey(version, 30, {
            ssh: { ...ssh(key(version).publicKey), jump: ssh(first.publicKey) },
          }),
          "",
        );
        assert.equal(await readOfferedFingerprints(), sshFingerprint(key(version).publicKey));
        assert.equal(await installPermanentKey(version, 30, { script: "exit 1" }), "");
      });

    test("stays in place if the server's or the jump host's key does not match, or if the script fails", async () => {
      await boot();
      const own = ssh(key(1).publicKey);
      for (const changes of [
        { firstBootFingerprint: sshFingerprint(SECRETS.firstHostKey("app1", 2).publicKey) },
        { ssh: { ...own, jump: own } },
      ])
        assert.match(
          await installPermanentKey(1, 0, changes),
          /127\.0\.0\.1: host key mismatch, the server presented SHA256:/,
        );
      assert.match(await installPermanentKey(1, 0, { script: "echo no room >&2; exit 1" }), /last error: no room/);
      assert.equal(await readOfferedFingerprints(), sshFingerprint(first.publicKey));
    });
  });
});
