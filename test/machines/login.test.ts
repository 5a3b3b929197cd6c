import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { DerivedSecrets } from "../../core/secrets/derive.ts";
import type { KeyPair } from "../../core/secrets/openssh.ts";
import type { Machine } from "./harness/machine.ts";
import { Site } from "./harness/site.ts";

const SCRIPT = readFileSync(join(ROOT, "core/push/on-demand/login.sh"), "utf8");
const REVOKE_SCRIPT_PATH = join(ROOT, "core/push/on-demand/forget.sh");
const KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f cluster";
const OTHER_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIB8eHRwbGhkYFxYVFBMSERAPDg0MCwoJCAcGBQQDAgEA somebody";

describe("authorizing SSH users and revoking their keys", () => {
  let site: Site;
  let machine: Machine;

  before(async () => {
    site = Site.open();
    machine = await site.boot("app1", ["internal"]);
  });
  after(() => site.close());

  const authorizeUser = (user: string) => machine.run(`sh -s -- ${user} '${KEY}'`, SCRIPT);
  const keysOf = (user: string) => machine.output(`cat $(getent passwd ${user} | cut -d : -f 6)/.ssh/authorized_keys`);

  /** Checks the authorized key, sudo access and file modes. The lab tests cover the SSH login itself. */
  async function assertCanLogIn(user: string): Promise<void> {
    assert.ok((await keysOf(user)).split("\n").includes(KEY));
    assert.equal(await machine.output(`runuser -u ${user} -- sudo -n id -u`), "0");
    const home = await machine.output(`getent passwd ${user} | cut -d : -f 6`);
    const modes = await machine.output(`stat -c '%a %U' ${home}/.ssh ${home}/.ssh/authorized_keys`);
    assert.equal(modes, `700 ${user}\n600 ${user}`);
  }

  test("creates a missing user, even if a group of that name exists", async () => {
    await machine.output("groupadd ops");
    const first = await authorizeUser("ops");
    assert.equal(first.code, 0, first.text);
    assert.equal(
      first.stdout,
      "ops: created without a password\nops: granted sudo access\nops: authorized the SSH key\n",
    );
    await assertCanLogIn("ops");
    assert.match(await machine.output("getent shadow ops"), /^ops:!/);
    assert.equal(await machine.output("stat -c '%a %U' /etc/sudoers.d/ha-cluster-ops"), "440 root");
    assert.equal(await machine.output("visudo -c >/dev/null && echo sound"), "sound");
  });

  test("a repeated run of login.sh changes nothing", async () => {
    const again = await authorizeUser("ops");
    assert.deepEqual([again.code, again.stdout], [0, ""]);
  });

  test("an existing user keeps its shell, home directory and other keys", async () => {
    await machine.output(`useradd -m -d /srv/jd -s /bin/sh jd && install -d -m 0700 -o jd -g jd /srv/jd/.ssh &&
      echo '${OTHER_KEY}' >/srv/jd/.ssh/authorized_keys && chown jd: /srv/jd/.ssh/authorized_keys`);
    const { code, text } = await authorizeUser("jd");
    assert.equal(code, 0, text);
    await assertCanLogIn("jd");
    assert.equal(await keysOf("jd"), `${OTHER_KEY}\n${KEY}`);
    assert.match(await machine.output("getent passwd jd"), /:\/srv\/jd:\/bin\/sh$/);
  });

  test("replaces the authorized_keys line with which cloud-init blocks root", async () => {
    await machine.output(`install -d -m 0700 /root/.ssh
      echo 'no-port-forwarding,command="echo Please login as debian" ${KEY}' >/root/.ssh/authorized_keys`);
    const { code, text } = await authorizeUser("root");
    assert.equal(code, 0, text);
    assert.equal(await keysOf("root"), KEY);
    assert.equal(await machine.output("ls /etc/sudoers.d | grep -c root || :"), "0");
  });

  test("forget.sh removes the old key from every user and keeps all other keys", async () => {
    await machine.output(`echo '${KEY} again' >>/srv/jd/.ssh/authorized_keys; chown jd: /srv/jd/.ssh/authorized_keys`);
    const forget = () =>
      machine.run(`sh -s -- '${KEY}' 'ssh-ed25519 AAAANobodys key'`, readFileSync(REVOKE_SCRIPT_PATH, "utf8"));
    const { code, text } = await forget();
    assert.deepEqual(
      [code, text.split("\n").sort()],
      [0, ["", ...["jd", "ops", "root"].map((user) => `${user}: revoked the old SSH key`)]],
    );
    assert.equal(await keysOf("jd"), OTHER_KEY);
    assert.equal(await keysOf("ops"), "");
    assert.equal(await keysOf("root"), "");
    assert.equal(await machine.output("stat -c '%a %U' /srv/jd/.ssh/authorized_keys"), "600 jd");
    assert.equal(await machine.output("ls /srv/jd/.ssh"), "authorized_keys");
    const again = await forget();
    assert.deepEqual([again.code, again.text], [0, ""]);
  });

  test("sshd accepts both client keys during a rotation, and only the new one afterwards", async () => {
    const secrets = new DerivedSecrets("of-the-tests-9xQ7-32-long-Lm4P-fGh2");
    const [old, now] = [1, 2].map((version) => secrets.clientKey(version)) as [KeyPair, KeyPair];
    await machine.output("ssh-keygen -q -A && systemctl start ssh && useradd -m -s /bin/bash debian");
    const options = "-o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR";
    const logsIn = async ({ privateKey }: KeyPair): Promise<boolean> => {
      const script = `umask 077; cat >/root/key; ssh -i /root/key -o IdentitiesOnly=yes ${options} debian@127.0.0.1 sudo -n id -u`;
      return (await machine.run(script, privateKey)).stdout === "0\n";
    };
    const run = async (script: string, input: string): Promise<void> => {
      const { code, text } = await machine.run(script, input);
      assert.equal(code, 0, text);
    };
    await run(`sh -s -- debian '${old.publicKey}'`, SCRIPT);
    assert.deepEqual([await logsIn(old), await logsIn(now)], [true, false]);
    await run(`sh -s -- debian '${now.publicKey}'`, SCRIPT);
    assert.deepEqual([await logsIn(old), await logsIn(now)], [true, true]);
    await run(`sh -s -- '${old.publicKey}'`, readFileSync(REVOKE_SCRIPT_PATH, "utf8"));
    assert.deepEqual([await logsIn(old), await logsIn(now)], [false, true]);
  });

  test("refuses a service account and leaves it unchanged", async () => {
    const { code, stderr } = await authorizeUser("www-data");
    assert.equal(code, 1);
    assert.match(stderr, /www-data already exists and cannot log in \(its shell is \/usr\/sbin\/nologin\)/);
    assert.equal(await machine.output("test -e /etc/sudoers.d/ha-cluster-www-data && echo there || echo none"), "none");
  });

  test("fails if another sudoers rule overrides passwordless sudo", async () => {
    await machine.output(
      "echo 'held ALL=(ALL) PASSWD:ALL' >/etc/sudoers.d/zz-held && chmod 0440 /etc/sudoers.d/zz-held",
    );
    const { code, stderr } = await authorizeUser("held");
    assert.equal(code, 1);
    assert.match(stderr, /held cannot run sudo without a password\. Check \/etc\/sudoers and \/etc\/sudoers\.d/);
  });
});
